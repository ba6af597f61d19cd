// Receives the output of tasks, and keeps the newest lines.

import { redraw } from "../core/state.js";
import { subscribe } from "../core/stream.js";

const MAX_LINES = 50_000;
const MAX_CHARACTERS = 16_000_000;

/** Colours and other escape sequences of terminals, and characters that would move the cursor or reorder the text. */
const CONTROLS =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it removes them
  /\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|[\0-\b\n-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/** @typedef {{ task: string, name: string, host: string, colour: number }} Source */
/** @typedef {{ number: number, source?: Source, kind: string, text: string }} Line `kind` is a stream, or "remark" */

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
      this.sources.set(event.task, { task: event.task, name: event.name, host: event.host, colour: this.sources.size });
    } else if (event.type === "lines") {
      for (const line of event.lines) this.#add(event.stream, plainText(line), event.task);
    } else if (event.type === "finished") this.#add("remark", "The task has ended.", event.task);
    else if (event.type === "notice") this.#add("remark", event.message, "");
    else if (event.type === "end") this.#end.abort();
    while (this.lines.length > MAX_LINES || this.#characters > MAX_CHARACTERS) {
      for (const { text } of this.lines.splice(0, Math.ceil(this.lines.length / 20))) this.#characters -= text.length;
    }
    redraw();
  }

  /**
   * @param {string} kind
   * @param {string} text
   * @param {string} task
   */
  #add(kind, text, task) {
    this.lines.push({ number: ++this.received, source: this.sources.get(task), kind, text });
    this.#characters += text.length;
  }
}
