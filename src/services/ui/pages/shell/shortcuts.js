// The keyboard shortcuts, and the dialog that lists them with the settings.

import { address, go } from "../core/address.js";
import { focus } from "../core/state.js";
import { openDialog } from "../parts/dialog.js";
import { choice, facts } from "../parts/layout.js";

import { html } from "../vendor/lit-html.js";
import { openFinder } from "./finder.js";
import { SECTIONS } from "./routes.js";
import { changeSetting, setting } from "./settings.js";

/** The time in which the second key must follow `g`. */
const SEQUENCE_MS = 1500;

/** @type {{ keys: string, title: string, run: () => void }[]} */
const SHORTCUTS = [
  { keys: "s", title: "Search the cluster", run: openFinder },
  { keys: "/", title: "Filter this page", run: focusFilter },
  { keys: "c", title: "Create an app", run: () => go("#/new") },
  ...SECTIONS.map(({ key, title, name }) => ({ keys: `g ${key}`, title, run: () => go(address([name])) })),
  { keys: "?", title: "This dialog", run: openSettings },
];

let sequenceEnd = 0;

function focusFilter() {
  const field = document.querySelector("main input[type=search]");
  if (field) focus(field);
  else openFinder();
}

/** @param {KeyboardEvent} event */
export function handleKey(event) {
  const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select");
  const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
  if (isTyping || hasModifier || setting("shortcuts") === "off" || document.querySelector("dialog")) return;
  const keys = event.timeStamp < sequenceEnd ? `g ${event.key}` : event.key;
  sequenceEnd = keys === "g" ? event.timeStamp + SEQUENCE_MS : 0;
  const shortcut = SHORTCUTS.find((found) => found.keys === keys);
  if (!shortcut) return;
  event.preventDefault();
  shortcut.run();
}

export function openSettings() {
  /** @type {(label: string, name: import("./settings.js").Setting, options: Record<string, string>) => [string, View]} */
  const row = (label, name, options) => [
    label,
    choice(label, Object.entries(options), setting(name), (value) => changeSetting(name, value)),
  ];
  const keys = SHORTCUTS.map(
    ({ keys, title }) => html`<li>${title}<span>${keys.split(" ").map((key) => html`<kbd>${key}</kbd>`)}</span></li>`,
  );
  const settings = () => [
    row("Colours", "theme", { "": "System", light: "Light", dark: "Dark" }),
    row("Keyboard shortcuts", "shortcuts", { "": "On", off: "Off" }),
  ];
  openDialog("Settings", () => html`${facts(settings())}<ul class="keys">${keys}</ul>`);
}
