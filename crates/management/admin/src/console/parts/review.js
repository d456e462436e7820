// The second step of every form: the mesh checks the change, and the user sees it before it applies.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import * as toml from "../lib/toml.js";
import { folded, notice } from "../lib/widgets.js";
import { changeSentences } from "./change-text.js";
import { differences, explainConflict, resourcePath, rolloutWarning } from "./resource.js";
import { withRuleNames } from "./rule-text.js";

const RETRY = "Submit the form again.";

/** The user has seen no file, so the place in it means nothing. */
const withoutPlace = ({ message }) => message.replace(/^(site|distribution)\[0\]\.?:? ?/, "");

/**
 * Reviews and writes `site`, which has the keys of a site's file. It was made from the document
 * `before` with this `version`, if it exists. `notes` are shown too, `isExpected` hides warnings, and `first` runs
 * before the write. Resolves to null if the user cancels.
 */
export async function review(site, { before, version, notes, isExpected = () => false, first }) {
  // A stored document has all its keys, and must get no defaults.
  const text = toml.file(version ? "distribution" : "site", site);
  const report = await send("POST", "/v1/site-file/check", { toml: text });
  if (report.error) throw new Error(withoutPlace(report.error));
  const [planned] = report.changes;
  if (!version && !planned?.change.if_absent)
    throw new Error(`The site ${site.name} exists: choose another name.`);
  if (!planned && !first) throw new Error("The site has these settings already.");
  if (planned && planned.change.if_version !== version) explainConflict({ status: 412 }, RETRY);
  const changes = report.changes.map(({ change }) => change);
  const warnings = report.warnings.map(withoutPlace).filter((one) => !isExpected(one));
  const after = planned?.change.document;
  const sentences = version
    ? changeSentences(before, after ?? before)
    : [`Serve ${site.domains.join(", ")} from ${site.origin}${site.https ? ", with HTTPS" : ""}.`];
  return confirm({
    title: `${version ? "Change" : "Create"} the site ${site.name}?`,
    body: [
      sentences.map((one) => h("p", one)),
      notes,
      warnings.map((warning) => notice("warning", withRuleNames(warning, after ?? site))),
      await rolloutWarning(changes),
      planned &&
        folded(
          "As TOML",
          version
            ? differences(planned.differences)
            : h("pre", { class: "file", tabindex: 0 }, text),
        ),
    ],
    action: "Apply",
    async run() {
      await first?.();
      if (!planned) return true;
      return send("POST", "/v1/resources", { changes }).catch((error) =>
        explainConflict(error, RETRY),
      );
    },
  });
}

/** Reviews and writes what `edit` does to the present document of the site `name`. */
export async function change(name, edit, options) {
  const { document: site, version } = await get(resourcePath("distribution", name));
  const before = structuredClone(site);
  await edit(site);
  // A file must say that a behavior needs no signature, and a document does not.
  for (const behavior of site.cache_behaviors ?? []) behavior.trusted_key_groups ??= [];
  return review(site, { before, version, ...options });
}
