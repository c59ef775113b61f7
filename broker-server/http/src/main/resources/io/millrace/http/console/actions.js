// The buttons that change something. Each opens a dialog, which says what will happen.

import { html, useRef, useState } from './preact.js';
import { ONCE, post, useApi } from './api.js';
import { count, plural } from './format.js';
import { recordLink } from './widgets.js';

const OFF = 'Actions are off. They need logins, or a cluster that listens only on loopback.';

/** The most dead letters of one redrive, which then takes about fifteen seconds. */
const MAX_REDRIVE = 1000;

/** `run` gets the form's fields, and returns the text for success. */
function Action({ label, title, run, disabled, children }) {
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
    dialog.current.showModal();
  }
  return html`
    <button onClick=${open} disabled=${disabled}>${label}…</button>
    <dialog ref=${dialog}>
      <form class="stack" onSubmit=${submit}>
        <h2>${title}</h2>
        ${allowed === false ? html`<p class="notice warn">${OFF}</p>` : level !== 'good' && children}
        ${text && html`<p class="notice ${level}">${text}</p>`}
        <div class="toolbar">
          <button type="button" onClick=${() => dialog.current.close()}>
            ${text ? 'Close' : 'Cancel'}
          </button>
          ${allowed && level !== 'good' && html`
            <button class="leader" disabled=${busy}>Confirm</button>`}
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
    const { sent, returned, stopped, firstSkipped } =
      await post('redrive', { topic, count: wanted });
    const summary =
      `Redrove ${count(sent)} of ${count(wanted)}; ${count(returned)} failed again so far.`;
    if (stopped) throw new Error(`${summary} Stopped, because that is too many.`);
    if (firstSkipped) throw new Error(`${summary} Could not redrive ${firstSkipped}`);
    return summary;
  }
  return html`
    <${Action} label="Redrive" title="Redrive ${topic}" run=${redrive} disabled=${!open}>
      <p>Send ${plural(wanted, 'open dead letter')} back to the group or queue that failed?</p>
      ${open > wanted && html`
        <p>For all ${count(open)} at once, run <code>millrace dlq redrive ${topic}</code>.</p>`}
    <//>`;
}

export function ResetGroup({ group, topics }) {
  const [to, setTo] = useState('earliest');
  async function reset(fields) {
    const time = Math.max(0, new Date(fields.time ?? 0).getTime());
    return `Reset ${plural(await post('reset', { ...fields, group, time }), 'partition')}.`;
  }
  return html`
    <${Action} label="Reset offsets" title="Reset the offsets of ${group}" run=${reset}
      disabled=${!topics.length}>
      <p>The group will process records again, or skip them. Stop its members first.</p>
      <select name="topic" aria-label="Topic">
        ${topics.map(topic => html`<option value=${topic}>${topic}</option>`)}
      </select>
      <select name="to" aria-label="Target" value=${to} onChange=${e => setTo(e.target.value)}>
        <option value="earliest">To the earliest record</option>
        <option value="latest">To the end, skipping all records</option>
        <option value="time">To a time</option>
      </select>
      ${to === 'time' && html`
        <input name="time" type="datetime-local" step="1" aria-label="Time" required />`}
    <//>`;
}
