// Components that several pages use.

import { html, useState } from './preact.js';
import { useApi } from './api.js';
import { count, time } from './format.js';

export const link = (page, params) => `#${page}${params ? `?${new URLSearchParams(params)}` : ''}`;

export const nameLink = (page, name) => html`<a href=${link(page, { name })}>${name}</a>`;

export const partitionLink = (topic, partition) =>
  html`<a href=${link('partition', { topic, partition })}>${topic}-${partition}</a>`;

export const recordLink = (topic, partition, offset) => html`
  <a href=${link('partition', { topic, partition, offset })}>
    ${topic}-${partition} at ${offset}
  </a>`;

export const Badge = ({ level = '', children }) =>
  html`<span class="badge ${level}">${children}</span>`;

export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;

export const Warnings = ({ messages }) =>
  messages.length > 0 && html`<p class="notice warn">${messages.join(' · ')}</p>`;

export const Card = ({ title, aside, children }) => html`
  <section class="card">
    <div class="heading"><h2>${title}</h2><div class="muted">${aside}</div></div>
    ${children}
  </section>`;

/** Shows the entries of an object as labeled values. */
export const Facts = ({ facts }) => html`
  <dl>
    ${Object.entries(facts).map(([label, value]) => html`
      <div><dt>${label}</dt><dd>${value}</dd></div>`)}
  </dl>`;

/** Explains colors. `items` maps CSS classes to labels. */
export const Legend = ({ items }) => Object.entries(items).map(([style, label]) =>
  html`<span class="legend"><i class=${style} />${label}</span>`);

/** Says what the cluster cannot do for lack of leaders, if anything, and what would help. */
export const Outage = ({ cluster: { outage, metadata }, error, children }) => outage && html`
  <p class="notice bad" title=${error}>
    ${outage}
    ${!metadata.leader && html`
      ${' '}The <a href=${link('partition')}>metadata group</a> has no leader.
      ${' '}${metadata.whyNoLeader}`}
    ${children}
  </p>`;

/**
 * Renders a feed's data with the child function. Data that failed to refresh is marked. With a
 * `cluster`, its outage explains why the data is unavailable, and the error becomes a tooltip.
 */
export function Feed({ feed: { data, error, status, time: millis }, cluster, children: draw }) {
  if (status === 403) return html`<${Empty}>${error}<//>`;
  if (!data && !error) return html`<${Empty}>Loading…<//>`;
  const age = data && ` Showing the state at ${time(millis)}.`;
  return html`
    ${status === 503 && cluster?.outage
      ? html`<${Outage} ...${{ cluster, error }}>${age}<//>`
      : error && html`<p class="notice bad">${error}${age && `.${age}`}</p>`}
    ${data && html`<div class="stack ${error ? 'stale' : ''}">${draw(data)}</div>`}`;
}

/** Declares a table column. `cell` receives a row. */
export const column = (label, cell, style = '') => ({ label, cell, style });

export const numberColumn = (label, value, format = count) =>
  column(label, row => format(value(row)), 'number');

export function Table({ columns, rows, empty, limit = 25 }) {
  const [expanded, setExpanded] = useState(false);
  if (!rows.length) return html`<${Empty}>${empty}<//>`;
  const shown = expanded ? rows : rows.slice(0, limit);
  return html`
    <table>
      <thead>
        <tr>${columns.map(({ label, style }) => html`<th class=${style}>${label}</th>`)}</tr>
      </thead>
      <tbody>
        ${shown.map(row => html`
          <tr>
            ${columns.map(({ label, cell, style }) =>
              html`<td class=${style} data-label=${label}>${cell(row)}</td>`)}
          </tr>`)}
      </tbody>
    </table>
    ${shown.length < rows.length && html`
      <button onClick=${() => setExpanded(true)}>Show all ${count(rows.length)}</button>`}`;
}

export function Events({ limit, filter = () => true }) {
  const columns = [
    column('Time', event => time(event.timeMillis), 'narrow muted'),
    column('Kind', event => html`<${Badge}>${event.kind.toLowerCase()}<//>`, 'narrow'),
    column('Event', event => event.message, 'wrap'),
  ];
  return html`
    <${Card} title="Recent events">
      <${Feed} feed=${useApi('events')}>${events => html`
        <${Table} columns=${columns} rows=${events.filter(filter)} limit=${limit}
          empty="This broker has no recent events to show." />`}
      <//>
    <//>`;
}
