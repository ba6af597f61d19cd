// The frame around each screen: navigation, heading, the state of the connection, dialog and messages.

import { loadDeployments } from "../apps/data.js";
import { address, currentAddress, replaceAddress } from "../core/address.js";
import { connection } from "../core/changes.js";
import { capitalize } from "../core/format.js";
import { refreshError } from "../core/resources.js";
import { isReadOnly, session } from "../core/session.js";
import { afterDrawing, focus, keep } from "../core/state.js";
import { closeDialog, dialog } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { badge, empty, notice } from "../parts/layout.js";
import { messages } from "../parts/messages.js";
import { loadHealth, problems } from "../parts/problems.js";
import { html, nothing } from "../vendor/lit-html.js";
import { newAddress } from "./bookmarks.js";
import { openFinder } from "./finder.js";
import { SECTIONS, screenAt, sectionOf, unknownScreen } from "./routes.js";
import { openSettings } from "./shortcuts.js";

let isFirstScreen = true;

export function frame() {
  const { path, parts, query } = translatedAddress();
  const content = contentAt(parts);
  const cluster = loadHealth().data?.cluster;
  const title = [content.title, cluster, "mesoform"].filter(Boolean).join(" · ");
  if (document.title !== title) document.title = title;
  // Folders and files of a sandbox count as screens.
  keep(`screen ${path} ${query.get("dir")} ${query.get("file")}`, () => afterDrawing(onNewScreen));
  return html`
    <button type="button" class="button skip" @click=${() => focus(document.querySelector("h1"))}>Skip to the content</button>
    ${sidebar(sectionOf(parts))}
    <main>
      <div class="connection" role="alert">${connectionNotice()}</div>
      ${heading(content)}${content.body}
    </main>
    ${dialog()}${messages()}`;
}

function translatedAddress() {
  // `slaves/…` needs two steps.
  for (let step = 0; step < 2; step++) {
    const { parts, query } = currentAddress();
    const replacement = newAddress(parts, query);
    if (replacement) replaceAddress(replacement);
  }
  return currentAddress();
}

/**
 * @param {string[]} parts
 * @returns {Content}
 */
function contentAt(parts) {
  try {
    return (screenAt(parts) ?? unknownScreen)();
  } catch (error) {
    // During an upgrade, the answers of an older service may lack fields. Keep the other screens usable.
    reportError(error);
    return { title: "Error", body: empty("alert", "This page cannot be shown", String(error)) };
  }
}

/** Moves the focus to the heading, so that screen readers read it. It stays on a selected tab. */
function onNewScreen() {
  if (!isFirstScreen) {
    closeDialog();
    if (!document.activeElement?.matches(".tabs [aria-current]")) focus(document.querySelector("h1"));
    scrollTo(0, 0);
  }
  isFirstScreen = false;
}

/** @param {Content} content */
function heading({ title, crumbs = [], badge: state, subtitle, actions }) {
  const links = crumbs.map(([text, href]) => html`<a href=${href}>${text}</a>`);
  return html`<header class="heading">
    <div>
      ${links.length > 0 ? html`<nav class="crumbs" aria-label="Breadcrumbs">${links}</nav>` : nothing}
      <div class="title"><h1 tabindex="-1">${title}</h1>${state}</div>
      <p class="subtitle">${subtitle}</p>
    </div>
    <div class="actions">${actions}</div>
  </header>`;
}

function connectionNotice() {
  const { loss } = connection;
  if (loss) {
    const text = `${capitalize(loss.message).replace(/\.?$/, ".")} The page shows the state of ${loss.since.toLocaleTimeString()}.`;
    return notice("bad", "The connection is lost. Trying again…", text);
  }
  const error = refreshError();
  return error && notice("warn", "This page is not up to date. Trying again…", capitalize(error.message));
}

/** @param {string | undefined} current */
function sidebar(current) {
  const health = loadHealth().data;
  /** @type {Record<string, [Tone, number | undefined]>} */
  const counts = {
    deployments: ["busy", loadDeployments().data?.length],
    jobs: ["warn", health?.jobs_with_problems],
    cluster: ["warn", problems().length],
  };
  const links = SECTIONS.map(({ name, title, icon: symbol }) => {
    const [tone, amount] = counts[name] ?? [];
    return html`<a href=${address([name])} aria-current=${name === current ? "page" : nothing}>
      ${icon(symbol)}${title}${amount ? html`<span class="count ${tone}">${amount}</span>` : nothing}
    </a>`;
  });
  const user = session()?.name;
  return html`<header class="sidebar">
    <a class="brand" href="#/">
      <img src="icon.svg" alt=""><span><strong>mesoform</strong><span class="muted">${health?.cluster}</span></span>
    </a>
    <button type="button" class="button find" @click=${openFinder}>
      ${icon("search")}<span>Search</span><kbd aria-hidden="true">s</kbd>
    </button>
    <nav aria-label="Sections">${links}</nav>
    <div class="session">
      ${connection.loss ? badge("bad", "Offline") : badge("good", "Live")}
      ${isReadOnly() ? html`<span class="tag" title="Changes, logs and files need full access">Read-only</span>` : nothing}
      <span class="muted">${user === "anonymous" ? "" : user}</span>
    </div>
    <button type="button" class="button plain settings" aria-label="Settings" @click=${openSettings}>${icon("settings")}</button>
  </header>`;
}
