// The dead letters of all groups and queues.

import { html, useRef } from './preact.js';
import { RedriveLetters } from './actions.js';
import { count, sum } from './format.js';
import { Records } from './records.js';
import { Badge, Card, column, Feed, link, numberColumn, Table } from './widgets.js';

/** Shows a topic from its first open dead letters on. `rows` has its non-empty partitions. */
function DeadLetterTopic({ topic, topics, rows }) {
  const open = sum(rows, row => row.open);
  const firstOpen =
    topic.partitions.map((each, i) => rows.find(row => row.partition === i)?.firstOpen);
  function state({ partition, offset }) {
    const row = rows.find(each => each.partition === partition);
    const closed = row && (offset < row.firstOpen
      || row.closed.some(({ first, end }) => first <= offset && offset < end));
    return html`<${Badge} level=${closed ? '' : 'warn'}>${closed ? 'closed' : 'open'}<//>`;
  }
  return html`
    <div class="heading">
      <h1>${topic.name}</h1><${RedriveLetters} topic=${topic.name} ...${{ open, topics }} />
    </div>
    <${Records} topic=${topic} offset=${open ? firstOpen.join('.') : ''}
      extraColumns=${[column('State', state, 'narrow')]} />`;
}

export function DeadLettersPage({ params, cluster, deadLetters }) {
  const rowsOf = name => deadLetters.data.filter(row => row.topic === name);
  const columns = [
    column('Topic', topic => html`<a href=${link('dead-letters', { topic })}>${topic}</a>`),
    numberColumn('Open', name => sum(rowsOf(name), row => row.open)),
    numberColumn('Stored', name => sum(rowsOf(name), row => row.stored)),
  ];
  // The choice is made once, so that a redrive's dialog cannot move on to another topic.
  const selected = useRef(params.topic ?? params['find.topic']);
  selected.current ??= deadLetters.data?.find(row => row.open > 0)?.topic;
  const topic = cluster.topics.find(each => each.name === selected.current);
  const openFirst = rows =>
    [...new Set([...rows.filter(row => row.open > 0), ...rows].map(row => row.topic))];
  return html`
    <${Feed} feed=${deadLetters}>${rows => html`
      <${Card} title="Dead letters"
        aside="${count(sum(rows, row => row.open))} open: neither redriven nor purged">
        <${Table} columns=${columns} rows=${openFirst(rows)} limit=${8} empty="No dead letters." />
      <//>
      ${topic && html`
        <${DeadLetterTopic} key=${topic.id} topic=${topic} topics=${cluster.topics}
          rows=${rowsOf(topic.name)} />`}`}
    <//>`;
}
