// Reads server-sent events. `EventSource` cannot send a body, and notices no connection that has gone silent.

import { ApiError, send } from "./api.js";

/** The servers send a heartbeat after five seconds of silence. */
const MAX_SILENCE_MS = 12_000;
const RETRY_MS = 1000;

/**
 * @template T
 * @typedef {object} Subscription
 * @property {string} path
 * @property {() => unknown} [body] sent with POST, unless it returns `undefined`
 * @property {(event: T) => void} onEvent
 * @property {(error: ApiError) => void} onError
 */

/**
 * Reads a stream until `stop` is aborted, and connects again after each error. A hidden tab closes its streams, since
 * a browser opens only six HTTP/1.1 connections to a server for all tabs together.
 * @template T
 * @param {Subscription<T>} subscription
 * @param {AbortSignal} stop
 */
export async function subscribe(subscription, stop) {
  while (!stop.aborted) {
    if (document.hidden) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
      continue;
    }
    const hidden = new AbortController();
    const signal = AbortSignal.any([stop, hidden.signal]);
    document.addEventListener("visibilitychange", () => hidden.abort(), { signal: hidden.signal });
    const error = await read(subscription, signal).catch((cause) => cause);
    if (!signal.aborted) {
      subscription.onError(ApiError.from(error));
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    hidden.abort();
  }
}

/**
 * @template T
 * @param {Subscription<T>} subscription
 * @param {AbortSignal} signal
 */
async function read({ path, body, onEvent }, signal) {
  const end = new AbortController();
  let timer = setTimeout(() => end.abort(), MAX_SILENCE_MS);
  try {
    const content = body?.();
    const response = await send(content ? "POST" : "GET", path, content, AbortSignal.any([signal, end.signal]));
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let chunk = await reader?.read(); chunk?.value; chunk = await reader?.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => end.abort(), MAX_SILENCE_MS);
      const lines = (rest + chunk.value).split("\n");
      rest = lines.pop() ?? "";
      // Each of our events has one line of data.
      for (const line of lines) if (line.startsWith("data:")) onEvent(JSON.parse(line.slice("data:".length)));
    }
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}
