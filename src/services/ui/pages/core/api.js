// Requests to the service that has served the page. It relays them to other services.

/** Longer than the time for which a service waits for the leader. */
const TIMEOUT_MS = 60_000;

/** Marathon's codes for fields of a wrong type. */
const CODES = new Map([
  ["error.expected.jsarray", "must be a list"],
  ["error.expected.jsboolean", "must be true or false"],
  ["error.expected.jsnumber", "must be a number"],
  ["error.expected.jsobject", "must be an object"],
  ["error.expected.jsstring", "must be text"],
  ["error.path.missing", "is required"],
]);

/**
 * The kinds of risks that the user has accepted for the change that is being sent.
 * @type {Set<string>}
 */
export const allowedRisks = new Set();

/** @typedef {{ path: string, message: string }} Mistake */

export class ApiError extends Error {
  /**
   * @param {number} status 0 if there was no answer
   * @param {{ message?: string, details?: string | { path: string, errors: string[] }[], deployments?: object[],
   *   risks?: Api.Risk[] }} body
   */
  constructor(status, body) {
    super(body.message ?? `The server answered with status ${status}.`);
    this.status = status;
    /** Whether a running deployment prevents the change. */
    this.isLocked = status === 409 && body.deployments !== undefined;
    this.risks = body.risks ?? [];
    /** @type {Mistake[]} */
    this.mistakes = (Array.isArray(body.details) ? body.details : []).flatMap(({ path, errors }) =>
      errors.map((error) => ({ path, message: CODES.get(error) ?? error })),
    );
  }

  /** Whether the same request may succeed later. */
  get isTemporary() {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }

  /** @param {unknown} error */
  static from(error) {
    if (error instanceof ApiError) return error;
    return new ApiError(0, { message: "The server does not answer." });
  }
}

/**
 * Adds the parameters that have a value.
 * @param {string} path
 * @param {Record<string, string | number | boolean | null | undefined>} parameters
 */
export function withQuery(path, parameters) {
  const present = Object.entries(parameters).filter(([, value]) => value || value === 0);
  const query = present.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  return query.length > 0 ? `${path}?${query.join("&")}` : path;
}

/**
 * The path of an app or a group below `prefix`.
 * @param {string} prefix
 * @param {string} id
 */
export function pathOf(prefix, id) {
  return prefix + id.split("/").map(encodeURIComponent).join("/");
}

/**
 * The URL of a path of the API. It keeps a proxy's prefix, and drops a password in the page's address, which `fetch`
 * would refuse.
 * @param {string} path
 */
export function urlOf(path) {
  return new URL(`..${path}`, location.origin + location.pathname).href;
}

/**
 * Returns the successful response, or throws an `ApiError`.
 * @param {string} method
 * @param {string} path
 * @param {unknown} body
 * @param {AbortSignal} signal
 */
export async function send(method, path, body, signal) {
  const headers = { "Content-Type": "application/json" };
  const content = body === undefined ? {} : { headers, body: JSON.stringify(body) };
  const response = await fetch(urlOf(path), { method, signal, cache: "no-store", ...content });
  if (response.ok) return response;
  const text = await response.text();
  const isJson = response.headers.get("Content-Type")?.includes("json");
  throw new ApiError(response.status, isJson ? JSON.parse(text) : { message: text.slice(0, 300).trim() || undefined });
}

/**
 * Returns the JSON of the answer, or throws an `ApiError`.
 * @template T
 * @param {string} method
 * @param {string} path
 * @param {unknown} [body]
 * @param {AbortSignal} [cancel]
 * @returns {Promise<T>}
 */
export async function request(method, path, body, cancel) {
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(cancel ? [cancel] : [])]);
  try {
    const consent = [...allowedRisks].map((kind) => `&allow=${encodeURIComponent(kind)}`).join("");
    const query = method === "GET" ? "" : `${path.includes("?") ? "&" : "?"}risks=refuse${consent}`;
    const response = await send(method, path + query, body, signal);
    return JSON.parse((await response.text()) || "null");
  } catch (error) {
    throw ApiError.from(error);
  }
}

/**
 * Reads the JSON or YAML of an editor, or throws an `ApiError`.
 * @param {string} text
 * @returns {Promise<Definition>}
 */
export async function parseDefinition(text) {
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ""));
  } catch {
    return await request("POST", "/mesoform/yaml", text);
  }
}
