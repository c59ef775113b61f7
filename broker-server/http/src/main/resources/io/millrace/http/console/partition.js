// One Raft group: the log of each replica and the position of each consumer, on a common axis.

import { html, useRef, useState } from './preact.js';
import { useApi } from './api.js';
import { Chart } from './chart.js';
import { Elections, useHistories } from './elections.js';
import { bytes, constant, count } from './format.js';
import { stateOf } from './grid.js';
import { useSeries } from './history.js';
import { Records } from './records.js';
import { Badge, Card, Empty, Events, Facts, Feed, Legend, nameLink, Warnings } from './widgets.js';

const LEGEND = {
  leader: 'committed',
  behind: 'not known to be committed',
  offline: 'last seen',
  processed: 'processed',
};

/** Chooses the visible offsets. Zooming in shows the part where the replicas differ. */
function axisFor(logs, highWatermark, zoomed) {
  const start = Math.min(...logs.map(log => log.start));
  const end = Math.max(...logs.map(log => log.end));
  const slowest = Math.min(...logs.map(log => log.committed));
  const first = zoomed ? Math.max(start, end - Math.max(100, 2 * (end - slowest))) : start;
  const length = Math.max(10, end - first) * 1.04;
  const percent = offset => 100 * Math.min(1, Math.max(0, (offset - first) / length));
  return { first, highWatermark, percent };
}

/** Marks where each of `terms`, newest first, begins. An older term without entries is left out. */
function termMarks({ percent }, terms, log) {
  return terms.map(({ term, start }, i) => {
    const left = percent(Math.max(start, log.start));
    const right = i ? percent(terms[i - 1].start) : 100;
    return left < right && html`
      <span key=${term} class="term" style=${{ left: `${left}%`, right: `${100 - right}%` }}
        title="term ${term} from ${count(start)}">term ${term}</span>`;
  });
}

/** Draws `ranges`, each of them `[from, to, CSS class]`, and the line of the high watermark. */
function Lane({ axis: { percent, highWatermark }, label, ranges, marks, children }) {
  return html`
    <div class="lane">
      <div class="wrap">${label}</div>
      <div class="track">
        ${ranges.map(([from, to, style]) => html`
          <i class=${style}
            style=${{ left: `${percent(from)}%`, right: `${100 - percent(to)}%` }} />`)}
        ${marks}
        ${highWatermark >= 0 && html`<b style=${{ left: `${percent(highWatermark)}%` }} />`}
      </div>
      <div>${children}</div>
    </div>`;
}

function ReplicaLane({ axis, partition, replica, lastSeen, terms = [] }) {
  const { broker, log, lag } = replica;
  const marks = lastSeen && termMarks(axis, terms, lastSeen);
  const label = html`
    <strong>Broker ${broker} </strong>
    <${Badge} level=${stateOf(partition, replica)}>${log ? constant(log.role) : 'offline'}<//>`;
  if (!log) {
    const ranges = lastSeen ? [[lastSeen.start, lastSeen.end, 'offline']] : [];
    return html`
      <${Lane} ...${{ axis, label, ranges, marks }}>
        ${lastSeen ? `last seen at ${count(lastSeen.end)}` : 'unknown'}
        ${lastSeen && html`<small>term ${lastSeen.term}</small>`}
      <//>`;
  }
  const ranges = [[log.start, log.committed, 'leader'], [log.committed, log.end, 'behind']];
  return html`
    <${Lane} ...${{ axis, label, ranges, marks }}>
      ends at ${count(log.end)}${lag > 0 && `, ${count(lag)} behind`}
      <small>term ${log.term} · Raft index ${count(log.lastIndex)} · ${bytes(log.bytes)}</small>
    <//>`;
}

function ConsumerLanes({ axis, topic, partition, queues }) {
  // Positions are polled separately, so they can be newer than the high watermark.
  const range = ({ first, end }) => [first, Math.min(end, axis.highWatermark), 'processed'];
  const lane = (kind, { name, offset, processed = [], lag }) => html`
    <${Lane} axis=${axis} label=${html`${nameLink(kind, name)} <${Badge}>${kind}<//>`}
      ranges=${[{ first: 0, end: offset }, ...processed].map(range)}>
      at ${count(offset)}<small>${count(lag)} unprocessed</small>
    <//>`;
  const queueLanes = all => all.filter(queue => queue.spec.topic === topic).map(queue => {
    const state = queue.partitions.find(each => each.partition === partition);
    return lane('queue', { name: queue.name, offset: state?.offset, lag: state?.unfinished });
  });
  return html`
    <${Feed} feed=${useApi('positions', { topic, partition })}>
      ${positions => html`<div>${positions.map(each => lane('group', each))}</div>`}
    <//>
    <${Feed} feed=${queues}>${all => html`<div>${queueLanes(all)}</div>`}<//>`;
}

function Logs({ topic, partition, queues, histories }) {
  const [zoomed, setZoomed] = useState(false);
  const seen = useRef(new Map()).current;
  partition.replicas.forEach(({ broker, log }) => log && seen.set(broker, log));
  const logs = partition.replicas.flatMap(({ broker }) => seen.get(broker) ?? []);
  const axis = axisFor(logs, partition.highWatermark, zoomed);
  const aside = html`
    <${Legend} items=${LEGEND} />
    <button onClick=${() => setZoomed(!zoomed)}>${zoomed ? 'Whole log' : 'Zoom to end'}</button>`;
  return html`
    <${Card} title="Logs" aside=${aside}>
      <div>
        <div class="lane scale">
          <small>${topic ? 'offset' : 'Raft index'}</small>
          <div style=${{ width: `${axis.percent(axis.highWatermark ?? 0)}%` }}>
            <small>${count(axis.first)}</small>
            ${partition.leader && html`
              <strong>high watermark ${count(axis.highWatermark)}</strong>`}
          </div>
        </div>
        ${partition.replicas.map(replica => html`
          <${ReplicaLane} ...${{ axis, partition, replica }}
            lastSeen=${seen.get(replica.broker)}
            terms=${histories.data?.get(replica.broker)?.terms} />`)}
        ${topic && partition.leader && html`
          <${ConsumerLanes} ...${{ axis, queues }} topic=${topic.name}
            partition=${partition.partition} />`}
      </div>
      <${Warnings} messages=${partition.problems} />
    <//>`;
}

function RaftGroup({ topic, partition, queues, offset }) {
  const { leader, term, replicas } = partition;
  const name = topic ? `${topic.name}-${partition.partition}` : 'metadata';
  const ends = useSeries(partition, () => replicas.map(r => [`broker ${r.broker}`, r.log?.end]));
  const histories = useHistories(topic, partition.partition);
  const inSync = replicas.filter(r => ['leader', 'follower'].includes(stateOf(partition, r)));
  const facts = {
    'Leader': leader ? `broker ${leader}` : 'none',
    'Term': count(term || undefined),
    'In sync': `${inSync.length} of ${replicas.length}`,
  };
  const isRelevant = event =>
    event.kind === 'BROKER' || event.message.split(/[ ,:]/).includes(name);
  return html`
    <div class="heading">
      <h1>
        ${topic
          ? html`${nameLink('topic', topic.name)} / partition ${partition.partition}`
          : 'Metadata group'}
      </h1>
      <${Facts} facts=${facts} />
    </div>
    ${!leader && html`
      <p class="notice bad">
        Nothing can be read or written here, because there is no leader. ${partition.whyNoLeader}
      </p>`}
    <${Logs} ...${{ topic, partition, queues, histories }} />
    <${Elections} histories=${histories} />
    <div class="columns">
      <${Chart} title="Log end" unit=${topic ? 'offset' : 'Raft index'} series=${ends} absolute />
      <${Events} limit=${4} filter=${isRelevant} />
    </div>
    ${topic && html`
      <${Records} topic=${topic} partition=${partition.partition} offset=${offset} />`}`;
}

/** Shows the metadata group if the URL names no topic. */
export function PartitionPage({ params, cluster, queues }) {
  const topic = cluster.topics.find(each => each.name === params.topic);
  const partition = params.topic ? topic?.partitions[Number(params.partition)] : cluster.metadata;
  if (!partition) return html`<${Empty}>This partition does not exist.<//>`;
  return html`
    <${RaftGroup} key=${topic?.id} ...${{ topic, partition, queues }} offset=${params.offset} />`;
}
