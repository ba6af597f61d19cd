// Follows the feed of changes, which also tells whether the server can be reached.

import { refresh } from "./resources.js";
import { redraw } from "./state.js";
import { subscribe } from "./stream.js";

/** @type {{ loss?: { since: Date, message: string } }} */
export const connection = {};

export function followChanges() {
  let lastEvent = new Date();
  /** @type {import("./stream.js").Subscription<{ topics?: string[] }>} */
  const subscription = {
    path: "/mesoform/changes",
    // The first event of each connection names all topics.
    onEvent({ topics }) {
      lastEvent = new Date();
      if (connection.loss) redraw();
      connection.loss = undefined;
      refresh(topics ?? []);
    },
    onError({ message }) {
      connection.loss = { since: lastEvent, message };
      redraw();
    },
  };
  subscribe(subscription, new AbortController().signal);
}
