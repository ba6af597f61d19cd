// Functions on app definitions.

/** Fields of a response that are no part of the definition. */
const STATE_FIELDS = /^(version|versionInfo|deployments|lastTaskFailure|taskStats|tasks[A-Za-z]*)$/;

/** @typedef {(string | number)[]} Path */

/**
 * A copy of the fields that users can set.
 * @param {Definition} app
 * @returns {Definition}
 */
export function definitionOf(app) {
  return structuredClone(Object.fromEntries(Object.entries(app).filter(([name]) => !STATE_FIELDS.test(name))));
}

/**
 * @param {unknown} value
 * @returns {value is Definition}
 */
export function isObject(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** @param {unknown} value */
export function isPod(value) {
  return isObject(value) && Array.isArray(value.containers) && value.containers.length > 0;
}

/**
 * @param {Definition} definition
 * @param {Path} path
 * @returns {unknown}
 */
export function valueAt(definition, path) {
  return path.reduce((value, key) => value?.[key], definition);
}

/**
 * Sets a field, and creates the objects that lead to it. `undefined` removes the field.
 * @param {Definition} definition
 * @param {Path} path
 * @param {unknown} value
 */
export function setValue(definition, [key = "", ...rest], value) {
  if (rest.length > 0) {
    if (typeof definition[key] !== "object" || definition[key] === null) {
      if (value === undefined) return;
      definition[key] = typeof rest[0] === "number" ? [] : {};
    }
    setValue(definition[key], rest, value);
  } else if (value !== undefined) definition[key] = value;
  else if (Array.isArray(definition)) definition.splice(Number(key), 1);
  else delete definition[key];
}

/**
 * A path as in the API's errors: `/healthChecks(0)/path`.
 * @param {Path} path
 */
export function errorPath(path) {
  return path.map((key) => (typeof key === "number" ? `(${key})` : `/${key}`)).join("");
}

/**
 * The fields that differ between two versions of an app.
 * @param {Definition} before
 * @param {Definition} after
 * @returns {Api.Difference[]}
 */
export function differences(before, after) {
  const [old, current] = [new Map(leaves(definitionOf(before), "")), new Map(leaves(definitionOf(after), ""))];
  return [...new Set([...current.keys(), ...old.keys()])]
    .map((field) => ({ field, before: old.get(field) ?? null, after: current.get(field) ?? null }))
    .filter((field) => JSON.stringify(field.before) !== JSON.stringify(field.after));
}

/**
 * All values with their paths. A list of plain values, such as `args` or a constraint, counts as one value.
 * @param {unknown} value
 * @param {string} path
 * @returns {[string, unknown][]}
 */
function leaves(value, path) {
  if (isObject(value))
    return Object.entries(value).flatMap(([key, item]) => leaves(item, path ? `${path}.${key}` : key));
  if (Array.isArray(value) && value.every((item) => typeof item === "object")) {
    return value.flatMap((item, index) => leaves(item, `${path}[${index}]`));
  }
  return [[path, value]];
}
