import { html } from './preact.js';
import { Chart } from './chart.js';
import { Groups, Queues } from './consumers.js';
import { bytes, count, duration } from './format.js';
import { ReplicaGrid } from './grid.js';
import { Badge, Card, Events, Facts, link, Outage, Warnings } from './widgets.js';

function Broker({ broker, cluster }) {
  const { id, address, kafkaAddress, version, rack, problem, status } = broker;
  const partitions = [cluster.metadata, ...cluster.topics.flatMap(topic => topic.partitions)];
  const facts = status && {
    'Leads': count(partitions.filter(each => each.leader === id).length),
    'Replicas': count(partitions.filter(each => each.replicas.some(r => r.broker === id)).length),
    'Free disk': bytes(status.freeBytes),
    'Uptime': duration(status.uptimeMillis),
  };
  const [level, state] =
    !status ? ['bad', 'unreachable'] : problem ? ['warn', 'unhealthy'] : ['good', 'up'];
  const badges = html`
    ${cluster.metadata.leader === id && html`
      <a class="badge follower" href=${link('partition')}>metadata leader</a>`}
    <${Badge} level=${level}>${state}<//>`;
  return html`
    <${Card} title=${html`Broker ${id} <small>${address}</small>`} aside=${badges}>
      <small>version ${version}${rack && ` · rack ${rack}`}</small>
      ${kafkaAddress && html`<small>Kafka clients ${kafkaAddress}</small>`}
      ${status && html`<${Facts} facts=${facts} />`}
      ${problem && html`<p class="notice ${level}">${problem}</p>`}
    <//>`;
}

export const OverviewPage = ({ cluster, groups, queues, deadLetters, throughput, backlog }) => html`
  <${Outage} cluster=${cluster} />
  <${Warnings} messages=${cluster.warnings} />
  <div class="columns">
    ${cluster.brokers.map(broker => html`<${Broker} broker=${broker} cluster=${cluster} />`)}
  </div>
  <div class="columns">
    <${Chart} title="Throughput" unit="committed records per second" series=${throughput} />
    <${Chart} title="Consumer lag" unit="unprocessed records" series=${backlog} />
  </div>
  <${ReplicaGrid} topics=${cluster.topics} brokers=${cluster.brokers} />
  <${Groups} ...${{ cluster, groups, deadLetters }} />
  ${(queues.error || queues.data?.length > 0) && html`
    <${Queues} ...${{ cluster, queues, deadLetters }} />`}
  <${Events} limit=${6} />`;

export const EventsPage = () => html`<${Events} limit=${100} />`;
