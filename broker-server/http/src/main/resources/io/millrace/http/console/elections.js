// The story of a Raft group's elections, merged from what each replica says that it did.

import { html, useRef, useState } from './preact.js';
import { useApi } from './api.js';
import { preciseTime } from './format.js';
import { Card, Empty, Feed } from './widgets.js';

const RECENT_TERMS = 3;

/** A pre-vote that is this much older than the term that it asks for did not start that term. */
const PRE_VOTE_MILLIS = 10_000;

const isPreVote = step => step.kind.includes('PRE_VOTE');

/** Returns a feed of histories by broker. A broker that stops keeps its last one. */
export function useHistories(topic, partition) {
  const feed = useApi('history', topic ? { topic: topic.name, partition } : {});
  const seen = useRef(new Map()).current;
  feed.data?.forEach(history => seen.set(history.broker, history));
  return { ...feed, data: feed.data && seen };
}

function Term({ steps }) {
  const winner = steps.find(step => step.kind === 'STARTED_LEADING')?.broker
    ?? steps.find(step => step.kind === 'STARTED_FOLLOWING')?.peer;
  const outcome = winner ? `won by broker ${winner}` : steps.every(isPreVote) && 'not started';
  return html`
    <div class="story">
      <h3>Term ${steps[0].term} <small>${outcome}</small></h3>
      ${steps.map(step => html`
        <p class=${step.kind}><small>${preciseTime(step.timeMillis)}</small>${step.text}</p>`)}
    </div>`;
}

export function Elections({ histories }) {
  const [expanded, setExpanded] = useState(false);
  const steps = [...(histories.data?.values() ?? [])]
    .flatMap(({ broker, steps }) => steps.map(step => ({ broker, ...step })))
    .sort((a, b) => a.term - b.term || a.timeMillis - b.timeMillis || a.order - b.order);
  const start = term => steps.find(step => step.term === term && !isPreVote(step))?.timeMillis;
  const isEarly = step => start(step.term) - step.timeMillis > PRE_VOTE_MILLIS;
  const terms = [...Map.groupBy(steps, step => `${step.term} ${isEarly(step)}`).values()];
  const shown = expanded ? terms : terms.slice(-RECENT_TERMS);
  const aside = html`
    A pre-vote asks “would you vote for me?” before a new term is started.${' '}
    The steps of a broker that is down or has restarted may be missing.${' '}
    ${shown.length < terms.length && html`
      <button onClick=${() => setExpanded(true)}>Earlier terms</button>`}`;
  return html`
    <${Card} title="Elections" aside=${aside}>
      <${Feed} feed=${histories}>${() => html`
        ${!terms.length && html`<${Empty}>No reachable replica remembers an election.<//>`}
        <div class="columns">
          ${shown.map(steps => html`<${Term} steps=${steps} />`)}
        </div>`}
      <//>
    <//>`;
}
