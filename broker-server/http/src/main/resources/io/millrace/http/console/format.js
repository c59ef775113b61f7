// Formats values for display. An unknown value is a dash, never a zero.

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

const orDash = format => value => (Number.isFinite(value) ? format(value) : '–');

const inUnits = units => orDash(value => {
  const [unit, size] = Object.entries(units).findLast(([, size]) => size <= Math.max(value, 1));
  return `${Number((value / size).toFixed(1))} ${unit}`;
});

export const count = orDash(WHOLE.format);
export const compact = orDash(COMPACT.format);
export const bytes = inUnits({ B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 });
export const duration = inUnits({ ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 });
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;

/** Turns a protocol constant such as `ROLE_LEADER` into "leader". */
export const constant = name => name.toLowerCase().split('_').slice(1).join(' ');

/** The time zone in which times are shown and entered. */
export const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Formats a local time, with the date unless it is today. */
export const time = orDash(millis => {
  const date = new Date(millis);
  const today = date.toDateString() === new Date().toDateString();
  const dateStyle = today ? undefined : 'medium';
  return date.toLocaleString('en-GB', { dateStyle, timeStyle: 'medium' });
});

export const preciseTime = millis => `${time(millis)}.${String(millis % 1000).padStart(3, '0')}`;

/** Adds up a value of each item. The result is NaN, shown as a dash, if any is undefined. */
export const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);

const JSON_TOKEN = /"(?:\\.|[^"\\])*"?|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;
const MAX_INDENT = 40;

export function isJson(text) {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}

/**
 * Indents JSON, or its beginning, and returns other text unchanged. It changes only white space,
 * because parsing and printing would round long numbers such as ids.
 */
export function indentJson(text, truncated) {
  if (!(truncated ? /^[\s[]*\{\s*"/.test(text) : isJson(text))) return text;
  let depth = 0;
  const newline = () => '\n'.padEnd(1 + Math.min(2 * depth, MAX_INDENT));
  return text.replace(JSON_TOKEN, token => {
    const [opens, closes] = [['{', '['].includes(token), ['}', ']'].includes(token)];
    depth += opens - closes;
    if (opens || token === ',') return token + newline();
    if (closes) return newline() + token;
    return token === ':' ? ': ' : token.trim();
  });
}
