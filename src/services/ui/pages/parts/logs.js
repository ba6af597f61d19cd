// The log of an app or a task, with its filters.

import { parameter, setParameters } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { count, number } from "../core/format.js";
import { isReadOnly } from "../core/session.js";
import { afterDrawing, keep } from "../core/state.js";
import { html, nothing } from "../vendor/lit-html.js";
import { icon } from "./icons.js";
import { badge, button, choice, empty, searchField, whenLoaded } from "./layout.js";
import { LogBuffer } from "./log-buffer.js";
import { LogLines, MAX_SHOWN } from "./log-lines.js";

/** @typedef {import("./log-buffer.js").Line} Line */

const TAILS = ["200", "2000", "20000"];

/** @type {[string, View][]} */
const STREAMS = [
  ["", "All"],
  ["stdout", "stdout"],
  ["stderr", "stderr"],
];

/** @param {{ app: string } | { task: string }} subject */
export function logs(subject) {
  if (isReadOnly()) return empty("lock", "Logs need full access", "They can contain secrets. Your token is read-only.");
  const tail = TAILS.find((value) => value === parameter("tail")) ?? "200";
  const path = withQuery("/mesoform/logs", { ...subject, tail, follow: true, ended: "app" in subject && 3 });
  const buffer = keep(`log ${path}`, (removed) => new LogBuffer(path, removed));
  const view = keep(`lines ${path}`, () => new LogLines());
  if (buffer.error && buffer.sources.size === 0) return whenLoaded({ error: buffer.error }, () => "");

  const [text, stream] = [parameter("q"), parameter("stream")];
  const search = text ? new RegExp(`(${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i") : undefined;
  const found = buffer.lines.filter((line) => (!stream || line.kind === stream) && (!search || search.test(line.text)));
  afterDrawing(() => view.update(found, `${stream} ${text}`, search));
  const pending = view.pending(found).length;
  const resume = html`${icon("down")}${pending > 0 ? count(pending, "new line") : "Follow"}`;
  const selectTail = (/** @type {FieldEvent} */ event) => setParameters({ tail: event.target.value });

  return html`<section class="card log ${"task" in subject ? "single" : ""}">
    <div class="toolbar">
      ${searchField("Search the log", text, (q) => setParameters({ q }))}
      ${choice("Stream", STREAMS, stream, (value) => setParameters({ stream: value }))}
      <select aria-label="Earlier lines to load from each stream" @change=${selectTail}>
        ${TAILS.map(
          (value) =>
            html`<option value=${value} .selected=${value === tail}>Last ${number(Number(value))} lines</option>`,
        )}
      </select>
      ${button(html`${icon("download")}Save`, () => save(found, "app" in subject ? subject.app : subject.task))}
    </div>
    <div class="log-frame">
      ${view.element}
      ${found.length > 0 ? nothing : html`<p>${buffer.received > 0 ? "No line matches." : "No output yet."}</p>`}
      ${view.isFollowing ? nothing : button(resume, () => view.follow(), "primary")}
    </div>
    <footer>${status(buffer, view)}<span>${summary(found.length, buffer)}</span></footer>
  </section>`;
}

/**
 * @param {LogBuffer} buffer
 * @param {LogLines} view
 */
function status({ error, state }, { isFollowing }) {
  if (error) return badge("warn", error.isTemporary ? "Reconnecting" : error.message);
  if (state !== "following") return badge("idle", state);
  return isFollowing ? badge("good", "Following") : badge("idle", "Paused");
}

/**
 * @param {number} found
 * @param {LogBuffer} buffer
 */
function summary(found, { lines }) {
  const total = count(lines.length, "line");
  const text = found === lines.length ? total : `${number(found)} of ${total} match`;
  return found > MAX_SHOWN ? `${text}. The last ${number(MAX_SHOWN)} are shown; search and Save use all.` : text;
}

/**
 * @param {Line[]} lines
 * @param {string} name
 */
function save(lines, name) {
  const text = lines.map(({ time, source, text }) => `${time ?? "-"} ${source?.name ?? "-"} ${text}\n`);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(text, { type: "text/plain" }));
  link.download = `${name.replace(/^\//, "").replaceAll("/", "_")}.log`;
  link.click();
  URL.revokeObjectURL(link.href);
}
