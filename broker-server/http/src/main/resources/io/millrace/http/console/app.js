// The entry point: the page frame and the routing.
//
// Pages are Preact components written as `html` templates. An interpolated value always becomes a
// text node or an attribute value, so record contents and names cannot inject markup.

import { html, render, useEffect, useState } from './preact.js';
import { useApi } from './api.js';
import { Clients } from './clients.js';
import { ConsumersPage, GroupPage, QueuePage } from './consumers.js';
import { plural, sum, time } from './format.js';
import { useBacklog, useThroughput } from './history.js';
import { DeadLettersPage } from './letters.js';
import { EventsPage, OverviewPage } from './overview.js';
import { PartitionPage } from './partition.js';
import { TopicPage, TopicsPage } from './topics.js';
import { Badge, Empty, link } from './widgets.js';

const TABS = {
  'Overview': { overview: OverviewPage },
  'Topics': { topics: TopicsPage, topic: TopicPage, partition: PartitionPage },
  'Consumers': { consumers: ConsumersPage, group: GroupPage, queue: QueuePage },
  'Dead letters': { 'dead-letters': DeadLettersPage },
  'Clients': { clients: Clients },
  'Events': { events: EventsPage },
};
const PAGES = new Map(Object.values(TABS).flatMap(Object.entries));

/** Follows the URL fragment, such as `#partition?topic=orders&partition=2`. */
function useRoute() {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => addEventListener('hashchange', () => setHash(location.hash)), []);
  useEffect(() => void scrollTo(0, 0), [hash]);
  const [page, query] = hash.slice(1).split('?');
  return { hash, page: page || 'overview', params: Object.fromEntries(new URLSearchParams(query)) };
}

function health({ brokers, metadata, topics }) {
  const partitions = topics.flatMap(topic => topic.partitions);
  const leaderless = partitions.filter(partition => !partition.leader).length;
  const degraded = partitions.filter(partition => partition.problems.length).length;
  const unhealthy = brokers.filter(broker => broker.problem).length;
  if (leaderless) return ['bad', `${plural(leaderless, 'partition')} without a leader`];
  if (!metadata.leader) return ['bad', 'No metadata leader'];
  if (unhealthy) return ['warn', `${plural(unhealthy, 'broker')} unhealthy`];
  if (degraded) return ['warn', `${plural(degraded, 'partition')} degraded`];
  return metadata.problems.length ? ['warn', 'Metadata degraded'] : ['good', 'Healthy'];
}

/** Dead letters count as processed, so no lag and no broker's health reveals them. */
function DeadLetterBadge({ feed: { data, error } }) {
  if (error) return html`<span class="badge" title=${error}>Dead letters unknown</span>`;
  const open = sum(data ?? [], row => row.open);
  return open > 0 && html`
    <a class="badge warn" href=${link('dead-letters')}>${plural(open, 'open dead letter')}</a>`;
}

function Header({ page, cluster: { data, error }, deadLetters }) {
  const [level, text] = data && !error ? health(data) : ['', 'Status unknown'];
  return html`
    <header>
      <a class="brand" href="#"><img src="console/icon.svg" alt="" />Millrace</a>
      <nav>
        ${Object.entries(TABS).map(([label, pages]) => html`
          <a href=${link(Object.keys(pages)[0])} aria-current=${page in pages}>${label}</a>`)}
      </nav>
      ${data && html`<span class="muted">served by broker ${data.servedBy}</span>`}
      <span role="status">
        <${Badge} level=${level}>${text}<//><${DeadLetterBadge} feed=${deadLetters} />
      </span>
    </header>`;
}

function App() {
  const { hash, page, params } = useRoute();
  // These are polled on every page, so that the charts have no gaps after navigating.
  const cluster = useApi('cluster');
  const groups = useApi('groups');
  const queues = useApi('queues', {}, 2000);
  const deadLetters = useApi('dead-letters', {}, 2000);
  const throughput = useThroughput(cluster);
  const backlog = useBacklog(cluster, groups, queues);

  const Page = PAGES.get(page) ?? (() => html`<${Empty}>This page does not exist.<//>`);
  const feeds = { groups, queues, deadLetters };
  const props = { params, cluster: cluster.data, ...feeds, throughput, backlog };
  return html`
    <${Header} page=${page} cluster=${cluster} deadLetters=${deadLetters} />
    ${cluster.error && html`
      <p class="notice bad" role="alert">
        ${cluster.error}. ${cluster.data && `Showing the state at ${time(cluster.time)}. `}
        ${cluster.status === 401
          ? 'Reload the page to log in.'
          : 'Every broker serves this console, so try another one.'}
      </p>`}
    <main class=${cluster.error ? 'stale' : ''}>
      ${cluster.data ? html`<${Page} key=${hash} ...${props} />` : html`<${Empty}>Connecting…<//>`}
    </main>`;
}

render(html`<${App} />`, document.getElementById('app'));
