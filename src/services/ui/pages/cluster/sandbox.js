// The files of a task. The parameters `dir` and `file` of the address are relative to the sandbox.

import { address, currentAddress, parameter } from "../core/address.js";
import { urlOf, withQuery } from "../core/api.js";
import { bytes } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { icon } from "../parts/icons.js";
import { code, empty, time, whenLoaded } from "../parts/layout.js";
import { plainText } from "../parts/log-buffer.js";
import { pagedTable, pageOf } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

/** @import { Resource } from "../core/resources.js" */

/** Of a larger file, only the end is shown. */
const MAX_SHOWN_BYTES = 64 * 1024;
const REFRESH_MS = 3000;

/**
 * @param {string} agent
 * @param {string} root the path of the sandbox on the agent
 */
export function sandbox(agent, root) {
  if (isReadOnly())
    return empty("lock", "Files need full access", "They can contain secrets. Your token is read-only.");
  const [folders, file] = [parameter("dir").split("/").filter(Boolean), parameter("file")];
  /** @type {(action: string, name: string, query?: Record<string, number>) => string} */
  const route = (action, name, query) => {
    const path = [root, ...folders, name].filter(Boolean).join("/");
    return withQuery(`/mesoform/agents/${encodeURIComponent(agent)}/files/${action}`, { path, ...query });
  };
  /** @param {string} name */
  const download = (name) => html`<a class="button small" href=${urlOf(route("download", name))} download=${name}>
    ${icon("download")}Download<span class="invisible"> ${name}</span>
  </a>`;
  const steps = ["Sandbox", ...folders].map(
    (name, depth) => html`<a href=${place(folders.slice(0, depth))}>${name}</a>`,
  );
  return html`<section class="card">
    <header>
      <nav class="crumbs" aria-label="Folders">${steps}${file ? html`<strong>${file}</strong>` : nothing}</nav>
      ${file ? html`<div class="actions">${download(file)}</div>` : nothing}
    </header>
    ${file ? content((query) => route("read", file, query)) : listing(route("browse", ""), folders, download)}
  </section>`;
}

/**
 * The address of a folder, or of a file in it.
 * @param {string[]} folders
 * @param {string} [file]
 */
function place(folders, file) {
  const { parts, query } = currentAddress();
  return address(parts, { ...Object.fromEntries(query), dir: folders.join("/"), file, page: "" });
}

/**
 * @param {string} path
 * @param {string[]} folders
 * @param {(name: string) => View} download
 */
function listing(path, folders, download) {
  /** @type {Resource<SandboxFile[]>} */
  const resource = load(path, { every: REFRESH_MS });
  /** @typedef {SandboxFile & { name: string, isFolder: boolean }} Entry */
  /** @param {Entry} entry */
  const nameCell = ({ name, isFolder }) => html`<div class="name">
    ${icon(isFolder ? "folder" : "file")}<a href=${isFolder ? place([...folders, name]) : place(folders, name)}>${name}</a>
  </div>`;
  /** @type {import("../parts/table.js").Column<Entry>[]} */
  const columns = [
    { title: "Name", kind: "wide", cell: nameCell },
    { title: "Mode", cell: ({ mode }) => code(mode) },
    { title: "Owner", cell: ({ uid }) => uid },
    { title: "Size", kind: "number", cell: ({ size, isFolder }) => (isFolder ? "" : bytes(size)) },
    { title: "Changed", kind: "number", cell: ({ mtime }) => time(mtime) },
    { title: "Actions", kind: "controls", cell: ({ name, isFolder }) => (isFolder ? "" : download(name)) },
  ];
  return whenLoaded(resource, (files) => {
    const entries = files.map((file) => ({
      ...file,
      name: file.path.split("/").at(-1) ?? "",
      isFolder: file.mode[0] === "d",
    }));
    entries.sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || a.name.localeCompare(b.name));
    return pagedTable("Files", columns, pageOf(entries), empty("folder", "This folder is empty"));
  });
}

/** @param {(query: Record<string, number>) => string} read */
function content(read) {
  /** @type {Resource<{ offset: number }>} */
  const end = load(read({ offset: -1 }), { every: REFRESH_MS });
  return whenLoaded(end, ({ offset: size }) => {
    if (size === 0) return empty("file", "This file is empty");
    const offset = Math.max(size - MAX_SHOWN_BYTES, 0);
    /** @type {Resource<{ data: string }>} */
    const part = load(read({ offset, length: size - offset }), { slot: read({}) });
    return whenLoaded(part, ({ data }) => {
      if (data.includes("\0")) return empty("file", "This file is not text", bytes(size));
      const remark = html`<footer>These are the last ${bytes(MAX_SHOWN_BYTES)} of ${bytes(size)}.</footer>`;
      return html`<pre class="text">${data.split("\n").map(plainText).join("\n")}</pre>${offset > 0 ? remark : nothing}`;
    });
  });
}
