// Receives the output of tasks, and keeps the newest lines in the order of their times.

import { redraw } from "../core/state.js";
import { subscribe } from "../core/stream.js";

const MAX_LINES = 50_000;
const MAX_CHARACTERS = 16_000_000;

/** Colours and other escape sequences of terminals, and characters that would move the cursor or reorder the text. */
const CONTROLS =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it removes them
  /\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|[\0-\b\n-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/** @typedef {{ task: string, name: string, host: string, colour: number, ended: boolean, latest?: number }} Source */
/**
 * @typedef {object} Line
 * @property {number} number counts the lines as they arrive
 * @property {Source} [source]
 * @property {string} kind a stream, or "remark"
 * @property {string} text
 * @property {string} [time] remarks have none, nor have the tasks that an older version has started
 * @property {number} order its time in milliseconds, or that of the line which it follows
 */

/**
 * What a terminal would show of a line: progress bars overwrite the text before their last carriage return.
 * @param {string} line
 */
export function plainText(line) {
  return (line.split("\r").findLast(Boolean) ?? "").replace(CONTROLS, "");
}

export class LogBuffer {
  /** @type {Line[]} */
  lines = [];
  /** @type {Map<string, Source>} */
  sources = new Map();
  /** The number of lines so far, including those that were dropped. */
  received = 0;
  /** @type {"connecting" | "following" | "ended"} */
  state = "connecting";
  /** @type {import("../core/api.js").ApiError | undefined} */
  error;
  #characters = 0;
  /** The server sends one stream after the other. */
  #isSorted = true;
  #end = new AbortController();
  /**
   * Lets the server continue after a lost connection, without gaps or duplicates.
   * @type {Record<string, string>}
   */
  #positions = {};

  /**
   * @param {string} path
   * @param {AbortSignal} removed
   */
  constructor(path, removed) {
    /** @type {import("../core/stream.js").Subscription<Api.LogEvent>} */
    const subscription = {
      path,
      body: () => (this.sources.size > 0 ? { positions: this.#positions } : undefined),
      onEvent: (event) => this.#receive(event),
      onError: (error) => {
        this.error = error;
        if (!error.isTemporary) this.#end.abort();
        redraw();
      },
    };
    subscribe(subscription, AbortSignal.any([removed, this.#end.signal]));
  }

  /** @param {Api.LogEvent} event */
  #receive(event) {
    this.error = undefined;
    this.state = event.type === "end" ? "ended" : "following";
    if ("position" in event) this.#positions[event.task] = event.position;
    if (event.type === "instance" && !this.sources.has(event.task)) {
      const { task, name, host, ended } = event;
      this.sources.set(task, { task, name, host, ended, colour: this.sources.size });
    } else if (event.type === "lines") {
      for (const [index, line] of event.lines.entries()) {
        this.#add(event.stream, plainText(line), event.task, event.times?.[index]);
      }
    } else if (event.type === "finished") this.#add("remark", "The task has ended.", event.task);
    else if (event.type === "notice") this.#add("remark", event.message, "");
    else if (event.type === "end") this.#end.abort();
    if (!this.#isSorted) this.lines.sort((a, b) => a.order - b.order);
    this.#isSorted = true;
    while (this.lines.length > MAX_LINES || this.#characters > MAX_CHARACTERS) {
      for (const { text } of this.lines.splice(0, Math.ceil(this.lines.length / 20))) this.#characters -= text.length;
    }
    redraw();
  }

  /**
   * @param {string} kind
   * @param {string} text
   * @param {string} task
   * @param {string} [time]
   */
  #add(kind, text, task, time) {
    const source = this.sources.get(task);
    const last = this.lines.at(-1)?.order ?? 0;
    // Without a time, a line goes to the end. Only the remark on a task that had ended before follows that task's lines.
    const order = time ? Date.parse(time) : (source?.latest ?? last);
    if (source?.ended && time) source.latest = Math.max(source.latest ?? 0, order);
    if (order < last) this.#isSorted = false;
    this.lines.push({ number: ++this.received, source, kind, text, time, order });
    this.#characters += text.length;
  }
}
