import { useEffect, useRef, useState } from './preact.js';

const TIMEOUT_MILLIS = 10_000;
const ACTION_TIMEOUT_MILLIS = 30_000;
const RETRY_MILLIS = 1000;

/** An interval that stops polling after the first success or permanent error. */
export const ONCE = null;

async function call(url, timeoutMillis, options = {}) {
  const signal = AbortSignal.timeout(timeoutMillis);
  const response = await fetch(url, { ...options, signal }).catch(() => {
    throw new Error('The broker that serves this page does not respond');
  });
  if (response.ok) return response.json();
  const message = (await response.text()).trim();
  throw Object.assign(new Error(message), { status: response.status });
}

export const get = (endpoint, params) =>
  call(`api/${endpoint}?${new URLSearchParams(params)}`, TIMEOUT_MILLIS);

/**
 * Runs an action. Its error is marked `unknown` unless the broker has rejected it, with a status
 * below 500 or with 503. The `value` follows the form unencoded, as `Request` describes.
 */
export const post = (endpoint, params, value = '') =>
  call(`api/${endpoint}`, ACTION_TIMEOUT_MILLIS, {
    method: 'POST',
    body: `${new URLSearchParams(params)}\n${value}`,
  }).catch(error => {
    throw Object.assign(error, { unknown: !(error.status < 500 || error.status === 503) });
  });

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
      const next = await get(endpoint, { ...params, ...live.current }).then(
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
