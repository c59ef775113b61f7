// The record browser. It reads without a consumer group, so it changes nothing.

import { html, useEffect, useState } from './preact.js';
import { get, ONCE, useApi } from './api.js';
import { bytes, count, indentJson, plural, time } from './format.js';
import { WholeRecord } from './record.js';
import { Badge, Card, column, Feed, recordLink, Table, Warnings } from './widgets.js';

/** The value of `partition` that stands for the whole topic. */
const ALL = '';

/** A search pauses once it has this many matches. */
const MATCHES = 10;

/** Shows a `Preview`: text or a hex dump, possibly truncated. */
function preview(content) {
  if (!content) return html`<em class="muted">null</em>`;
  return html`
    ${content.binary && html`<${Badge}>hex<//> `}<code>${content.text}</code>
    ${content.truncated && html`<small>… ${bytes(content.size)} in total</small>`}`;
}

function details({ key, value, headers, headerCount, failure }, showWhole) {
  const indented = value && { ...value, text: indentJson(value.text, value.truncated) };
  const shown = headers.filter(each => !failure || each.name.text !== 'failure-stack');
  return html`
    <details>
      <summary>${preview(value)}</summary>
      <button onClick=${showWhole}>Show whole record</button>
      <p class="block">${preview(indented)}</p>
      <p><small>key </small>${preview(key)}</p>
      ${shown.map(each => html`
        <p><small>${preview(each.name)}: </small>${preview(each.value)}</p>`)}
      ${headerCount > headers.length && html`
        <p>and ${headerCount - headers.length} more headers</p>`}
    </details>`;
}

function failure({ failure: { topic, partition, offset, attempts, reason, stack } }) {
  return html`
    <p>${preview(reason)}</p>
    ${recordLink(topic, partition, offset)}
    <small> after attempt ${attempts}</small>
    ${stack?.text && html`
      <details class="trace">
        <summary>Stack trace</summary><p class="block">${preview(stack)}</p>
      </details>`}`;
}

export function Rows({ topic, records, empty, extraColumns = [] }) {
  const [whole, setWhole] = useState(null);
  const columns = [
    column('Partition', record => record.partition, 'narrow number'),
    column('Offset', record => count(record.offset), 'narrow number'),
    column('Time', record => time(record.timestampMillis), 'narrow muted'),
    ...extraColumns,
    column('Key', record => html`<div class="key">${preview(record.key)}</div>`, 'narrow'),
    column('Value and headers', record => details(record, () => setWhole(record)), 'content'),
  ];
  if (records.some(record => record.failure)) {
    columns.push(column('Failure', record => record.failure && failure(record), 'content failure'));
  }
  return html`
    <${Table} columns=${columns} rows=${records} empty=${empty} />
    ${whole && html`
      <${WholeRecord} topic=${topic} row=${whole} onClose=${() => setWhole(null)} />`}`;
}

/** Says why a page does not show what was asked for, if that is so. */
function remark(query, { records, start, heldBack, end }) {
  const single = query.partition !== ALL;
  if (single && query.offset > 0 && query.offset < Number(start)) {
    return `Offset ${count(+query.offset)} was deleted. The log starts at ${count(+start)}.`;
  }
  if (query.time && records.every(record => record.timestampMillis < query.time)) {
    return `No record is from ${time(query.time)} or later. These are the latest ones.`;
  }
  const hidden = single ? `the records from offset ${count(+end)} on` : 'the newest records';
  return heldBack && `An open transaction hides ${hidden}.`;
}

/**
 * Shows a page of records. Without a position, that is the last page, which is reloaded every
 * second. It ends at the high watermarks that the rest of the console shows.
 */
function Page({ query, partitions, skip, load }) {
  const [paused, setPaused] = useState(null);
  const tail = query.offset === '' && !query.time && !query.end;
  const following = tail && !paused;
  const highWatermarks = partitions.map(each => each.highWatermark).join('.');
  const live = { skip: skip.join('.'), ...(tail && { end: highWatermarks }) };
  const feed = useApi('records', query, tail ? 1000 : ONCE, paused ? null : live);
  const pause = () => following && setPaused(feed);
  return html`
    <${Feed} feed=${paused ?? feed}>${page => {
      const { records, start, end, older } = page;
      const newer = !following && (page.newer ?? (highWatermarks !== end && end));
      const seek = offset => () => load({ offset });
      return html`
        <div class="toolbar">
          <button onClick=${seek(start)}>Earliest</button>
          <button disabled=${!older} onClick=${() => load({ end: older })}>← Older</button>
          <button disabled=${!newer} onClick=${seek(newer)}>Newer →</button>
          <button onClick=${following ? pause : seek('')}>${following ? 'Pause' : 'Follow'}</button>
          <${Badge} level=${following ? 'good' : ''}>${following ? 'following' : 'paused'}<//>
          ${query.partition !== ALL && html`<small>log start offset ${count(+start)}</small>`}
        </div>
        <${Warnings} messages=${[remark(query, page)].filter(Boolean)} />
        <div onClick=${event => event.target.closest('summary') && pause()}>
          <${Rows} topic=${query.topic} records=${records} empty="No records here." />
        </div>`;
    }}<//>`;
}

/** Starts with the key's partitions. The others follow, because a producer can choose any. */
function KeySearch(props) {
  const { topic, key, hex } = props.query;
  return html`
    <${Feed} feed=${useApi('key-partitions', { topic, key, hex }, ONCE)}>
      ${first => html`<${Search} ...${props} first=${first} />`}
    <//>`;
}

/** Searches one partition after the other, in steps whose size the broker limits. */
function Search({ query, partitions, skip, load, first = [] }) {
  const wanted = partitions.map(each => each.partition).filter(number => !skip.includes(number));
  const [keyPartition] = first;
  const [state, setState] = useState({
    left: [...new Set([...first.filter(number => wanted.includes(number)), ...wanted])],
    position: {},
    records: [],
    searched: 0,
  });
  const { left, position, records, searched, error, stopped } = state;
  const running = left.length > 0 && records.length < MATCHES && !error && !stopped;
  useEffect(() => {
    let active = running;
    if (active) {
      get('search', { ...query, partition: left[0], ...position }).then(
        step => active && setState({
          left: step.to < step.end ? left : left.slice(1),
          position: step.to < step.end ? { offset: step.to, time: '' } : {},
          records: [...records, ...step.records],
          searched: searched + step.to - step.from,
        }),
        failed => active && setState({ ...state, error: failed.message }));
    }
    return () => { active = false; };
  }, [state]);
  const stop = () => setState({ ...state, stopped: true });
  const resume = () => setState({ left, position, searched, records: [] });
  const elsewhere =
    query.partition !== ALL && keyPartition >= 0 && keyPartition !== +query.partition;
  return html`
    ${error && html`<p class="notice bad">${error}</p>`}
    <div class="toolbar">
      <span>
        Searched ${plural(searched, 'offset')} and found ${plural(records.length, 'record')}.
        ${left.length ? ` ${plural(left.length, 'partition')} left.` : ' That is the end.'}
      </span>
      ${left.length > 0 && html`
        <button onClick=${running ? stop : resume}>${running ? 'Stop' : 'Continue'}</button>`}
      <button onClick=${() => load({})}>Follow</button>
    </div>
    ${elsewhere && html`
      <p class="notice warn">
        By default, producers send this key to partition ${keyPartition}.${' '}
        <button onClick=${() => load({ ...query, offset: '', partition: keyPartition })}>
          Search there
        </button>
      </p>`}
    ${records.length > 0 && html`<${Rows} topic=${query.topic} records=${records} />`}`;
}

/** Starts at the given offset, or at one for each partition. Without any, it follows the log. */
export function Records({ topic, partition = ALL, offset = '' }) {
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
        <option value=${ALL}>All partitions</option>
        ${topic.partitions.map((each, i) => html`<option value=${i}>Partition ${i}</option>`)}
      </select>
      <input name="key" placeholder="Exact key" aria-label="Key" />
      <label><input name="hex" type="checkbox" /> hex</label>
      <input name="value" placeholder="Value contains" aria-label="Value" />
      <input name="header" placeholder="Header text or name=text" aria-label="Header" />
      ${query.partition !== ALL && html`
        <input name="offset" type="number" min="0" placeholder="From offset" aria-label="Offset" />`}
      <label>from <input name="time" type="datetime-local" step="1" /></label>
      <button>Find</button>
    </form>`;
  const partitions =
    query.partition === ALL ? topic.partitions : [topic.partitions[query.partition]];
  const skip = partitions.filter(each => query.partition === ALL && !each.leader)
    .map(each => each.partition);
  const View = query.key ? KeySearch : query.value || query.header ? Search : Page;
  return html`
    <${Card} title="Records" aside=${controls}>
      <div class="stack records">
        ${skip.length > 0 && html`
          <p class="notice warn">Incomplete: no leader for partition ${skip.join(', ')}.</p>`}
        <${View} key=${loads} ...${{ query, partitions, skip, load }} />
      </div>
    <//>`;
}
