// The buttons that change something. Each opens a dialog, which says what will happen.

import { html, useRef, useState } from './preact.js';
import { ONCE, post, useApi } from './api.js';
import { count, duration, plural, sum, ZONE } from './format.js';
import { Feed, numberColumn, recordLink, Table } from './widgets.js';

const OFF = 'Actions are off. They need logins, or a cluster that listens only on loopback.';

/** The most dead letters of one redrive, which then takes about fifteen seconds. */
const MAX_REDRIVE = 1000;

const UNKNOWN = 'The outcome is unknown, so check it before you repeat this action.';

/**
 * Only the Confirm button calls `run`, which gets the form's fields and returns `{ level, text }`.
 * The outcome replaces the form, whose preview is then out of date. With `correctable`, the form
 * stays after a rejection.
 */
function Action({ label, title, run, disabled, ready = true, correctable, onOpen, children }) {
  const allowed = useApi('actions', {}, ONCE).data?.allowed;
  const dialog = useRef();
  const [{ level, text, busy, ended }, setStatus] = useState({});
  function confirm(event) {
    setStatus({ text: 'Working…', busy: true });
    run(Object.fromEntries(new FormData(event.target.form))).then(
      result => setStatus({ level: 'good', ended: true, ...result }),
      error => setStatus(error.unknown
        ? { level: 'warn', ended: true, text: `${UNKNOWN} ${error.message}` }
        : { level: 'bad', ended: !correctable, text: error.message }));
  }
  function open() {
    if (!busy) {
      setStatus({});
      onOpen?.();
    }
    dialog.current.showModal();
  }
  return html`
    <button onClick=${open} disabled=${disabled}>${label}…</button>
    <dialog ref=${dialog}>
      <form class="stack" onSubmit=${event => event.preventDefault()}>
        <h2>${title}</h2>
        ${allowed === false ? html`<p class="notice warn">${OFF}</p>` : !ended && children}
        ${text && html`<div class="notice ${level}">${text}</div>`}
        <div class="toolbar">
          <button type="button" onClick=${() => dialog.current.close()}>
            ${text ? 'Close' : 'Cancel'}
          </button>
          ${allowed && !ended && html`
            <button type="button" class="leader" disabled=${busy || !ready}
              onClick=${confirm}>Confirm</button>`}
        </div>
      </form>
    </dialog>`;
}

export function SendRecord({ topic }) {
  async function send({ value, ...fields }) {
    const { partition, offset } = await post('send', { ...fields, topic }, value);
    return { text: html`Stored in ${recordLink(topic, partition, offset)}.` };
  }
  return html`
    <${Action} label="Send a record" title="Send a record to ${topic}" run=${send} correctable>
      <p>Every group and queue of this topic will process it. It cannot be taken back.</p>
      <input name="key" placeholder="Key (optional)" aria-label="Key" />
      <textarea name="value" rows="6" placeholder="Value" aria-label="Value" />
      <textarea name="headers" placeholder="Headers: name=value, one per line"
        aria-label="Headers" />
    <//>`;
}

export function RedriveLetters({ topic, open, topics }) {
  const [{ opened = 0, to = '' }, setFields] = useState({}); // Each opening gets a new preview.
  const query = { topic, to, count: MAX_REDRIVE, opened };
  const preview = useApi('redrive-plan', query, ONCE, opened ? {} : null);
  const { targets = {}, skipped, withoutOrigin } = preview.data?.plan ?? {};
  const wanted = sum(Object.values(targets), letters => letters);
  async function redrive() {
    const { result: { sent, processed, problem }, limitMillis } =
      await post('redrive', { topic, to, count: wanted + skipped });
    const sentences = [
      `Redrove ${count(sent)} of ${count(wanted + skipped)}; ${count(processed)} processed.`,
      to && `A record without failure headers goes to ${to}, and never counts as processed.`,
      limitMillis && `The console ends a redrive after ${duration(limitMillis)}.`,
      problem && `${problem[0].toUpperCase()}${problem.slice(1)}.`,
    ];
    return { level: problem ? 'bad' : 'good', text: sentences.filter(Boolean).join(' ') };
  }
  const describe = ({ command }) => html`
    ${Object.entries(targets).map(([target, letters]) => html`
      <p>Send ${plural(letters, 'open dead letter')} to <strong>${target}</strong>?</p>`)}
    ${skipped > 0 && html`<p>Without a valid origin, and left open: ${count(skipped)}.</p>`}
    ${wanted + skipped === MAX_REDRIVE && html`
      <p>The console takes ${count(MAX_REDRIVE)} at a time. For all at once, run:</p>
      <p class="block wrap"><code>${command}</code></p>`}`;
  return html`
    <${Action} label="Redrive" title="Redrive ${topic}" run=${redrive} disabled=${!open}
      ready=${wanted > 0} onOpen=${() => setFields({ opened: opened + 1 })}>
      <p>A dead letter returns to the group or queue that its failure headers name.</p>
      ${(withoutOrigin > 0 || to) && html`
        <label>Those without such headers go to all groups and queues of this topic:
          <select name="to" value=${to}
            onChange=${event => setFields({ opened, to: event.target.value })}>
            <option value="">None: leave them open</option>
            ${topics.filter(({ name }) => name !== topic)
              .map(({ name }) => html`<option value=${name}>${name}</option>`)}
          </select>
        </label>`}
      ${opened > 0 && html`<${Feed} feed=${preview}>${describe}<//>`}
    <//>`;
}

const RESET_COLUMNS = [
  numberColumn('Partition', change => change.partition),
  numberColumn('Old offset', change => change.previous),
  numberColumn('New offset', change => change.committed),
  numberColumn('Skipped', change => change.skipped),
  numberColumn('Repeated', change => change.repeated),
];

const resetTable = ({ changes }) =>
  html`<${Table} columns=${RESET_COLUMNS} rows=${changes} limit=${Infinity} />`;

export function ResetGroup({ group, topics }) {
  const [fields, setFields] = useState({ to: 'earliest' });
  const [opened, setOpened] = useState(0); // Each opening of the dialog gets a new preview.
  const { topic = topics[0], to, time = '' } = fields;
  const complete = opened > 0 && (to !== 'time' || time !== '');
  const query = { group, topic, to, time: Math.max(0, new Date(time).getTime()), opened };
  const preview = useApi('reset-plan', query, ONCE, complete ? {} : null);
  const change = ({ target }) => setFields(old => ({ ...old, [target.name]: target.value }));
  async function reset() {
    const done = await post('reset', { group, topic, position: preview.data.to });
    const text = html`
      <p>Reset ${plural(done.changes.length, 'partition')}. To go back, run:</p>
      <p class="block"><code>${done.undoCommand}</code></p>
      ${resetTable(done)}`;
    return { text };
  }
  return html`
    <${Action} label="Reset offsets" title="Reset the offsets of ${group}" run=${reset}
      disabled=${!topics.length} ready=${Boolean(preview.data)}
      onOpen=${() => setOpened(opened + 1)}>
      <p>The group will process records again, or skip them. Stop its members first.</p>
      <select name="topic" aria-label="Topic" value=${topic} onChange=${change}>
        ${topics.map(each => html`<option value=${each}>${each}</option>`)}
      </select>
      <select name="to" aria-label="Target" value=${to} onChange=${change}>
        <option value="earliest">To the earliest record</option>
        <option value="latest">To the end, skipping all records</option>
        <option value="time">To a time</option>
      </select>
      ${to === 'time' && html`
        <label>Time (${ZONE})
          <input name="time" type="datetime-local" step="1" value=${time} onChange=${change} />
        </label>`}
      ${complete && html`<h3>Preview</h3><${Feed} feed=${preview}>${resetTable}<//>`}
    <//>`;
}
