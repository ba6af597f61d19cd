// The modal dialog. The browser keeps the focus in it, closes it on Escape, and then restores the focus.

import { ApiError, allowedRisks } from "../core/api.js";
import { capitalize } from "../core/format.js";
import { afterDrawing, draw, redraw } from "../core/state.js";
import { html, nothing } from "../vendor/lit-html.js";
import { icon } from "./icons.js";
import { button, lines, notice } from "./layout.js";
import { announce } from "./messages.js";

/** @type {{ title: string, body: () => View } | undefined} */
let current;

/**
 * @param {string} title
 * @param {() => View} body called at each drawing
 */
export function openDialog(title, body) {
  closeDialog();
  current = { title, body };
  afterDrawing(() => {
    document.querySelector("dialog")?.showModal();
    const field = document.querySelector("dialog input[autofocus]");
    if (field instanceof HTMLInputElement) field.select();
  });
  draw();
}

export function closeDialog() {
  if (!current) return;
  document.querySelector("dialog")?.close();
  current = undefined;
  draw();
}

export function dialog() {
  if (!current) return nothing;
  // The event of a former dialog can arrive after the next one has opened.
  const onClose = (/** @type {FieldEvent} */ event) => event.target.isConnected && closeDialog();
  return html`<dialog aria-labelledby="dialog-title" @close=${onClose}>
    <h2 id="dialog-title">${current.title}</h2>
    ${current.body()}
    <button type="button" class="button plain dismiss" aria-label="Close" @click=${closeDialog}>${icon("close")}</button>
  </dialog>`;
}

/**
 * @typedef {object} Change
 * @property {string} title
 * @property {() => View} body explains the change, and may have fields
 * @property {string} verb the text of the button
 * @property {boolean} [isDangerous]
 * @property {(force: boolean, fields: FormData) => Promise<string | undefined>} run returns the message for a success,
 *   or nothing if `body` has a further question
 */

/**
 * Asks before a change. If the change fails, the dialog shows why. If a deployment locks the app, it offers to replace
 * that deployment.
 * @param {Change} change
 */
export function confirmChange({ title, body, verb, isDangerous, run }) {
  /** @type {ApiError | undefined} */
  let error;
  let isBusy = false;
  let force = false;
  /** @type {Api.Risk[]} */
  const accepted = [];
  /** @param {SubmitEvent & { target: HTMLFormElement }} event */
  const submit = async (event) => {
    event.preventDefault();
    if (isBusy) return;
    isBusy = true;
    redraw();
    force ||= error?.isLocked ?? false;
    accepted.push(...(error?.risks ?? []));
    for (const { kind } of accepted) allowedRisks.add(kind);
    try {
      const message = await run(force, new FormData(event.target));
      error = undefined;
      if (message !== undefined) {
        announce(message);
        if (current?.body === form) closeDialog();
      }
    } catch (cause) {
      error = ApiError.from(cause);
      if (current?.body !== form) announce(`${verb} failed: ${error.message}`, "bad");
    }
    allowedRisks.clear();
    // Enter must not accept a risk.
    const cancel = event.target.querySelector(".actions button");
    if (error?.risks.length && cancel instanceof HTMLElement) cancel.focus();
    isBusy = false;
    redraw();
  };
  const form = () => html`<form @submit=${submit}>
    ${body()}
    <div role="alert">${error && failure(error)}</div>
    <div class="actions">
      ${button("Cancel", closeDialog)}
      <button class="button ${isDangerous ? "danger" : "primary"}" aria-disabled=${isBusy}>
        ${error?.isLocked || error?.risks.length ? `${verb} anyway` : verb}
      </button>
    </div>
  </form>`;
  openDialog(title, form);
}

/**
 * Explains why a change was not made.
 * @param {ApiError} error
 */
export function failure({ isLocked, status, message, mistakes, risks }) {
  if (risks.length > 0) return riskNotice(risks);
  if (isLocked) return notice("warn", "A deployment is still running", "If you continue, this change replaces it.");
  if (status === 0) return notice("bad", message, "The change may have been made. Check this before you repeat it.");
  const details = mistakes.map(({ path, message }) => `${path}: ${message}`);
  return notice("bad", capitalize(message), details.length > 0 ? lines(details) : "");
}

/** @param {Api.Risk[]} risks */
export function riskNotice(risks) {
  return notice("bad", "This change has a risk", lines(risks.map((it) => `${capitalize(it.loss)}. ${it.safeWay}.`)));
}
