// The buttons that change something. Each opens a dialog, which says what will happen.

import { html, useRef, useState } from './preact.js';
import { ONCE, post, useApi } from './api.js';
import { count, plural } from './format.js';
import { Feed, numberColumn, recordLink, Table } from './widgets.js';

const OFF = 'Actions are off. They need logins, or a cluster that listens only on loopback.';

/** The most dead letters of one redrive, which then takes about fifteen seconds. */
const MAX_REDRIVE = 1000;

/** `run` gets the form's fields, and returns the text for success. */
function Action({ label, title, run, disabled, ready = true, onOpen, children }) {
  const allowed = useApi('actions', {}, ONCE).data?.allowed;
  const dialog = useRef();
  const [{ level, text, busy }, setStatus] = useState({});
  function submit(event) {
    event.preventDefault();
    setStatus({ text: 'Working…', busy: true });
    run(Object.fromEntries(new FormData(event.target))).then(
      result => setStatus({ level: 'good', text: result }),
      error => setStatus({ level: 'bad', text: error.message }));
  }
  function open() {
    if (!busy) setStatus({});
    onOpen?.();
    dialog.current.showModal();
  }
  return html`
    <button onClick=${open} disabled=${disabled}>${label}…</button>
    <dialog ref=${dialog}>
      <form class="stack" onSubmit=${submit}>
        <h2>${title}</h2>
        ${allowed === false ? html`<p class="notice warn">${OFF}</p>` : level !== 'good' && children}
        ${text && html`<div class="notice ${level}">${text}</div>`}
        <div class="toolbar">
          <button type="button" onClick=${() => dialog.current.close()}>
            ${text ? 'Close' : 'Cancel'}
          </button>
          ${allowed && level !== 'good' && html`
            <button class="leader" disabled=${busy || !ready}>Confirm</button>`}
        </div>
      </form>
    </dialog>`;
}

export function SendRecord({ topic }) {
  async function send(fields) {
    const { partition, offset } = await post('send', { ...fields, topic });
    return html`Stored in ${recordLink(topic, partition, offset)}.`;
  }
  return html`
    <${Action} label="Send a record" title="Send a record to ${topic}" run=${send}>
      <p>Every group and queue of this topic will process it. It cannot be taken back.</p>
      <input name="key" placeholder="Key (optional)" aria-label="Key" />
      <textarea name="value" rows="6" placeholder="Value" aria-label="Value" />
      <textarea name="headers" placeholder="Headers: name=value, one per line"
        aria-label="Headers" />
    <//>`;
}

export function RedriveLetters({ topic, open }) {
  const wanted = Math.min(open, MAX_REDRIVE);
  async function redrive() {
    const { sent, processed, problem } = await post('redrive', { topic, count: wanted });
    const summary = `Redrove ${count(sent)} of ${count(wanted)}; ${count(processed)} processed.`;
    if (problem) throw new Error(`${summary} ${problem[0].toUpperCase()}${problem.slice(1)}.`);
    return summary;
  }
  return html`
    <${Action} label="Redrive" title="Redrive ${topic}" run=${redrive} disabled=${!open}>
      <p>Send ${plural(wanted, 'open dead letter')} back to the group or queue that failed?</p>
      <p>Open dead letters: ${count(open)} now, ${count(open - wanted)} afterwards.</p>
      ${open > wanted && html`
        <p>For all ${count(open)} at once, run <code>millrace dlq redrive ${topic}</code>.</p>`}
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
    return html`
      <p>Reset ${plural(done.changes.length, 'partition')}. To go back, run:</p>
      <p class="block"><code>${done.undoCommand}</code></p>
      ${resetTable(done)}`;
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
        <input name="time" type="datetime-local" step="1" aria-label="Time" value=${time}
          onChange=${change} />`}
      ${complete && html`<h3>Preview</h3><${Feed} feed=${preview}>${resetTable}<//>`}
    <//>`;
}
