// The record browser. It reads without a consumer group, so it changes nothing.

import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { get, ONCE, useApi } from './api.js';
import { bytes, count, indentJson, plural, time, ZONE } from './format.js';
import { WholeRecord } from './record.js';
import { Badge, Card, column, Feed, recordLink, Table, Warnings } from './widgets.js';

/** The value of `partition` that stands for the whole topic. */
const ALL = '';

/** A search pauses each time that it has this many more matches. */
const MATCHES = 10;

/** Sets the fields of a query apart from the page's own parameters in the address. */
const PREFIX = 'find.';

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
    <${Table} columns=${columns} rows=${records} empty=${empty} limit=${Infinity} />
    ${whole && html`
      <${WholeRecord} topic=${topic} row=${whole} onClose=${() => setWhole(null)} />`}`;
}

/** Says how a page or the matches of a search differ from what was asked for. */
function remarks(query, { records, start, heldBack, end }, skipped) {
  const single = query.partition !== ALL;
  const early = records.filter(record => query.time && record.timestampMillis < query.time).length;
  const noneLater = query.time && end !== undefined && early === records.length && !skipped.length;
  const hidden = single ? `the records from offset ${count(+end)} on` : 'the newest records';
  return [
    skipped.length > 0 && `Incomplete: no leader for partition ${skipped.join(', ')}.`,
    single && query.offset > 0 && query.offset < Number(start)
      && `Offset ${count(+query.offset)} was deleted. The log starts at ${count(+start)}.`,
    noneLater
      ? `No record is from ${time(+query.time)} or later. These are the latest ones.`
      : early > 0 && `Some are from before ${time(+query.time)}, as a log is not sorted by time.`,
    heldBack && `An open transaction hides ${hidden}.`,
  ].filter(Boolean);
}

/**
 * Shows a page of records. Without a position, that is the last page, which is reloaded every
 * second. It ends at the high watermarks that the rest of the console shows.
 */
function Page({ query, partitions, skip, load, extraColumns }) {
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
      const skipped = start.split('.').flatMap((offset, i) => (offset ? [] : [i]));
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
        <${Warnings} messages=${remarks(query, page, skipped)} />
        <div onClick=${event => event.target.closest('summary') && pause()}>
          <${Rows} topic=${query.topic} ...${{ records, extraColumns }}
            empty=${skipped.length ? 'The records are unknown.' : 'No records here.'} />
        </div>`;
    }}<//>`;
}

/** Starts with the key's partitions. The others follow, because a producer can choose any. */
function KeySearch(props) {
  const { topic, key, hex = '' } = props.query;
  return html`
    <${Feed} feed=${useApi('key-partitions', { topic, key, hex }, ONCE)}>
      ${first => html`<${Search} ...${props} first=${first} />`}
    <//>`;
}

/**
 * Searches one partition after the other, in steps whose size the broker limits. A partition in
 * `skip` stays among those that are left, and has its turn when it has a leader again.
 */
function Search({ query, partitions, skip, load, extraColumns, first = [] }) {
  const [keyPartition] = first;
  const [state, setState] = useState({
    left: query.partition === ALL
      ? [...new Set([...first, ...partitions.map(each => each.partition)])]
      : [query.partition],
    positions: {},
    records: [],
    searched: 0,
    pauseAt: MATCHES,
  });
  const { left, positions, records, searched, pauseAt, error } = state;
  const partition = left.find(number => !skip.includes(number));
  const running = partition !== undefined && records.length < pauseAt && !error;
  useEffect(() => {
    let active = running;
    if (active) {
      get('search', { ...query, partition, ...positions[partition] }).then(
        step => active && setState({
          ...state,
          left: step.to < step.end ? left : left.filter(number => number !== partition),
          positions: { ...positions, [partition]: { offset: step.to, time: '' } },
          records: [...records, ...step.records],
          searched: searched + step.to - step.from,
        }),
        failed => active && setState({ ...state, error: failed.message }));
    }
    return () => { active = false; };
  }, [state, partition]);
  const stop = () => setState({ ...state, pauseAt: 0 });
  const resume = () => setState({ ...state, pauseAt: records.length + MATCHES, error: null });
  const elsewhere =
    query.partition !== ALL && keyPartition >= 0 && keyPartition !== +query.partition;
  return html`
    ${error && html`<p class="notice bad">${error}</p>`}
    <div class="toolbar">
      <span>
        Searched ${plural(searched, 'offset')} and found ${plural(records.length, 'record')}.
        ${left.length ? ` ${plural(left.length, 'partition')} left.` : ' That is the end.'}
      </span>
      ${partition !== undefined && html`
        <button onClick=${running ? stop : resume}>${running ? 'Stop' : 'Continue'}</button>`}
      <button onClick=${() => load({})}>Follow</button>
    </div>
    <${Warnings} messages=${remarks(query, state, left.filter(each => skip.includes(each)))} />
    ${elsewhere && html`
      <p class="notice warn">
        By default, producers send this key to partition ${keyPartition}.${' '}
        <button onClick=${() => load({ ...query, offset: '', partition: keyPartition })}>
          Search there
        </button>
      </p>`}
    ${records.length > 0 && html`
      <${Rows} topic=${query.topic} ...${{ records, extraColumns }} />`}`;
}

/** Keeps a query in the address. Returns it, a number that grows with each load, and a setter. */
function useQuery(initial) {
  const address = () => new URLSearchParams(location.hash.replace(/^[^?]*/, ''));
  function read() {
    const fields = [...address()].filter(([name]) => name.startsWith(PREFIX))
      .map(([name, value]) => [name.slice(PREFIX.length), value]);
    if (!fields.length) return initial;
    const { topic } = initial;
    return { partition: ALL, offset: '', time: '', ...Object.fromEntries(fields), topic };
  }
  const [[query, loads], setState] = useState(() => [read(), 0]);
  const reload = () => setState(([, before]) => [read(), before + 1]);
  useEffect(() => {
    addEventListener('hashchange', reload);
    return () => removeEventListener('hashchange', reload);
  }, []);
  function write(fields) {
    const params = new URLSearchParams([
      ...[...address()].filter(([name]) => !name.startsWith(PREFIX)),
      ...Object.entries(fields).filter(([, value]) => value !== '')
        .map(([name, value]) => [PREFIX + name, value]),
    ]);
    // Unlike a link, this causes no hashchange, which would rebuild the page and scroll to its top.
    history.pushState(null, '', `${location.hash.split('?')[0]}?${params}`);
    reload();
  }
  return [query, loads, write];
}

/** Starts at the given offset, or at one for each partition. Without any, it follows the log. */
export function Records({ topic, partition = ALL, offset = '', extraColumns }) {
  const [query, loads, setQuery] = useQuery({ topic: topic.name, partition, offset, time: '' });
  const load = position => setQuery({ topic: topic.name, partition: query.partition, ...position });
  const fields = useRef();
  useLayoutEffect(() => {
    // Swedish dates have the ISO format, which the time field needs.
    const local = query.time && new Date(+query.time).toLocaleString('sv');
    for (const input of fields.current.querySelectorAll('input')) {
      if (input.type === 'checkbox') input.checked = Boolean(query[input.name]);
      else input.value = { ...query, time: local }[input.name] ?? '';
    }
  }, [loads]);
  function find(event) {
    event.preventDefault();
    const form = Object.fromEntries(new FormData(event.target));
    load({ ...form, time: form.time && Math.max(1, new Date(form.time).getTime()) });
  }
  const controls = html`
    <form class="toolbar" ref=${fields} onSubmit=${find}>
      <select aria-label="Partition" value=${query.partition}
        onChange=${event => load({ ...query, offset: '', end: '', partition: event.target.value })}>
        <option value=${ALL}>All partitions</option>
        ${topic.partitions.map((each, i) => html`<option value=${i}>Partition ${i}</option>`)}
      </select>
      <input name="key" placeholder="Exact key" aria-label="Key" />
      <label><input name="hex" type="checkbox" /> hex</label>
      <input name="value" placeholder="Value contains" aria-label="Value" />
      <input name="header" placeholder="Header text or name=text" aria-label="Header" />
      ${query.partition !== ALL && html`
        <input name="offset" type="number" min="0" placeholder="From offset"
          aria-label="Offset" />`}
      <label>from <input name="time" type="datetime-local" step="1" /> ${ZONE}</label>
      <button>Find</button>
    </form>`;
  const partitions =
    topic.partitions.filter(each => query.partition === ALL || each.partition === +query.partition);
  const skip = partitions.filter(each => query.partition === ALL && !each.leader)
    .map(each => each.partition);
  const View = query.key ? KeySearch : query.value || query.header ? Search : Page;
  return html`
    <${Card} title="Records" aside=${controls}>
      <div class="stack records">
        <${View} key=${loads} ...${{ query, partitions, skip, load, extraColumns }} />
      </div>
    <//>`;
}
