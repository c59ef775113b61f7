// Time series for the charts. They are sampled in the browser; the broker stores no history.
// A series is a list of `{ time, values }`, where `values` maps each line's name to a number.

import { useMemo, useRef } from './preact.js';
import { sum } from './format.js';

const MAX_SAMPLES = 300;

/** Shorter times give rates that jump. */
const MIN_RATE_MILLIS = 6000;
const MAX_RATE_MILLIS = 30_000;

/** Appends the `[name, value]` pairs that `measure` returns whenever `trigger` changes. */
export function useSeries(trigger, measure) {
  const series = useRef([]);
  return useMemo(() => {
    const values = new Map(measure().filter(([, value]) => Number.isFinite(value)));
    series.current = [...series.current, { time: Date.now(), values }].slice(-MAX_SAMPLES);
    return series.current;
  }, [trigger]);
}

/** Returns how much a line has recently risen per second, or NaN if it is too short to tell. */
export function rate(series, name) {
  const since = Date.now() - MAX_RATE_MILLIS;
  const recent = series.filter(({ time, values }) => time >= since && values.has(name));
  const [first, last] = [recent[0], recent.at(-1)];
  if (!first || last.time - first.time < MIN_RATE_MILLIS) return NaN;
  return (1000 * (last.values.get(name) - first.values.get(name))) / (last.time - first.time);
}

/** Samples each topic's committed records per second, from the growth of its high watermarks. */
export function useThroughput(cluster) {
  const last = useRef(new Map());
  return useSeries(cluster, () => {
    if (!cluster.data || cluster.error) return [];
    const { topics, timeMillis } = cluster.data;
    const previous = last.current;
    last.current = new Map();
    return topics.map(topic => [topic.name, sum(topic.partitions, partition => {
      const key = `${topic.id}/${partition.partition}`;
      const before = previous.get(key);
      const offset = partition.highWatermark;
      // A partition commits nothing without a leader, or while a new leader replays its log.
      const stalled = offset === undefined || offset < before?.offset;
      last.current.set(key, stalled ? before : { offset, timeMillis });
      return stalled ? 0 : (1000 * (offset - before?.offset)) / (timeMillis - before?.timeMillis);
    })]);
  });
}

/** Only leaders report groups and their lag, so a listing has gaps while one of them is missing. */
export function isLagComplete(cluster, listing) {
  return !cluster.outage && listing.brokerErrors.length === 0;
}

/** Samples the lag of each consumer group and the unfinished records of each queue. */
export function useBacklog(cluster, groups, queues) {
  const isLive = feed => feed.data && !feed.error;
  return useSeries(groups, () => {
    const complete = isLive(cluster) && isLive(groups) && isLagComplete(cluster.data, groups.data);
    return [
      ...(complete ? groups.data.groups : []).map(group => [group.name, group.lagRecords]),
      ...(isLive(queues) ? queues.data : []).map(queue => [queue.name, queue.unfinished]),
    ];
  });
}
