// Numbers, times and names as text.

const DIGITS = [0, 1, 2, 3].map((digits) => new Intl.NumberFormat("en", { maximumFractionDigits: digits }));
const DATE = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

export const MEBIBYTE = 1024 * 1024;

/**
 * @param {number} value
 * @param {0 | 1 | 2 | 3} [digits] the most digits after the point
 */
export function number(value, digits = Math.abs(value) < 1 ? 3 : Math.abs(value) < 100 ? 2 : 0) {
  return DIGITS[digits]?.format(value) ?? "";
}

/**
 * "1 app", "2 apps".
 * @param {number} amount
 * @param {string} noun
 */
export function count(amount, noun) {
  return `${number(amount)} ${noun}${amount === 1 ? "" : "s"}`;
}

/** @param {number} size */
export function bytes(size) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(size, 1)) / 10), units.length - 1);
  const value = size / 1024 ** power;
  return `${number(value, value < 100 ? 1 : 0)} ${units[power]}`;
}

/** @param {number} size */
export function mebibytes(size) {
  return size === 0 ? "0" : bytes(size * MEBIBYTE);
}

/** @param {string | number} time a timestamp of Marathon, or seconds since 1970 as in Mesos */
export function dateOf(time) {
  return new Date(typeof time === "number" ? time * 1000 : time);
}

/** @param {string | number} time */
export function fullTime(time) {
  const date = dateOf(time);
  return Number.isNaN(date.getTime()) ? String(time) : DATE.format(date);
}

/** @param {string | number} time */
export function ago(time) {
  const seconds = (Date.now() - dateOf(time).getTime()) / 1000;
  if (seconds < 10) return "just now";
  if (seconds < 60) return `${Math.floor(seconds / 5) * 5} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 48 * 3600) return `${Math.floor(seconds / 3600)} h ago`;
  return `${Math.floor(seconds / 86400)} days ago`;
}

/** @param {string} text */
export function capitalize(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/**
 * The start of the UUID in the id of an app's task, as in the output of `mesoform app`. Other ids stay whole.
 * @param {string} id
 */
export function shortId(id) {
  return /\.instance-([0-9a-f]{8})-/.exec(id)?.[1] ?? id;
}

/**
 * Whether `text` contains each word of `search`, in any case.
 * @param {string} text
 * @param {string} search
 */
export function matches(text, search) {
  const words = search.toLowerCase().split(/\s+/);
  return words.every((word) => text.toLowerCase().includes(word));
}

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} value
 */
export function sum(items, value) {
  return items.reduce((total, item) => total + value(item), 0);
}

/** @param {number} millis */
export function duration(millis) {
  return millis < 1000 ? `${number(millis, millis < 10 ? 1 : 0)} ms` : `${number(millis / 1000, 1)} s`;
}

/**
 * A length of time, rounded to one unit.
 * @param {number} seconds
 */
export function period(seconds) {
  if (seconds < 120) return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
  if (seconds < 2 * 3600) return `${number(seconds / 60, 0)} min`;
  return seconds < 48 * 3600 ? `${number(seconds / 3600, 0)} h` : `${number(seconds / 86400, 0)} days`;
}
