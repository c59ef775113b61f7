// Consumer groups, queues and dead letters.

import { html } from './preact.js';
import { useApi } from './api.js';
import { Chart } from './chart.js';
import { count, duration, plural, sum } from './format.js';
import { isLagComplete } from './history.js';
import { Records } from './records.js';
import {
  Badge, Card, column, Empty, Facts, Feed, link, nameLink, numberColumn, partitionLink,
  recordLink, Table, Warnings,
} from './widgets.js';

const lines = texts => texts.map(text => html`<p>${text}</p>`);

function groupState(state) {
  const level = { STABLE: 'good', REBALANCING: 'warn' }[state];
  return html`<${Badge} level=${level}>${state.toLowerCase()}<//>`;
}

const LagChart = ({ backlog, names }) => html`
  <${Chart} title="Consumer lag" unit="unprocessed records" series=${backlog} names=${names} />`;

export function Groups({ cluster, groups }) {
  const columns = [
    column('Group', group => nameLink('group', group.name)),
    column('State', group => groupState(group.state)),
    numberColumn('Members', group => (group.state === 'UNKNOWN' ? undefined : group.members)),
    numberColumn('Partitions', group => group.partitions),
    numberColumn('Lag', group => group.lagRecords),
    numberColumn('Oldest unprocessed', group => group.lagTime || undefined, duration),
    numberColumn('Retention left', group => group.retentionLeft, duration),
  ];
  return html`
    <${Card} title="Consumer groups">
      <${Feed} feed=${groups}>${listing => html`
        ${!isLagComplete(cluster, listing) && html`
          <p class="notice warn">Incomplete: some partitions have no reachable leader.</p>`}
        <${Table} columns=${columns} rows=${listing.groups} empty="No consumer groups found." />`}
      <//>
    <//>`;
}

/** Explains why the records of a queue, or of one of its partitions, are not finished. */
function waitReason({ ready, inFlight, delayed, blocked, dead }) {
  if (dead) return 'failed records block their keys or await dead-lettering';
  if (ready) return inFlight ? 'waiting for busy consumers' : 'no consumer holds a lease';
  if (blocked) return 'waiting for earlier records with the same key';
  if (delayed) return 'waiting for a delivery time or a retry';
  return inFlight ? 'being processed' : 'up to date';
}

function queueReason({ counts, partitions, errors }) {
  return errors[0] ?? partitions.find(each => each.problem)?.problem ?? waitReason(counts);
}

const QUEUE_COLUMNS = [
  numberColumn('Ready', row => row.counts?.ready),
  numberColumn('In flight', row => row.counts?.inFlight),
  numberColumn('Delayed', row => row.counts?.delayed),
  numberColumn('Blocked', row => row.counts?.blocked),
  numberColumn('Dead', row => row.counts?.dead),
  numberColumn('Oldest', row => row.counts?.oldestAge || undefined, duration),
];

export function Queues({ queues }) {
  const columns = [
    column('Queue', queue => nameLink('queue', queue.name)),
    column('Topic', queue => nameLink('topic', queue.spec.topic)),
    ...QUEUE_COLUMNS,
    column('Why', queueReason, 'wrap'),
  ];
  return html`
    <${Card} title="Queues">
      <${Feed} feed=${queues}>
        ${rows => html`<${Table} columns=${columns} rows=${rows} empty="No queues found." />`}
      <//>
    <//>`;
}

export const ConsumersPage = ({ cluster, groups, queues, backlog }) => html`
  <${LagChart} backlog=${backlog} />
  <${Groups} cluster=${cluster} groups=${groups} />
  <${Queues} queues=${queues} />`;

export function GroupPage({ params: { name }, backlog }) {
  const offsetLink = ({ topic, partition, committed: offset = '' }) =>
    html`<a href=${link('partition', { topic, partition, offset })}>${count(offset)}</a>`;
  const partitionColumns = [
    column('Partition', row => partitionLink(row.topic, row.partition), 'narrow'),
    column('Committed offset', offsetLink, 'number'),
    numberColumn('Lag', row => row.lagRecords),
    numberColumn('Oldest unprocessed', row => row.lagMillis || undefined, duration),
    column('Why', row => lines(row.reasons), 'content'),
  ];
  const memberColumns = [
    column('Member', member => member.member, 'wrap'),
    column('Client', member => member.client, 'wrap'),
    column('Host', member => member.host),
    numberColumn('Partitions', member => member.assigned.length),
    column('Notes', member => lines(member.reasons), 'wrap'),
  ];
  // Stuck partitions come first. Lag below ten seconds is ignored, so that rows keep their order.
  const isStuck = row => row.committed === undefined || row.lagMillis > 10_000;
  return html`
    <${Feed} feed=${useApi('group', { name }, 2000)}>${group => html`
      <h1>Group ${name} ${groupState(group.state)}
        ${group.protocol === 'kafka' && html`<${Badge}>Kafka<//>`}</h1>
      <${Warnings} messages=${group.errors} />
      <${LagChart} backlog=${backlog} names=${[name]} />
      <${Card} title="Partitions">
        <${Table} columns=${partitionColumns} empty="The group has no committed offsets."
          rows=${group.partitions.toSorted((a, b) => isStuck(b) - isStuck(a))} />
      <//>
      <${Card} title="Members">
        <${Table} columns=${memberColumns} rows=${group.members} empty="No members." />
      <//>`}
    <//>`;
}

function Queue({ queue: { name, spec, counts, partitions, dead, errors }, backlog }) {
  const { topic } = spec;
  const settings = {
    'Topic': nameLink('topic', topic),
    'Lease': duration(spec.lease),
    'Max attempts': count(spec.maxAttempts),
    'Order': spec.ordered ? 'per key' : 'none',
  };
  const totals = {
    'Acked': count(counts?.acked),
    'Redelivered': count(counts?.redelivered),
    'Dead-lettered': html`<a href=${link('dead-letters')}>${count(counts?.deadLettered)}</a>`,
    'Expired': count(counts?.expired),
    'Filtered': count(counts?.filtered),
    'Duplicates': count(counts?.duplicates),
    'Purged': count(counts?.purged),
    'Lost': count(counts?.lost),
  };
  const partitionColumns = [
    column('Partition', row => partitionLink(topic, row.partition), 'narrow'),
    ...QUEUE_COLUMNS,
    column('Why', row => row.problem || waitReason(row.counts), 'content'),
  ];
  const deadColumns = [
    column('Record', row => recordLink(topic, row.partition, row.offset), 'narrow'),
    column('Key', row => row.key, 'wrap'),
    numberColumn('Attempts', row => row.attempts),
    column('Reason', row => row.reason, 'content'),
  ];
  return html`
    <div class="heading"><h1>Queue ${name}</h1><${Facts} facts=${settings} /></div>
    ${errors.length > 0 && html`
      <p class="notice warn">${plural(errors.length, 'partition')} missing. ${errors[0]}</p>`}
    <div class="columns">
      <${Card} title="Totals" aside="since the queue was created"><${Facts} facts=${totals} /><//>
      <${LagChart} backlog=${backlog} names=${[name]} />
    </div>
    <${Card} title="Partitions"><${Table} columns=${partitionColumns} rows=${partitions} /><//>
    ${dead.length > 0 && html`
      <${Card} title="Failed records" aside=${html`<code>millrace queue retry|skip</code>`}>
        <${Table} columns=${deadColumns} rows=${dead} />
      <//>`}`;
}

export const QueuePage = ({ params, queues, backlog }) => html`
  <${Feed} feed=${queues}>${all => {
    const queue = all.find(each => each.name === params.name);
    if (!queue) return html`<${Empty}>This queue does not exist.<//>`;
    return html`<${Queue} queue=${queue} backlog=${backlog} />`;
  }}<//>`;

export function DeadLettersPage({ params, cluster }) {
  const columns = [
    column('Topic', ({ topic, partition }) =>
      html`<a href=${link('dead-letters', { topic, partition })}>${topic}</a>`),
    numberColumn('Partition', row => row.partition),
    numberColumn('Open', row => row.open),
    numberColumn('Stored', row => row.stored),
  ];
  return html`
    <${Feed} feed=${useApi('dead-letters', {}, 2000)}>${rows => {
      const selected = rows.find(row => (params.topic
        ? row.topic === params.topic && row.partition === Number(params.partition)
        : row.open > 0));
      const topic = cluster.topics.find(each => each.name === selected?.topic);
      return html`
        <${Card} title="Dead letters"
          aside="${count(sum(rows, row => row.open))} open: neither redriven nor purged">
          <${Table} columns=${columns} rows=${rows} limit=${8} empty="No dead letters." />
        <//>
        ${topic && html`
          <div class="heading">
            <h1>${topic.name}</h1><code>millrace dlq redrive ${topic.name}</code>
          </div>
          <${Records} key=${topic.id} topic=${topic} partition=${selected.partition}
            offset=${selected.open ? selected.firstOpen : ''} />`}`;
    }}<//>`;
}
