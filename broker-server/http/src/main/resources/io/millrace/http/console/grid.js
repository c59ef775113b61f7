// The grid of replicas: a row for each broker and a column for each partition.

import { html } from './preact.js';
import { compact, constant, count, plural } from './format.js';
import { Card, Empty, Legend, link, nameLink } from './widgets.js';

/** Topics with more partitions get small cells without text. */
const MAX_LABELED = 16;
const PARTITIONS_PER_BAND = 100;

const STATES = {
  leader: 'leader',
  follower: 'in sync',
  behind: 'out of sync',
  leaderless: 'no leader',
  offline: 'offline',
};

/** Returns a key of `STATES`, which is also a CSS class. */
export function stateOf(partition, replica) {
  if (!replica.log) return 'offline';
  if (replica.broker === partition.leader) return 'leader';
  if (!partition.leader) return 'leaderless';
  return replica.healthy ? 'follower' : 'behind';
}

function Cell({ partition, broker, dense }) {
  const replica = partition.replicas.find(each => each.broker === broker.id);
  if (!replica) return html`<span class="cell" />`;
  const state = stateOf(partition, replica);
  const text = {
    leader: 'leader',
    leaderless: replica.log && constant(replica.log.role),
    offline: '×',
  }[state] ?? `lag ${compact(replica.lag)}`;
  return html`<span class="cell ${state}">${!dense && text}</span>`;
}

function Column({ topic, partition, brokers, dense }) {
  const number = partition.partition;
  const tooltip = [
    `${topic.name}-${number}, term ${partition.term}`,
    ...partition.replicas.filter(replica => replica.log).map(({ broker, log, lag }) =>
      `broker ${broker}: ${constant(log.role)}, lag ${count(lag)}`),
    ...partition.problems,
  ];
  return html`
    <a class="column" title=${tooltip.join('\n')}
      href=${link('partition', { topic: topic.name, partition: number })}>
      <small>${(!dense || number % 10 === 0) && number}</small>
      ${brokers.map(broker => html`<${Cell} ...${{ partition, broker, dense }} />`)}
    </a>`;
}

function TopicGrid({ topic, brokers }) {
  const dense = topic.partitions.length > MAX_LABELED;
  const bands = [];
  for (let first = 0; first < topic.partitions.length; first += PARTITIONS_PER_BAND) {
    bands.push(topic.partitions.slice(first, first + PARTITIONS_PER_BAND));
  }
  return html`
    <div class=${dense ? 'dense' : ''}>
      <h3>
        ${nameLink('topic', topic.name)}
        <small> ${plural(topic.partitions.length, 'partition')}</small>
      </h3>
      ${bands.map(band => html`
        <div class="band">
          <div class="column labels">
            <small />${brokers.map(broker => html`<small>broker ${broker.id}</small>`)}
          </div>
          ${band.map(partition => html`<${Column} ...${{ topic, partition, brokers, dense }} />`)}
        </div>`)}
    </div>`;
}

export function ReplicaGrid({ topics, brokers }) {
  const legend = html`<${Legend} items=${STATES} />`;
  return html`
    <${Card} title="Replicas" aside=${legend}>
      <div class="grids">
        ${topics.map(topic => html`<${TopicGrid} topic=${topic} brokers=${brokers} />`)}
      </div>
      ${!topics.length && brokers.some(broker => broker.status) && html`
        <${Empty}>No topics yet. Create one with <code>millrace topic create orders</code><//>`}
    <//>`;
}
