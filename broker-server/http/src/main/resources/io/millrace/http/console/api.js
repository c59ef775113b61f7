import { useEffect, useRef, useState } from './preact.js';

const TIMEOUT_MILLIS = 10_000;
const RETRY_MILLIS = 1000;

/** An interval that stops polling after the first success or permanent error. */
export const ONCE = null;

async function get(url) {
  const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MILLIS) }).catch(() => {
    throw new Error('The broker that serves this page does not respond');
  });
  if (response.ok) return response.json();
  const message = (await response.text()).trim();
  throw Object.assign(new Error(message), { status: response.status });
}

/**
 * Polls an endpoint, one request at a time, and returns a feed: `{ data, time, error, status }`.
 * After a failure, `data` and `time` still belong to the last success.
 *
 * Other `params` start a new feed. Other `liveParams` only apply to the next request, and null
 * suspends the polling.
 */
export function useApi(endpoint, params = {}, intervalMillis = 1000, liveParams = {}) {
  const url = `api/${endpoint}?${new URLSearchParams(params)}`;
  const [feed, setFeed] = useState({});
  const live = useRef();
  live.current = liveParams;
  useEffect(() => {
    let active = true;
    async function poll(previous) {
      if (!live.current) return void setTimeout(() => active && poll(previous), RETRY_MILLIS);
      const next = await get(`${url}&${new URLSearchParams(live.current)}`).then(
        data => ({ url, data, time: Date.now() }),
        error => ({ ...previous, url, error: error.message, status: error.status }));
      if (active) setFeed(next);
      // Repeating a denied request would lock the user out, or fill the audit log.
      if (next.status === 401 || next.status === 403) return;
      const permanent = next.status < 500;
      const delay = next.error && !permanent ? RETRY_MILLIS : intervalMillis;
      if (delay !== ONCE) setTimeout(() => active && poll(next), delay);
    }
    poll({});
    return () => { active = false; };
  }, [url]);
  return feed.url === url ? feed : {};
}
