// What an empty cluster shows.

import { address, go } from "../core/address.js";
import { ApiError, request } from "../core/api.js";
import { isReadOnly } from "../core/session.js";
import { button, empty } from "../parts/layout.js";
import { announce } from "../parts/messages.js";
import { html } from "../vendor/lit-html.js";

/** The same as `examples/hello.json`. It needs no container engine and no download. */
const EXAMPLE = {
  id: "/hello",
  cmd: 'exec "$MESOFORM_EXECUTABLE" hello --port $PORT0',
  instances: 2,
  cpus: 0.1,
  mem: 64,
  labels: { MESOFORM_EXPOSE: "true" },
  healthChecks: [{ protocol: "HTTP", path: "/health", intervalSeconds: 2, timeoutSeconds: 1, gracePeriodSeconds: 30 }],
};

async function startExample() {
  try {
    await request("POST", "/v2/apps", EXAMPLE);
    announce(`Deploying ${EXAMPLE.id}`);
    go(address(["apps", EXAMPLE.id]));
  } catch (error) {
    announce(ApiError.from(error).message, "bad");
  }
}

export function firstApp() {
  if (isReadOnly()) return empty("app", "No apps yet");
  return empty(
    "app",
    "Run your first app",
    "An app is a container image or a command that the cluster keeps running. The example is a small web server.",
    html`${button("Start the example", startExample, "primary")}<a class="button" href="#/new">Create your own</a>`,
  );
}
