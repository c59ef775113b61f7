// The record browser. It reads without a consumer group, so it changes nothing.

import { html, useState } from './preact.js';
import { ONCE, useApi } from './api.js';
import { bytes, count, plural, time } from './format.js';
import { Badge, Card, column, Feed, recordLink, Table, Warnings } from './widgets.js';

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

function Rows({ records, empty }) {
  const columns = [
    column('Offset', record => count(record.offset), 'narrow number'),
    column('Time', record => time(record.timestampMillis), 'narrow muted'),
    column('Key', record => html`<div class="key">${preview(record.key)}</div>`, 'narrow'),
    column('Value and headers', details, 'content'),
  ];
  if (records.some(record => record.failure)) {
    columns.push(column('Failure', record => record.failure && failure(record), 'content'));
  }
  return html`<${Table} columns=${columns} rows=${records} empty=${empty} />`;
}

/** Says why a page does not show what was asked for, if that is so. */
function remark(query, { records, start, heldBack, end }) {
  if (query.offset > 0 && query.offset < start) {
    return `Offset ${count(Number(query.offset))} was deleted. The log starts at ${count(start)}.`;
  }
  if (query.time && records.every(record => record.timestampMillis < query.time)) {
    return `No record is from ${time(query.time)} or later. These are the latest ones.`;
  }
  return heldBack && `An open transaction hides the records from offset ${count(end)} on.`;
}

/**
 * Shows a page of records. Without a position, that is the last page, which is reloaded every
 * second. It ends at the high watermark that the rest of the console shows.
 */
function Page({ query, highWatermark, load }) {
  const [paused, setPaused] = useState(null);
  const tail = query.offset === '' && !query.time;
  const following = tail && !paused;
  const limit = tail ? { end: highWatermark ?? '' } : {};
  const feed = useApi('records', query, tail ? 1000 : ONCE, paused ? null : limit);
  const pause = () => following && setPaused(feed);
  return html`
    <${Feed} feed=${paused ?? feed}>${page => {
      const { records, start, end, older } = page;
      const newer = page.newer ?? (!following && highWatermark > end ? end : undefined);
      const seek = offset => () => load({ offset });
      return html`
        <div class="toolbar">
          <button onClick=${seek(0)}>Earliest</button>
          <button disabled=${older === undefined} onClick=${seek(older)}>← Older</button>
          <button disabled=${newer === undefined} onClick=${seek(newer)}>Newer →</button>
          <button onClick=${following ? pause : seek('')}>${following ? 'Pause' : 'Follow'}</button>
          <${Badge} level=${following ? 'good' : ''}>${following ? 'following' : 'paused'}<//>
          <small>log start offset ${count(start)}</small>
        </div>
        <${Warnings} messages=${[remark(query, page)].filter(Boolean)} />
        <div onClick=${event => event.target.closest('summary') && pause()}>
          <${Rows} records=${records} empty="No records here." />
        </div>`;
    }}<//>`;
}

/** Shows one step of a search for a key. The broker limits how much a step reads. */
function Search({ query, load }) {
  const { key, hex } = query;
  return html`
    <${Feed} feed=${useApi('records', query, ONCE)}>${({ records, end, newer, search }) => {
      const { from, to, keyPartition } = search;
      const found = `found ${plural(records.length, 'record')}`;
      return html`
        <div class="toolbar">
          <span>
            ${from < to
              ? `Searched offsets ${count(from)} to ${count(to - 1)} and ${found}. `
              : 'There is nothing to search. '}
            ${to < end ? `${plural(end - to, 'offset')} left.` : 'That is the end of the log.'}
          </span>
          ${to < end && html`
            <button onClick=${() => load({ key, hex, offset: newer })}>Continue</button>`}
          <button onClick=${() => load({})}>Follow</button>
        </div>
        ${keyPartition !== Number(query.partition) && html`
          <p class="notice warn">
            By default, producers send this key to partition ${keyPartition}.${' '}
            <button onClick=${() => load({ key, hex, time: query.time, partition: keyPartition })}>
              Search there
            </button>
          </p>`}
        ${records.length > 0 && html`<${Rows} records=${records} />`}`;
    }}<//>`;
}

/** Starts at the given partition and offset. An empty offset follows the end of the log. */
export function Records({ topic, partition, offset = '' }) {
  const [query, setQuery] = useState({ topic: topic.name, partition, offset, time: '' });
  const [loads, setLoads] = useState(0);
  function load(position) {
    setQuery({ topic: topic.name, partition: query.partition, offset: '', time: '', ...position });
    setLoads(loads + 1);
  }
  function find(event) {
    event.preventDefault();
    const form = Object.fromEntries(new FormData(event.target));
    load({ hex: '', ...form, time: form.time && Math.max(1, new Date(form.time).getTime()) });
  }
  const controls = html`
    <form class="toolbar" onSubmit=${find}>
      <select aria-label="Partition" value=${query.partition}
        onChange=${event => load({ partition: event.target.value })}>
        ${topic.partitions.map((each, i) => html`<option value=${i}>Partition ${i}</option>`)}
      </select>
      <input name="key" placeholder="Exact key" aria-label="Key" />
      <label><input name="hex" type="checkbox" /> hex</label>
      <input name="offset" type="number" min="0" placeholder="From offset" aria-label="Offset" />
      <label>or from <input name="time" type="datetime-local" step="1" /></label>
      <button>Find</button>
    </form>`;
  const { highWatermark } = topic.partitions[query.partition];
  return html`
    <${Card} title="Records" aside=${controls}>
      <div class="stack records">
        <${query.key ? Search : Page} key=${loads} ...${{ query, highWatermark, load }} />
      </div>
    <//>`;
}
