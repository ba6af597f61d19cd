// The variables that get the value of a secret. Each has an entry in `env`, and one in `secrets`.

import { isObject } from "../core/definition.js";
import { load } from "../core/resources.js";

/** @param {import("./fields.js").Fields} fields */
export function secretVariables(fields) {
  const { draft } = fields;
  /** @type {Api.SecretList | undefined} */
  const known = load("/mesoform/secrets", { on: ["apps"] }).data;
  const sources = Object.fromEntries([["", "Choose…"], ...(known?.secrets ?? []).map(({ name }) => [name, name])]);
  return fields.pairs("secret", "env", {
    isShown: isObject,
    create() {
      let number = 0;
      while (draft.get(["secrets", `secret${number}`])) number++;
      draft.set(["secrets", `secret${number}`], {});
      return { secret: `secret${number}` };
    },
    control: ({ secret }) => fields.select("Secret", ["secrets", secret, "source"], sources),
    afterRemoval({ secret }) {
      const isUsed = JSON.stringify(draft.definition).includes(`"secret":${JSON.stringify(secret)}`);
      if (!isUsed) draft.set(["secrets", secret], undefined);
    },
  });
}
