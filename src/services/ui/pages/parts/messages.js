// Short messages about finished actions. Screen readers announce them.

import { redraw } from "../core/state.js";
import { html } from "../vendor/lit-html.js";
import { icon } from "./icons.js";

const SHOWN_MS = 5000;

/** @type {{ text: string, tone: Tone } | undefined} */
let message;
let timer = 0;

/**
 * @param {string} text
 * @param {Tone} [tone]
 */
export function announce(text, tone = "good") {
  message = { text, tone };
  clearTimeout(timer);
  timer = setTimeout(dismiss, tone === "good" ? SHOWN_MS : 3 * SHOWN_MS);
  redraw();
}

function dismiss() {
  message = undefined;
  redraw();
}

export function messages() {
  const symbol = icon(message?.tone === "good" ? "check" : "alert");
  return html`<div class="messages" role="status">
    ${message && html`<p class=${message.tone}>${symbol}<span>${message.text}</span></p>`}
  </div>`;
}
