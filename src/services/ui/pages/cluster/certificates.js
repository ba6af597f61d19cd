// The certificates with which the load balancers serve HTTPS.

import { parameter } from "../core/address.js";
import { capitalize, dateOf, fullTime, matches, period } from "../core/format.js";
import { load } from "../core/resources.js";
import { badge, empty, notice, whenLoaded } from "../parts/layout.js";
import { withCommands } from "../parts/problems.js";
import { pagedTable, pageOf, tableSearch } from "../parts/table.js";
import { html } from "../vendor/lit-html.js";

/** @typedef {{ tone: Tone, state: string, advice?: string }} Condition */
/** @typedef {Api.Certificate & Condition & { balancers: string[] }} Row */

const INTERVAL_MS = 5000;
/** As in the warning of the load balancers. */
const EXPIRY_WARNING_SECONDS = 14 * 86400;
const URGENCY = ["bad", "warn", "good", "idle"];

/** @type {import("../parts/table.js").Column<Row>[]} */
const COLUMNS = [
  {
    title: "Domain",
    kind: "wide",
    cell: ({ name, tone, advice }) =>
      html`<strong>${name}</strong>${advice && html`<div class="reason ${tone}">${withCommands(advice)}</div>`}`,
  },
  { title: "State", cell: ({ tone, state }) => badge(tone, state) },
  { title: "Expires", cell: ({ expiresAt }) => (expiresAt ? expiry(expiresAt) : "") },
  { title: "Source", cell: ({ isAcme }) => (isAcme ? "ACME" : "Your files") },
  { title: "Balancers", cell: ({ balancers }) => balancers.map((host) => html`<div>${host}</div>`) },
];

/** @returns {Content} */
export function certificateScreen() {
  /** @type {import("../core/resources.js").Resource<Api.CertificateList>} */
  const list = load("/mesoform/certificates", { every: INTERVAL_MS });
  const hasNoBalancer = list.error?.status === 404;
  return {
    title: "Certificates",
    subtitle: "For HTTPS at the load balancers",
    body: hasNoBalancer ? setup() : whenLoaded(list, certificateTable),
  };
}

function setup() {
  const text = withCommands(
    "Public apps get them if you set `mesoform_domain` and `mesoform_acme=letsencrypt` in the inventory, and run " +
      "`mesoform up`. For your own files, set `mesoform_balancer_certificates`.",
  );
  return html`<div class="card">${empty("certificate", "No certificates", text)}</div>`;
}

/** @param {Api.CertificateList} list */
function certificateTable({ certificates, notices }) {
  const gaps = notices.map((text) => notice("warn", "This list is incomplete", capitalize(text)));
  if (certificates.length === 0) return gaps.length > 0 ? gaps : setup();
  const rows = rowsOf(certificates).filter(({ name }) => matches(name, parameter("q")));
  return html`${gaps}<section class="card certificates">
    <div class="toolbar">${tableSearch("Filter by domain")}</div>
    ${pagedTable("Certificates", COLUMNS, pageOf(rows), empty("search", "No certificate matches"))}
  </section>`;
}

/**
 * Most urgent first. Balancers with the same certificate share a row; often only one of them knows of a failed order.
 * @param {Api.Certificate[]} certificates
 * @returns {Row[]}
 */
function rowsOf(certificates) {
  /** @type {Map<string, Api.Certificate & { balancers: string[] }>} */
  const merged = new Map();
  for (const certificate of certificates) {
    const key = [certificate.name, certificate.isAcme, certificate.expiresAt].join(" ");
    const row = merged.get(key) ?? { ...certificate, balancers: [] };
    merged.set(key, {
      ...row,
      error: row.error ?? certificate.error,
      balancers: [...row.balancers, certificate.balancer],
    });
  }
  const rows = [...merged.values()].map((row) => ({ ...row, ...conditionOf(row) }));
  return rows.sort((a, b) => URGENCY.indexOf(a.tone) - URGENCY.indexOf(b.tone) || a.name.localeCompare(b.name));
}

/**
 * @param {Api.Certificate} certificate
 * @returns {Condition}
 */
function conditionOf({ isAcme, expiresAt, error }) {
  const replace = "Replace it in `mesoform_balancer_certificates`, and run `mesoform up`";
  const advice = error ?? (isAcme ? "It is ordered once an instance behind this domain listens" : replace);
  if (!expiresAt)
    return error ? { tone: "bad", state: "order failed", advice } : { tone: "idle", state: "not issued", advice };
  const seconds = secondsUntil(expiresAt);
  if (seconds <= 0) return { tone: "bad", state: "expired", advice };
  if (error) return { tone: "warn", state: "renewal failed", advice };
  // A CA may issue certificates for a few days, which the balancers renew in time.
  if (!isAcme && seconds < EXPIRY_WARNING_SECONDS) return { tone: "warn", state: "expires soon", advice };
  return { tone: "good", state: "valid" };
}

/** @param {string} time */
function expiry(time) {
  const seconds = secondsUntil(time);
  return html`${seconds > 0 ? `in ${period(seconds)}` : `${period(-seconds)} ago`}<div class="muted">${fullTime(time)}</div>`;
}

/** @param {string} time */
function secondsUntil(time) {
  return (dateOf(time).getTime() - Date.now()) / 1000;
}
