// The second step of every form: the mesh checks the change, and the user sees it before it applies.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import * as toml from "../lib/toml.js";
import { notice } from "../lib/widgets.js";
import { differences, explainConflict, resourcePath, rolloutWarning } from "./resource.js";

const RETRY = "Submit the form again.";

/** The user has seen no file, so the place in it means nothing. */
const withoutPlace = ({ message }) => message.replace(/^site\[0\]\.?:? ?/, "");

/**
 * Reviews and writes `site`, which has the keys of a site's file. `version` is the one that it was
 * made from, if it exists. `notes` are shown too, `isExpected` hides warnings, and `first` runs
 * before the write. Resolves to null if the user cancels.
 */
export async function review(site, { version, notes, isExpected = () => false, first }) {
  const text = toml.file("site", site);
  const report = await send("POST", "/v1/site-file/check", { toml: text });
  if (report.error) throw new Error(withoutPlace(report.error));
  const [planned] = report.changes;
  if (!version && !planned?.change.if_absent)
    throw new Error(`The site ${site.name} exists: choose another name.`);
  if (!planned && !first) throw new Error("The site has these settings already.");
  if (planned && planned.change.if_version !== version) explainConflict({ status: 412 }, RETRY);
  const changes = report.changes.map(({ change }) => change);
  const warnings = report.warnings.map(withoutPlace).filter((one) => !isExpected(one));
  return confirm({
    title: `${version ? "Change" : "Create"} the site ${site.name}?`,
    body: [
      version
        ? planned && differences(planned.differences)
        : h("pre", { class: "file", tabindex: 0 }, text),
      notes,
      warnings.map((warning) => notice("warning", warning)),
      await rolloutWarning(changes),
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
  await edit(site);
  return review(site, { version, ...options });
}
