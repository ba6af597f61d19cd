// The sections of the form for an app.

import { isObject, setValue } from "../core/definition.js";
import { choice } from "../parts/layout.js";
import { html, nothing } from "../vendor/lit-html.js";
import { secretVariables } from "./secrets.js";

/** @import { Path } from "../core/definition.js" */
/** @import { Draft } from "./draft.js" */
/** @import { Fields } from "./fields.js" */

/** @type {[string, View][]} */
const KINDS = [
  ["image", "Container image"],
  ["command", "Command"],
];
const NETWORKS = { host: "The host's network", "container/bridge": "Bridge", container: "Named network" };
const PROTOCOLS = { tcp: "TCP", udp: "UDP", "udp,tcp": "TCP and UDP" };
const CHECKS = {
  HTTP: "HTTP",
  HTTPS: "HTTPS",
  TCP: "TCP",
  COMMAND: "Command",
  MESOS_HTTP: "HTTP from the agent",
  MESOS_HTTPS: "HTTPS from the agent",
  MESOS_TCP: "TCP from the agent",
};
const OPERATORS = ["UNIQUE", "GROUP_BY", "CLUSTER", "IS", "LIKE", "UNLIKE", "MAX_PER"];

/** Where definitions before Marathon 1.5 have their network and ports. */
const OLD_NETWORK_FIELDS = [
  ["ports"],
  ["ipAddress"],
  ["container", "docker", "network"],
  ["container", "docker", "portMappings"],
];

/**
 * What the form starts with.
 * @param {string} group
 */
export function newApp(group) {
  return {
    id: group && `${group}/`,
    instances: 1,
    cpus: 0.1,
    mem: 128,
    container: { type: "DOCKER", docker: {}, portMappings: [{ containerPort: 80, hostPort: 0 }] },
    networks: [{ mode: "container/bridge" }],
  };
}

/** @param {Fields} fields */
export function form(fields) {
  return [
    section("General", "What to run, and what each instance needs.", general(fields)),
    section("Network", "Each instance finds its ports in PORT0, PORT1 and so on.", network(fields)),
    section("Routes", "How the load balancer leads to the first port.", routes(fields)),
    section("Health checks", "Deployments wait for them. Instances that fail them are replaced.", checks(fields)),
    section(
      "Environment",
      "Variables for the program.",
      fields.pairs("variable", "env", { isShown: (value) => !isObject(value) }),
    ),
    section("Secrets", "Variables whose values are set on the page Secrets.", secretVariables(fields)),
    section("Data", "Each instance keeps its volumes, and so stays on its host.", persistentVolumes(fields)),
    section("Labels", "For the load balancer, DNS and your own tools.", fields.pairs("label", "labels", {})),
    section("Placement", "Which agents may run instances.", constraints(fields)),
    section("Files", "Folders of the host, and downloads to the sandbox.", files(fields)),
    section("Updates", "Shares of the instances, from 0 to 1.", updates(fields)),
    hasImage(fields.draft)
      ? section("Engine", "Options of docker run, without their dashes.", parameters(fields))
      : nothing,
  ];
}

/**
 * @param {string} title
 * @param {string} purpose
 * @param {View} controls
 */
function section(title, purpose, controls) {
  return html`<section class="form-section">
    <header><h2>${title}</h2><p class="muted">${purpose}</p></header>
    <div>${controls}</div>
  </section>`;
}

/** @param {Draft} draft */
function hasImage(draft) {
  return Boolean(draft.get(["container", "docker"]));
}

/** @param {Fields} fields */
function general(fields) {
  const { draft } = fields;
  const hint = draft.original ? "" : "Slashes put the app into groups.";
  const image = () =>
    fields.text("Image", ["container", "docker", "image"], { placeholder: "nginx:1.27", isWide: true });
  const command = hasImage(draft) ? "Optional. It replaces the command of the image." : "A shell runs it on the agent.";
  return html`<div class="fields">
    ${fields.text("ID", ["id"], { placeholder: "/shop/web", hint, isWide: true, isFixed: Boolean(draft.original) })}
    <div class="wide">${choice("Kind", KINDS, hasImage(draft) ? "image" : "command", (kind) => setKind(draft, kind))}</div>
    ${hasImage(draft) ? image() : nothing}
    ${fields.multiline("Command", ["cmd"], { hint: command, isWide: true })}
    ${fields.number("Instances", ["instances"], { placeholder: "1" })}
    ${fields.number("CPUs", ["cpus"], { placeholder: "1" })}
    ${fields.number("Memory (MiB)", ["mem"], { placeholder: "128" })}
    ${fields.number("Disk (MiB)", ["disk"], { placeholder: "0" })}
  </div>`;
}

/**
 * @param {Draft} draft
 * @param {string} kind
 */
function setKind(draft, kind) {
  const { definition } = draft;
  if (hasImage(draft) === (kind === "image")) return;
  if (kind === "image") {
    draft.set(["container"], { ...definition.container, type: "DOCKER", docker: {} });
    return;
  }
  setNetwork(draft, "host");
  const volumes = draft.list(["container", "volumes"]);
  draft.set(["container"], volumes.length > 0 ? { type: "MESOS", volumes } : undefined);
}

/** @param {Draft} draft */
function networkMode(draft) {
  return draft.get(["networks", 0, "mode"]) ?? "host";
}

/**
 * Also moves the ports, which have another field in the host's network than in the others.
 * @param {Draft} draft
 * @param {string} mode
 */
function setNetwork(draft, mode) {
  const { definition } = draft;
  if ((networkMode(draft) === "host") !== (mode === "host")) {
    const [from, to] = [portsPath(networkMode(draft)), portsPath(mode)];
    const ports = /** @type {Definition[]} */ (draft.list(from)).map((old) => {
      const number = old?.servicePort ?? old?.port ?? 0;
      const numbers = mode === "host" ? { port: number } : { containerPort: 0, hostPort: 0, servicePort: number };
      return { name: old?.name, protocol: old?.protocol, labels: old?.labels, ...numbers };
    });
    setValue(definition, from, undefined);
    setValue(definition, to, ports);
  }
  draft.set(["networks"], [{ mode }]);
}

/** @param {unknown} mode */
function portsPath(mode) {
  return mode === "host" ? ["portDefinitions"] : ["container", "portMappings"];
}

/** @param {Fields} fields */
function network(fields) {
  const { draft } = fields;
  if (OLD_NETWORK_FIELDS.some((path) => draft.get(path))) {
    return html`<p class="muted">This definition has its ports in an older format. Change them as JSON.</p>`;
  }
  const mode = networkMode(draft);
  /** @param {Path} port */
  const numbers = (port) =>
    mode === "host"
      ? fields.number("Service port", [...port, "port"], { hint: "0: any free one" })
      : [
          fields.number("Container port", [...port, "containerPort"]),
          fields.number("Host port", [...port, "hostPort"], { hint: "0: any free one" }),
        ];
  /** @param {Path} port */
  const row = (port) => [
    numbers(port),
    fields.select("Protocol", [...port, "protocol"], PROTOCOLS),
    fields.text("Name", [...port, "name"]),
  ];
  const selection = () => html`<div class="fields">
    ${fields.select("Network", ["networks", 0, "mode"], NETWORKS, (value) => setNetwork(draft, value))}
    ${mode === "container" ? fields.text("Name of the network", ["networks", 0, "name"]) : nothing}
    ${fields.remaining(["networks"])}
  </div>`;
  const added = mode === "host" ? { port: 0 } : { containerPort: 0, hostPort: 0 };
  return [hasImage(draft) ? selection() : nothing, fields.list("port", portsPath(mode), added, row)];
}

/** @param {Fields} fields */
function checks(fields) {
  const { draft } = fields;
  /** @param {Path} check */
  const row = (check) => {
    const protocol = String(draft.get([...check, "protocol"]) ?? "HTTP");
    const target =
      protocol === "COMMAND"
        ? fields.text("Command", [...check, "command", "value"])
        : [
            protocol.endsWith("TCP") ? nothing : fields.text("Path", [...check, "path"], { placeholder: "/" }),
            fields.number("Port index", [...check, "portIndex"], { placeholder: "0" }),
          ];
    return html`${fields.select("Protocol", [...check, "protocol"], CHECKS, (value) => setCheck(draft, check, value))}
      ${target}
      <div class="fields wide">
        ${fields.number("Interval (s)", [...check, "intervalSeconds"], { placeholder: "60" })}
        ${fields.number("Time-out (s)", [...check, "timeoutSeconds"], { placeholder: "20" })}
        ${fields.number("Grace period (s)", [...check, "gracePeriodSeconds"], { placeholder: "300" })}
        ${fields.number("Failures in a row", [...check, "maxConsecutiveFailures"], { placeholder: "3" })}
      </div>`;
  };
  const added = { protocol: "HTTP", path: "/", intervalSeconds: 5, timeoutSeconds: 3, gracePeriodSeconds: 60 };
  return fields.list("health check", ["healthChecks"], added, row);
}

/**
 * Also removes the fields that the protocol does not have.
 * @param {Draft} draft
 * @param {Path} check
 * @param {string} protocol
 */
function setCheck(draft, check, protocol) {
  const unused = protocol === "COMMAND" ? ["portIndex", "port", "ipProtocol"] : ["command"];
  if (!protocol.includes("HTTP")) unused.push("path", "ignoreHttp1xx");
  for (const name of unused) setValue(draft.definition, [...check, name], undefined);
  draft.set([...check, "protocol"], protocol);
}

/** @param {Fields} fields */
function constraints(fields) {
  const { draft } = fields;
  const operators = Object.fromEntries(OPERATORS.map((name) => [name, name]));
  /** @param {Path} path */
  const row = (path) => {
    const [field, , ...value] = draft.list(path);
    const setOperator = (/** @type {string} */ name) =>
      draft.set(path, [field, name, ...(name === "UNIQUE" ? [] : value)]);
    return [
      fields.text("Attribute", [...path, 0]),
      fields.select("Operator", [...path, 1], operators, setOperator),
      draft.get([...path, 1]) === "UNIQUE" ? nothing : fields.text("Value", [...path, 2]),
    ];
  };
  return fields.list("constraint", ["constraints"], ["hostname", "UNIQUE"], row);
}

/** @param {Fields} fields */
function files(fields) {
  /** @param {Path} path */
  const source = (path) => {
    if (fields.draft.get([...path, "external"])) return fields.text("External volume", [...path, "external", "name"]);
    return fields.text("Path on the host", [...path, "hostPath"]);
  };
  /** @param {Path} path */
  const volume = (path) => [
    source(path),
    fields.text("Path in the container", [...path, "containerPath"]),
    fields.select("Access", [...path, "mode"], { RW: "Read and write", RO: "Read only" }),
  ];
  return [
    fields.draft.get(["container"])
      ? fields.list("volume", ["container", "volumes"], { mode: "RO" }, volume, {
          isShown: (item) => !isPersistent(item),
        })
      : nothing,
    fields.list("download", ["fetch"], {}, (path) => fields.text("URL", [...path, "uri"])),
  ];
}

/** @param {unknown} volume */
function isPersistent(volume) {
  return isObject(volume) && Boolean(volume.persistent);
}

/** @param {Fields} fields */
function persistentVolumes(fields) {
  const { draft } = fields;
  /** @param {Path} path */
  const row = (path) => [
    fields.text("Path of the data", [...path, "containerPath"], {
      placeholder: hasImage(draft) ? "/var/lib/data" : "data",
    }),
    fields.number("Size (MiB)", [...path, "persistent", "size"]),
  ];
  // The stored strategies of an app without volumes would be refused.
  const beforeAdding = () => {
    if (draft.list(["container", "volumes"]).some(isPersistent)) return;
    for (const name of ["upgradeStrategy", "unreachableStrategy"]) setValue(draft.definition, [name], undefined);
    draft.definition.container ??= { type: "MESOS" };
  };
  return fields.list("persistent volume", ["container", "volumes"], { mode: "RW", persistent: { size: 1024 } }, row, {
    isShown: isPersistent,
    beforeAdding,
  });
}

/** @param {Fields} fields */
function routes(fields) {
  const exposure = ["labels", "MESOFORM_EXPOSE"];
  const options = { "": "The cluster's default", true: "Everyone", false: "Only the cluster" };
  return html`<div class="fields">
    ${fields.select("Reachable by", exposure, options, (value) => fields.draft.set(exposure, value || undefined))}
    ${fields.text("Domains", ["labels", "HAPROXY_0_VHOST"], { placeholder: "example.com,www.example.com" })}
    ${fields.text("Path prefix", ["labels", "HAPROXY_0_PATH"], { placeholder: "/" })}
  </div>`;
}

/** @param {Fields} fields */
function parameters(fields) {
  /** @param {Path} path */
  const row = (path) => [
    fields.text("Option", [...path, "key"], { placeholder: "shm-size" }),
    fields.text("Value", [...path, "value"]),
  ];
  return fields.list("option", ["container", "docker", "parameters"], {}, row);
}

/** @param {Fields} fields */
function updates(fields) {
  return html`<div class="fields">
    ${fields.number("Keep at least", ["upgradeStrategy", "minimumHealthCapacity"], { placeholder: "1" })}
    ${fields.number("Add at most", ["upgradeStrategy", "maximumOverCapacity"], { placeholder: "1" })}
  </div>`;
}
