// The small parts of which screens consist.

import { address } from "../core/address.js";
import { ago, capitalize, fullTime } from "../core/format.js";
import { html, nothing } from "../vendor/lit-html.js";
import { icon } from "./icons.js";

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return html`<span class="badge ${tone}">${capitalize(text)}</span>`;
}

/**
 * @param {string} title
 * @param {View} body
 * @param {View} [aside] shown beside the title
 */
export function card(title, body, aside) {
  return html`<section class="card"><header><h2>${title}</h2>${aside}</header>${body}</section>`;
}

/**
 * A figure with its name.
 * @param {string} title
 * @param {View} value
 * @param {View} detail
 * @param {View} [graphic]
 */
export function stat(title, value, detail, graphic) {
  return html`<section class="card stat">
    <h2>${title}</h2>
    <p><strong>${value}</strong> <span class="muted">${detail}</span></p>
    ${graphic}
  </section>`;
}

/**
 * @param {Tone} tone
 * @param {View} title
 * @param {View} [text]
 * @param {View} [actions]
 */
export function notice(tone, title, text, actions) {
  const symbol = tone === "good" ? "check" : tone === "warn" || tone === "bad" ? "alert" : "info";
  return html`<div class="notice ${tone}">
    ${icon(symbol)}
    <div class="notice-text"><strong>${title}</strong>${text ? html`<div>${text}</div>` : nothing}</div>
    ${actions ? html`<div class="actions">${actions}</div>` : nothing}
  </div>`;
}

/**
 * Names with their values. Those without a value are left out.
 * @param {[string, View][]} pairs
 */
export function facts(pairs) {
  const known = pairs.filter(([, value]) => (Array.isArray(value) ? value.length > 0 : value || value === 0));
  return html`<dl class="facts">${known.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`;
}

/**
 * @param {import("./icons.js").Icon} symbol
 * @param {string} title
 * @param {View} [text]
 * @param {View} [actions]
 */
export function empty(symbol, title, text, actions) {
  return html`<div class="empty">
    ${icon(symbol)}<h2>${title}</h2>
    ${text ? html`<p>${text}</p>` : nothing}${actions ? html`<div class="actions">${actions}</div>` : nothing}
  </div>`;
}

/**
 * Shows the data of a resource, or why there are none.
 * @template T
 * @param {{ data?: T, error?: import("../core/api.js").ApiError }} resource
 * @param {(data: T) => View} view
 */
export function whenLoaded({ data, error }, view) {
  if (data !== undefined) return view(data);
  if (!error) return html`<p class="loading">Loading…</p>`;
  if (error.status === 403) return empty("lock", "You have no access to this", capitalize(error.message));
  if (error.status === 404) return empty("search", "Not found", capitalize(error.message));
  return empty(
    "alert",
    error.isTemporary ? "Not available. Trying again…" : "Not available",
    capitalize(error.message),
  );
}

/**
 * Links to the parts of a screen.
 * @param {string[]} screen the parts of its address
 * @param {[string, string][]} parts the last part of the address and the title of each tab
 * @param {string} current
 * @param {Record<string, string>} [query]
 */
export function tabs(screen, parts, current, query) {
  return html`<nav class="tabs" aria-label="Parts of this page">
    ${parts.map(([part, title]) => {
      const href = address(part ? [...screen, part] : screen, query);
      return html`<a href=${href} aria-current=${part === current ? "page" : nothing}>${title}</a>`;
    })}
  </nav>`;
}

/**
 * Buttons of which one is selected.
 * @param {string} label
 * @param {[string, View][]} options the value and the text of each button
 * @param {string} current
 * @param {(value: string) => void} select
 */
export function choice(label, options, current, select) {
  return html`<div class="choice" role="group" aria-label=${label}>
    ${options.map(
      ([value, text]) =>
        html`<button type="button" aria-pressed=${value === current} @click=${() => select(value)}>${text}</button>`,
    )}
  </div>`;
}

/**
 * @param {string} label
 * @param {string} value
 * @param {(value: string) => void} change
 */
export function searchField(label, value, change) {
  return html`<label class="search">
    ${icon("search")}
    <input type="search" aria-label=${label} placeholder=${label} spellcheck="false" autocapitalize="off"
      .value=${value} @input=${(/** @type {FieldEvent} */ event) => change(event.target.value)}>
  </label>`;
}

/**
 * @param {View} text
 * @param {() => void} action
 * @param {"" | "primary" | "danger" | "small"} [style]
 */
export function button(text, action, style = "") {
  return html`<button type="button" class="button ${style}" @click=${action}>${text}</button>`;
}

/**
 * A link to another screen.
 * @param {View} text
 * @param {string[]} parts
 */
export function link(text, ...parts) {
  return html`<a href=${address(parts)}>${text}</a>`;
}

/**
 * A link to another site. Users and frameworks choose these URLs, so other schemes than HTTP stay text.
 * @param {string} url
 * @param {string} [text]
 */
export function externalLink(url, text = url) {
  if (!/^https?:\/\//i.test(url)) return html`<span>${text}</span>`;
  return html`<a class="external" href=${url} target="_blank" rel="noopener noreferrer">${text}${icon("external")}</a>`;
}

/** @param {string | number | null | undefined} value */
export function time(value) {
  return value ? html`<span class="time" title=${fullTime(value)}>${ago(value)}</span>` : "";
}

/** @param {View} text */
export function code(text) {
  return text ? html`<code>${text}</code>` : "";
}

/** @param {View[]} items */
export function lines(items) {
  return items.map((item) => html`<div>${item}</div>`);
}

/**
 * Items side by side.
 * @param {View[]} items
 */
export function list(items) {
  return items.length > 0 ? html`<div class="list">${items}</div>` : "";
}

/** @param {Record<string, string>} values */
export function tags(values) {
  return list(Object.entries(values).map(([name, value]) => html`<span class="tag">${name}: ${value}</span>`));
}
