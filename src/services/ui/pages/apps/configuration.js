// The tab of an app with its definition.

import { address, parameter, setParameters } from "../core/address.js";
import { definitionOf, isPod } from "../core/definition.js";
import { mebibytes, number } from "../core/format.js";
import { isReadOnly } from "../core/session.js";
import { card, choice, code, facts, lines, link, whenLoaded } from "../parts/layout.js";
import { html, nothing } from "../vendor/lit-html.js";
import { loadDefinition } from "./data.js";

/** @type {[string, View][]} */
const FORMATS = [
  ["", "Summary"],
  ["json", "JSON"],
];

/** @param {Api.AppStatus} app */
export function configuration({ id }) {
  const format = parameter("format");
  /** @param {Definition | null} app */
  const show = (app) => {
    if (!app) return nothing;
    if (!format) return isPod(app) ? podSummary(app) : summary(app);
    return html`<pre class="card text">${JSON.stringify(definitionOf(app), null, 2)}</pre>`;
  };
  return html`<div>${choice("Format", FORMATS, format, (value) => setParameters({ format: value }))}</div>
    ${whenLoaded(loadDefinition(id), show)}`;
}

/**
 * @param {Definition[] | undefined} items
 * @param {(item: Definition) => View} view
 */
function each(items, view) {
  return lines((items ?? []).map(view));
}

/** @param {Definition} app */
function summary(app) {
  const { container, upgradeStrategy } = app;
  const percent = (/** @type {number} */ share) => `${number(100 * share)} % of the instances`;
  const program = facts([
    ["Image", code(container?.docker?.image)],
    ["Command", code(app.cmd)],
    ["Arguments", code(app.args && JSON.stringify(app.args))],
    ["User", app.user],
    ["Instances", number(app.instances)],
    ["CPUs", number(app.cpus)],
    ["Memory", mebibytes(app.mem)],
    ["Disk", app.disk > 0 ? mebibytes(app.disk) : ""],
    ["Files", each(app.fetch, (file) => code(file.uri))],
    ["Volumes", each(container?.volumes, volume)],
  ]);
  const network = facts([
    ["Network", each(app.networks, ({ mode, name }) => name ?? mode)],
    ["Ports", each(container?.portMappings?.length ? container.portMappings : app.portDefinitions, port)],
    ["Health checks", app.healthChecks.length > 0 ? each(app.healthChecks, healthCheck) : "none"],
    ["Constraints", each(app.constraints, (constraint) => code(constraint.join(" ")))],
    ["Depends on", lines((app.dependencies ?? []).map((/** @type {string} */ id) => link(id, "apps", id)))],
    ["Kept in an update", percent(upgradeStrategy.minimumHealthCapacity)],
    ["Added in an update", percent(upgradeStrategy.maximumOverCapacity)],
  ]);
  return html`<div class="columns">
    ${card("Program and resources", program)}${card("Network and placement", network)}
    ${pairs("Environment", app.env, (_, value) => variable(value))}
    ${pairs("Labels", app.labels, labelLink)}
  </div>`;
}

/** @param {Definition} pod */
function podSummary(pod) {
  /** @param {Definition} constraint */
  const rule = ({ fieldName, operator, value = "" }) => code(`${fieldName} ${operator} ${value}`.trim());
  const shared = facts([
    ["Instances", number(pod.scaling.instances)],
    ["Network", each(pod.networks, ({ mode, name }) => name ?? mode)],
    ["Volumes", each(pod.volumes, podVolume)],
    ["Constraints", each(pod.scheduling.placement.constraints, rule)],
  ]);
  return html`<div class="columns">
    ${card("Pod", shared)}${pod.containers.map(containerCard)}
    ${pairs("Environment", pod.environment, (_, value) => variable(value))}
    ${pairs("Labels", pod.labels, labelLink)}
  </div>`;
}

/** @param {Definition} container */
function containerCard({
  name,
  image,
  exec,
  resources,
  endpoints,
  volumeMounts,
  healthCheck: check,
  environment = {},
}) {
  const command = (/** @type {Definition | undefined} */ it) => it && (it.shell ?? JSON.stringify(it.argv));
  const checked = check && (check.http?.endpoint ?? check.tcp?.endpoint ?? command(check.exec.command));
  const variables = Object.entries(environment).map(([key, value]) => html`${key} ${variable(value)}`);
  return card(
    `Container ${name}`,
    facts([
      ["Image", code(image?.id)],
      ["Command", code(command(exec?.command))],
      ["CPUs", number(resources.cpus)],
      ["Memory", mebibytes(resources.mem)],
      [
        "Endpoints",
        each(endpoints, (endpoint) => port({ ...endpoint, protocol: endpoint.protocol?.join("+") ?? "tcp" })),
      ],
      [
        "Mounts",
        each(volumeMounts, (it) =>
          volume({ hostPath: it.name, containerPath: it.mountPath, mode: it.readOnly && "RO" }),
        ),
      ],
      ["Health check", check ? html`${code(checked)} every ${check.intervalSeconds} s` : "none"],
      ["Environment", lines(variables)],
    ]),
  );
}

/** @param {Definition} volume */
function podVolume({ name, host, secret, persistent }) {
  const kept = persistent && `persistent, ${mebibytes(persistent.size)}`;
  return html`${code(name)} ${host ?? (secret && `secret ${secret}`) ?? kept ?? "ephemeral"}`;
}

/** @param {Definition[string]} value */
function variable(value) {
  if (value.secret || !value || isReadOnly()) return code(value.secret ? `secret ${value.secret}` : value || '""');
  return html`<details><summary class="muted">Show the value</summary>${code(value)}</details>`;
}

/**
 * @param {string} title
 * @param {Definition | undefined} values
 * @param {(name: string, value: Definition[string]) => View} view
 */
function pairs(title, values, view) {
  const entries = Object.entries(values ?? {});
  if (entries.length === 0) return nothing;
  const hint = title === "Environment" && isReadOnly() ? html`<span class="muted">Values need full access</span>` : "";
  return card(title, facts(entries.map(([name, value]) => [name, view(name, value)])), hint);
}

/**
 * @param {string} name
 * @param {string} value
 */
function labelLink(name, value) {
  const href = address(["apps"], { label: value ? `${name}=${value}` : name });
  return html`<a href=${href} title="Show all apps with this label">${value || '""'}</a>`;
}

/** @param {Definition} volume */
function volume({ hostPath, secret, persistent, external, containerPath, mode }) {
  const named = external ? `external volume ${external.name}` : (hostPath ?? `secret ${secret}`);
  const source = persistent ? `${persistent.size} MiB persistent` : code(named);
  return html`${source} at ${code(containerPath)}${mode === "RO" ? ", read-only" : ""}`;
}

/** @param {Definition} port */
function port({ name, protocol, containerPort, hostPort, servicePort, port }) {
  const details = [
    protocol,
    containerPort && `container port ${containerPort}`,
    hostPort && `host port ${hostPort}`,
    (servicePort ?? port) && `service port ${servicePort ?? port}`,
  ];
  return `${name ? `${name}: ` : ""}${details.filter(Boolean).join(", ")}`;
}

/** @param {Definition} check */
function healthCheck({ protocol, path, command, intervalSeconds }) {
  return html`${protocol} ${code(command?.value ?? path)} every ${intervalSeconds} s`;
}
