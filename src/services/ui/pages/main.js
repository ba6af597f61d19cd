// The page is one function of the address and of the loaded data. Every change draws it again, and lit-html updates
// only the nodes that differ. Values in templates become text or attributes, never markup.
//
// Each folder imports only those after it:
//   shell/    the frame around the screens, the routes, the keyboard
//   editor/   the form and the JSON editor for apps
//   apps/     screens for apps, groups and deployments
//   jobs/     screens for jobs and their runs
//   cluster/  screens for agents, tasks and frameworks
//   parts/    tables, dialogs, charts and other parts of screens
//   core/     requests, state, addresses, formats
//
// To add a screen, write a function that returns `Content`, and add it to `shell/routes.js` and to `files.rs`.

import { followChanges } from "./core/changes.js";
import { redraw, startDrawing } from "./core/state.js";

import { frame } from "./shell/frame.js";
import { applyTheme } from "./shell/settings.js";
import { handleKey } from "./shell/shortcuts.js";

applyTheme();
followChanges();
startDrawing(frame);
addEventListener("hashchange", redraw);
addEventListener("keydown", handleKey);
// Keeps texts such as "3 min ago" current.
setInterval(redraw, 5000);
