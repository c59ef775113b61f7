import { html, useState } from './preact.js';
import { SendRecord } from './actions.js';
import { Chart } from './chart.js';
import { Clients } from './clients.js';
import { bytes, constant, count, duration, sum } from './format.js';
import { ReplicaGrid } from './grid.js';
import { Records } from './records.js';
import {
  Badge, Card, column, Empty, Facts, nameLink, numberColumn, partitionLink, Table,
} from './widgets.js';

const leaderLog = ({ replicas, leader }) => replicas.find(each => each.broker === leader)?.log;
const sizeOf = topic => sum(topic.partitions, partition => leaderLog(partition)?.bytes);

function retention({ retentionMillis: millis, retentionBytes: size }) {
  const limits = [millis && duration(millis), size && bytes(size)];
  return limits.filter(Boolean).join(' or ') || 'unlimited';
}

function health({ partitions }) {
  const leaderless = partitions.filter(partition => !partition.leader).length;
  const degraded = partitions.filter(partition => partition.problems.length).length;
  if (leaderless) return html`<${Badge} level="bad">${leaderless} without a leader<//>`;
  if (degraded) return html`<${Badge} level="warn">${degraded} degraded<//>`;
  return html`<${Badge} level="good">healthy<//>`;
}

export function TopicsPage({ cluster, throughput }) {
  const columns = [
    column('Topic', topic => nameLink('topic', topic.name)),
    column('Health', health),
    numberColumn('Partitions', topic => topic.partitions.length),
    numberColumn('Replicas', topic => topic.settings.replicas),
    numberColumn('Records written', topic => sum(topic.partitions, each => each.highWatermark)),
    numberColumn('Records/s', topic => throughput.at(-1).values.get(topic.name)),
    numberColumn('Size', sizeOf, bytes),
    numberColumn('Retention', topic => topic.settings, retention),
  ];
  const [filter, setFilter] = useState('');
  const rows = cluster.topics.filter(({ name }) => name.toLowerCase().includes(filter));
  const input = html`
    <input name="filter" type="search" placeholder="Filter by name" aria-label="Filter by name"
      onInput=${event => setFilter(event.target.value.trim().toLowerCase())} />`;
  return html`
    <${Card} title="Topics" aside=${input}>
      <${Table} columns=${columns} rows=${rows} limit=${100}
        empty=${filter ? 'No topic matches.' : 'No topics yet.'} />
    <//>`;
}

export function TopicPage({ params: { name }, cluster, throughput }) {
  const topic = cluster.topics.find(each => each.name === name);
  if (!topic) return html`<${Empty}>This topic does not exist.<//>`;
  const { settings, partitions } = topic;
  const facts = {
    'Replicas': count(settings.replicas),
    'Fsync': constant(settings.fsync),
    'Cleanup': constant(settings.cleanupPolicy),
    'Retention': retention(settings),
    'Segment': bytes(settings.segmentBytes),
    'Max record': bytes(settings.maxRecordBytes),
  };
  const columns = [
    column('Partition', each => partitionLink(name, each.partition)),
    numberColumn('Leader', each => each.leader),
    numberColumn('Term', each => each.term),
    numberColumn('Log start offset', each => leaderLog(each)?.start),
    numberColumn('High watermark', each => each.highWatermark),
    numberColumn('Size', each => leaderLog(each)?.bytes, bytes),
    column('Health', each => each.problems.join('; ') || 'ok'),
  ];
  return html`
    <div class="heading"><h1>${name} ${health(topic)}</h1><${SendRecord} topic=${name} /></div>
    <div class="columns">
      <${Card} title="Settings">
        <${Facts} facts=${facts} /><p class="muted">${topic.durability}</p>
      <//>
      <${Chart} title="Throughput" unit="committed records per second" series=${throughput}
        names=${[name]} />
    </div>
    <${ReplicaGrid} topics=${[topic]} brokers=${cluster.brokers} />
    <${Clients} topic=${name} />
    <${Records} topic=${topic} />
    <${Card} title="Partitions"><${Table} columns=${columns} rows=${partitions} /><//>`;
}
