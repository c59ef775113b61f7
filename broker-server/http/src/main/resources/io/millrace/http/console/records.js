// The record browser. It reads without a consumer group, so it changes nothing.

import { html, useState } from './preact.js';
import { ONCE, useApi } from './api.js';
import { bytes, count, time } from './format.js';
import { Badge, Card, column, Feed, recordLink, Table } from './widgets.js';

/** Shows a `Preview`: text or a hex dump, possibly truncated. */
function preview(content) {
  if (!content) return html`<em class="muted">null</em>`;
  return html`
    ${content.binary && html`<${Badge}>hex<//> `}<code>${content.text}</code>
    ${content.truncated && html`<small>… ${bytes(content.size)} in total</small>`}`;
}

const details = ({ key, value, headers, headerCount }) => html`
  <details>
    <summary>${preview(value)}</summary>
    <p><small>key </small>${preview(key)}</p>
    ${headers.map(each => html`
      <p><small>${preview(each.name)}: </small>${preview(each.value)}</p>`)}
    ${headerCount > headers.length && html`<p>and ${headerCount - headers.length} more headers</p>`}
  </details>`;

function failure({ failure: { topic, partition, offset, attempts, reason } }) {
  return html`
    <p>${preview(reason)}</p>
    ${recordLink(topic, partition, offset)}
    <small> after attempt ${attempts}</small>`;
}

function Page({ query, seek }) {
  return html`
    <${Feed} feed=${useApi('records', query, ONCE)}>${({ records, start, end, older, newer }) => {
      const columns = [
        column('Offset', record => count(record.offset), 'narrow number'),
        column('Time', record => time(record.timestampMillis), 'narrow muted'),
        column('Key', record => html`<div class="key">${preview(record.key)}</div>`, 'narrow'),
        column('Value and headers', details, 'content'),
      ];
      if (records.some(record => record.failure)) {
        columns.push(column('Failure', record => record.failure && failure(record), 'content'));
      }
      return html`
        <${Table} columns=${columns} rows=${records} empty="No records here." />
        <div class="toolbar">
          <button disabled=${older === undefined} onClick=${() => seek(older)}>← Older</button>
          <button disabled=${newer === undefined} onClick=${() => seek(newer)}>Newer →</button>
          <small>log start offset ${count(start)}, high watermark ${count(end)}</small>
        </div>`;
    }}<//>`;
}

/** Starts at the given partition and offset. An empty offset selects the latest records. */
export function Records({ topic, partition, offset = '' }) {
  const [query, setQuery] = useState({ topic: topic.name, partition, offset });
  const [loads, setLoads] = useState(0);
  function load(changes) {
    setQuery({ ...query, ...changes });
    setLoads(loads + 1);
  }
  const seek = offset => load({ offset });
  const controls = html`
    <div class="toolbar">
      <select aria-label="Partition" value=${query.partition}
        onChange=${event => load({ partition: event.target.value, offset: '' })}>
        ${topic.partitions.map((each, i) => html`<option value=${i}>Partition ${i}</option>`)}
      </select>
      <input type="number" min="0" placeholder="Go to offset" aria-label="Offset"
        onChange=${event => seek(event.target.value)} />
      <button onClick=${() => seek(0)}>Earliest</button>
      <button onClick=${() => seek('')}>Latest</button>
    </div>`;
  return html`
    <${Card} title="Records" aside=${controls}>
      <div class="stack records"><${Page} key=${loads} query=${query} seek=${seek} /></div>
    <//>`;
}
