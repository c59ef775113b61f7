// Consumer groups and queues.

import { html } from './preact.js';
import { ResetGroup } from './actions.js';
import { useApi } from './api.js';
import { Chart } from './chart.js';
import { compact, count, duration, plural, sum, time } from './format.js';
import { isLagComplete, rate, useSeries } from './history.js';
import { Rows } from './records.js';
import {
  Badge, Card, column, Empty, Facts, Feed, link, nameLink, numberColumn, Outage, partitionLink,
  recordLink, Table, Warnings,
} from './widgets.js';

/** Less lag than this is normal, because consumers commit only every few seconds. */
const NORMAL_LAG_MILLIS = 10_000;

const lines = texts => texts.map(text => html`<p>${text}</p>`);

function groupState(state) {
  const level = { STABLE: 'good', REBALANCING: 'warn' }[state];
  return html`<${Badge} level=${level}>${state.toLowerCase()}<//>`;
}

const LagChart = ({ backlog, names }) => html`
  <${Chart} title="Consumer lag" unit="unprocessed records" series=${backlog} names=${names} />`;

/** Links to the open dead letters of a group or queue. Without a visible topic for them, a dash. */
function openDeadLetters(name, cluster, { data, error }) {
  const topics = new Set(cluster.topics.map(topic => topic.name));
  const own = [...topics].map(topic => `${topic}.${name}.dlq`).filter(topic => topics.has(topic));
  if (!data || error || !own.length) return count(undefined);
  const rows = data.filter(row => row.open > 0 && own.includes(row.topic));
  if (!rows.length) return count(0);
  const target = link('dead-letters', { topic: rows[0].topic });
  return html`<a class="badge warn" href=${target}>${count(sum(rows, row => row.open))}</a>`;
}

const deadLetterColumn = (cluster, feed) =>
  column('Open dead letters', row => openDeadLetters(row.name, cluster, feed), 'number');

export function Groups({ cluster, groups, deadLetters }) {
  const complete = groups.data && isLagComplete(cluster, groups.data);
  const total = number => (complete || number ? number : undefined);
  const members = group => (group.state === 'UNKNOWN' ? undefined : group.members);
  const why = group =>
    (complete ? groups.data.trends[groups.data.groups.indexOf(group)] : 'unknown');
  const columns = [
    column('Group', group => nameLink('group', group.name)),
    numberColumn('Lag', group => total(group.lagRecords)),
    column('Why', why, 'wrap'),
    column('State', group => groupState(group.state)),
    numberColumn('Members', members),
    numberColumn('Partitions', group => total(group.partitions)),
    numberColumn('Oldest unprocessed', group => group.lagTime || undefined, duration),
    numberColumn('Retention left', group => group.retentionLeft, duration),
    deadLetterColumn(cluster, deadLetters),
  ];
  return html`
    <${Card} title="Consumer groups">
      <${Feed} feed=${groups}>${listing => html`
        ${!complete && html`
          <p class="notice warn">Incomplete: groups may be missing, and numbers too low.</p>`}
        <${Table} columns=${columns} rows=${listing.groups}
          empty=${complete ? 'No consumer groups found.' : 'The groups are unknown.'} />`}
      <//>
    <//>`;
}

/** Explains why the records of a queue, or of one of its partitions, are not finished. */
function waitReason({ ready, inFlight, delayed, blocked, dead, unindexed }) {
  if (dead) return 'failed records block their keys or await dead-lettering';
  if (unindexed && !ready) return 'the leader is reading the backlog';
  if (ready) return inFlight ? 'waiting for busy consumers' : 'no consumer holds a lease';
  if (blocked) return 'waiting for earlier records with the same key';
  if (delayed) return 'waiting for a delivery time or a retry';
  return inFlight ? 'being processed' : 'up to date';
}

function queueReason({ spec, counts, partitions, errors }, cluster) {
  const topic = cluster.topics.find(each => each.name === spec.topic);
  const lost = errors.length > 0 && topic?.partitions.find(each => !each.leader);
  if (lost) return `${spec.topic}-${lost.partition} has no leader`;
  return errors[0] ?? partitions.find(each => each.problem)?.problem ?? waitReason(counts);
}

const QUEUE_COLUMNS = [
  numberColumn('Ready', row => row.counts?.ready),
  numberColumn('In flight', row => row.counts?.inFlight),
  numberColumn('Delayed', row => row.counts?.delayed),
  numberColumn('Blocked', row => row.counts?.blocked),
  numberColumn('Failed, still queued', row => row.counts?.dead),
  numberColumn('Not indexed yet', row => row.counts?.unindexed),
  numberColumn('Oldest', row => row.counts?.oldestAge || undefined, duration),
];

export function Queues({ cluster, queues, deadLetters }) {
  const columns = [
    column('Queue', queue => nameLink('queue', queue.name)),
    numberColumn('Unfinished', queue => queue.unfinished),
    column('Why', queue => queueReason(queue, cluster), 'wrap'),
    column('Topic', queue => nameLink('topic', queue.spec.topic)),
    ...QUEUE_COLUMNS,
    deadLetterColumn(cluster, deadLetters),
  ];
  return html`
    <${Card} title="Queues">
      <${Feed} feed=${queues}>
        ${rows => html`<${Table} columns=${columns} rows=${rows} empty="No queues found." />`}
      <//>
    <//>`;
}

export const ConsumersPage = ({ cluster, groups, queues, deadLetters, backlog }) => html`
  <${Outage} cluster=${cluster} />
  <${LagChart} backlog=${backlog} />
  <${Groups} ...${{ cluster, groups, deadLetters }} />
  <${Queues} ...${{ cluster, queues, deadLetters }} />`;

/** Finds leaderless partitions in a group's topics. They may be missing from its own list. */
function leaderless({ partitions, members }, cluster) {
  const assigned = members.flatMap(member => member.assigned).map(each => each.split('/')[0]);
  const topics = new Set([...partitions.map(row => row.topic), ...assigned]);
  return cluster.topics.filter(topic => topics.has(topic.name)).flatMap(topic => topic.partitions
    .filter(each => !each.leader)
    .map(each => ({ topic: topic.name, ...each })));
}

export function GroupPage({ params: { name }, cluster, backlog }) {
  const feed = useApi('group', { name }, 2000);
  function summary(group) {
    const [first, ...others] = leaderless(group, cluster);
    if (!first) return group.trend && html`<p class="summary">${group.trend}.</p>`;
    return html`
      <p class="notice bad">
        The group cannot read ${partitionLink(first.topic, first.partition)}, which has no
        ${' '}leader. ${first.whyNoLeader}
        ${others.length > 0 && ` The same goes for ${plural(others.length, 'other partition')}.`}
      </p>`;
  }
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
  // Stuck partitions come first. Normal lag is ignored, so that rows keep their order.
  const isStuck = row => row.committed === undefined || row.lagMillis > NORMAL_LAG_MILLIS;
  return html`
    ${!feed.data && html`<h1>Group ${name}</h1>`}
    <${Feed} feed=${feed} cluster=${cluster}>${group => html`
      <div class="heading">
        <h1>Group ${name} ${groupState(group.state)}
          ${group.protocol === 'kafka' && html`<${Badge}>Kafka<//>`}</h1>
        <${ResetGroup} group=${name}
          topics=${[...new Set(group.partitions.map(row => row.topic))]} />
      </div>
      ${summary(group)}
      <${Warnings} messages=${group.errors} />
      <${LagChart} backlog=${backlog} names=${[name]} />
      <${Card} title="Partitions">
        <${Table} columns=${partitionColumns}
          empty=${group.errors.length && cluster.outage
            ? 'The offsets are unknown.'
            : 'The group has no committed offsets.'}
          rows=${group.partitions.toSorted((a, b) => isStuck(b) - isStuck(a))} />
      <//>
      <${Card} title="Members">
        <${Table} columns=${memberColumns} rows=${group.members} empty="No members." />
      <//>`}
    <//>`;
}

function WaitingJobs({ queue: { name, spec, counts, unfinished }, known }) {
  const feed = useApi('waiting', { name }, 2000);
  const none = known && !feed.error && unfinished === counts.inFlight + counts.dead;
  const until = job => job.untilMillis && ` until ${time(job.untilMillis)}`;
  const columns = [
    column('State', job => html`${job.state.toLowerCase()}${until(job)}`, 'narrow'),
    column('Attempts', job => job.attempts, 'narrow number'),
  ];
  return html`
    <${Card} title="Waiting jobs" aside="the oldest ten">
      <${Feed} feed=${feed}>${jobs => html`
        <${Rows} records=${jobs.map(job => ({ ...job, ...job.record }))} extraColumns=${columns}
          topic=${spec.topic}
          empty=${none ? 'No job is waiting.' : 'The waiting jobs are unknown.'} />`}
      <//>
    <//>`;
}

/** A record that has entered the queue is either unfinished or in one of the totals. */
function Rates({ queue }) {
  const { acked, redelivered, deadLettered, expired, purged, lost } = queue.counts ?? {};
  const totals = Object.entries({
    'Incoming': queue.unfinished + acked + deadLettered + expired + purged + lost,
    'Acked': acked,
    'Redelivered': redelivered,
    'Dead-lettered': deadLettered,
  });
  const series = useSeries(queue, () => totals);
  const facts = totals.map(([name]) => [name, `${compact(Math.max(0, rate(series, name)))}/s`]);
  return html`
    <${Card} title="Rates" aside="over the last 30 seconds">
      <${Facts} facts=${Object.fromEntries(facts)} />
    <//>`;
}

const WORKER_COLUMNS = [
  column('Client', ([name]) => name, 'wrap'),
  numberColumn('Leased jobs', ([, leased]) => leased),
];

function Queue({ queue, stale, cluster, backlog }) {
  const { name, spec, counts, partitions, dead, consumers, errors } = queue;
  const { topic } = spec;
  const known = counts && !stale;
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
      <${Outage} cluster=${cluster} />
      <p class="notice warn">
        Incomplete: ${queueReason(queue, cluster)}
        ${errors.length > 1 && ` (and ${errors.length - 1} more)`}
      </p>`}
    <div class="columns">
      <${Card} title="Totals" aside="since the queue was created"><${Facts} facts=${totals} /><//>
      <${LagChart} backlog=${backlog} names=${[name]} />
    </div>
    <div class="columns">
      <${Rates} queue=${queue} />
      <${Card} title="Workers">
        <${Table} columns=${WORKER_COLUMNS} rows=${Object.entries(consumers)}
          empty=${known ? 'No workers.' : 'The workers are unknown.'} />
      <//>
    </div>
    <${WaitingJobs} ...${{ queue, known }} />
    <${Card} title="Partitions">
      <${Table} columns=${partitionColumns} rows=${partitions} empty="The counts are unknown." />
    <//>
    ${dead.length > 0 && html`
      <${Card} title="Failed records" aside=${html`<code>millrace queue retry|skip</code>`}>
        <${Table} columns=${deadColumns} rows=${dead} />
      <//>`}`;
}

export const QueuePage = ({ params, cluster, queues, backlog }) => html`
  ${!queues.data && html`<h1>Queue ${params.name}</h1>`}
  <${Feed} feed=${queues} cluster=${cluster}>${all => {
    const queue = all.find(each => each.name === params.name);
    if (!queue) return html`<${Empty}>This queue does not exist.<//>`;
    return html`<${Queue} ...${{ queue, cluster, backlog }} stale=${queues.error} />`;
  }}<//>`;
