// Shows all of one record, as JSON, text or hex, and downloads it.

import { html, useEffect, useMemo, useRef, useState } from './preact.js';
import { get } from './api.js';
import { bytes, indentJson, isJson } from './format.js';
import { Feed } from './widgets.js';

/** A browser needs seconds to lay out more than this, so a field is shown in steps. */
const STEP_BYTES = 1 << 20;
const MAX_HEADERS = 10_000;
const HEX_LINE_BYTES = 16;

/** What `Preview` calls unprintable, and the replacement for malformed UTF-8. */
const UNPRINTABLE = /(?![\t\r\n])[\p{Cc}\u202a-\u202e\u2066-\u2069\ufffd]/gu;

const utf8 = data => new TextDecoder().decode(data);
const printable = text => text.replace(UNPRINTABLE, '\ufffd');

function hexDump(data) {
  const hex = (number, digits) => number.toString(16).padStart(digits, '0');
  const lines = [];
  for (let at = 0; at < data.length; at += HEX_LINE_BYTES) {
    const line = [...data.subarray(at, at + HEX_LINE_BYTES)];
    const digits = line.map(byte => hex(byte, 2)).join(' ').padEnd(3 * HEX_LINE_BYTES);
    lines.push(`${hex(at, 8)}  ${digits} ${String.fromCharCode(...line).replace(/[^ -~]/g, '.')}`);
  }
  return lines.join('\n');
}

const FORMS = {
  JSON: (data, truncated) => indentJson(printable(utf8(data)), truncated),
  Text: data => printable(utf8(data)),
  Hex: hexDump,
};

const EXTENSIONS = { JSON: 'json', Text: 'txt', Hex: 'bin' };

const guessForm = text => (isJson(text) ? 'JSON' : text.search(UNPRINTABLE) < 0 ? 'Text' : 'Hex');

async function fetchContent(record) {
  let content;
  for (let from = 0; !content || from < content.length;) {
    const { base64, size } = await get('record', { ...record, from });
    const chunk = Uint8Array.from(atob(base64), char => char.charCodeAt(0));
    (content ??= new Uint8Array(size)).set(chunk, from);
    from += chunk.length;
  }
  return content;
}

/** Splits a record into its value, key and headers; see docs/inside/record-batch.md. */
function parseFields(content) {
  let at = 0;
  function varint() {
    let zigzag = 0;
    for (let shift = 0; shift === 0 || content[at - 1] & 0x80; shift += 7) {
      zigzag |= (content[at++] & 0x7f) << shift;
    }
    return (zigzag >>> 1) ^ -(zigzag & 1);
  }
  function next() {
    const length = varint();
    return length < 0 ? null : content.subarray(at, at += length);
  }
  const key = { name: 'key', data: next() };
  const value = { name: 'value', data: next() };
  const headers = Array.from({ length: Math.min(varint(), MAX_HEADERS) },
    () => ({ name: `header ${FORMS.Text(next())}`, data: next() }));
  return [value, key, ...headers];
}

function Field({ data, file }) {
  const guessed = useMemo(() => guessForm(utf8(data)), []);
  const [form, setForm] = useState(guessed);
  const [shown, setShown] = useState(STEP_BYTES);
  const truncated = shown < data.length;
  const text = useMemo(() => FORMS[form](data.subarray(0, shown), truncated), [form, shown]);
  // With any other type, a browser could run a record as a page of the console.
  const type = 'application/octet-stream';
  const url = useMemo(() => URL.createObjectURL(new Blob([data], { type })), []);
  useEffect(() => () => URL.revokeObjectURL(url), []);
  return html`
    <pre class="block"><code>${text}</code></pre>
    <div class="toolbar">
      ${truncated && html`
        <small>the first ${bytes(shown)}</small>
        <button onClick=${() => setShown(2 * shown)}>Show more</button>`}
      ${Object.keys(FORMS).map(each => html`
        <button class=${each === form ? 'leader' : ''} aria-pressed=${each === form}
          onClick=${() => setForm(each)}>${each}</button>`)}
      <a href=${url} download="${file}.${EXTENSIONS[guessed]}">Download</a>
    </div>`;
}

export function WholeRecord({ topic, row: { partition, offset }, onClose }) {
  const dialog = useRef();
  const [feed, setFeed] = useState({});
  const [selected, setSelected] = useState(0);
  useEffect(() => {
    dialog.current.showModal();
    fetchContent({ topic, partition, offset }).then(parseFields).then(
      data => setFeed({ data }),
      error => setFeed({ error: error.message }));
  }, []);
  const field = ({ name, data }) => data && html`
    <${Field} key=${selected} data=${data} file="${topic}-${partition}-${offset}-${name}" />`;
  return html`
    <dialog ref=${dialog} class="whole" onClose=${onClose}>
      <div class="stack">
        <div class="heading">
          <h2>${topic}-${partition} at ${offset}</h2>
          ${feed.data && html`
            <select name="field" aria-label="Field" onChange=${e => setSelected(+e.target.value)}>
              ${feed.data.map(({ name, data }, i) => html`
                <option value=${i}>${name} (${data ? bytes(data.length) : 'null'})</option>`)}
            </select>`}
          <button onClick=${onClose}>Close</button>
        </div>
        <${Feed} feed=${feed}>${fields => field(fields[selected])}<//>
      </div>
    </dialog>`;
}
