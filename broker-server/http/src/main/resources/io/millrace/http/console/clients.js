// Who is connected, and what they write and read.

import { html } from './preact.js';
import { useApi } from './api.js';
import { bytes } from './format.js';
import { Card, column, Feed, nameLink, numberColumn, Table, Warnings } from './widgets.js';

const COLUMNS = [
  column('Client id', client => client.clientId || '–', 'wrap'),
  numberColumn('Written/s', client => client.writtenBytes, bytes),
  numberColumn('Read/s', client => client.readBytes, bytes),
  numberColumn('Records in/s', client => client.writtenRecords),
  numberColumn('Records out/s', client => client.readRecords),
  numberColumn('Requests/s', client => client.requests),
  column('Busiest topics', ({ topics }) => topics.flatMap(name => [nameLink('topic', name), ' '])),
  column('User', client => client.user ?? '–'),
  column('Address', client => client.address),
  column('Software', ({ protocol, software }) => `${software ?? 'unknown'} (${protocol})`),
  numberColumn('Connections', client => client.connections),
];

/** The clients of the cluster, or with `topic` only those that are using it. */
export function Clients({ topic = '' }) {
  const feed = useApi('clients', { topic }, 2000);
  const none = topic ? 'No client is writing or reading this topic.' : 'No clients.';
  return html`
    <${Card} title="Clients" aside="the busiest first, over the last 5 to 10 s">
      <${Feed} feed=${feed}>${({ clients, truncated, errors }) => html`
        <${Warnings} messages=${errors} />
        <${Table} columns=${COLUMNS} rows=${clients} limit=${topic ? 5 : 25}
          empty=${errors.length ? 'None on the brokers that respond.' : none} />
        ${truncated && html`<p class="muted">Less busy clients are left out.</p>`}`}
      <//>
    <//>`;
}
