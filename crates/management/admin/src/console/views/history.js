// The versions of a resource with their differences, and rollback to one of them.

import { get, send, withQuery } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import {
  badge,
  button,
  card,
  checkbox,
  link,
  loading,
  muted,
  notice,
  time,
} from "../lib/widgets.js";
import {
  differences,
  explainConflict,
  resourceHeading,
  resourcePath,
  rolloutWarning,
} from "../parts/resource.js";

const POLL_SECONDS = 10;

export function history(page) {
  const { kind, name } = page.params;
  const path = resourcePath(kind, name);
  const [list, outcome] = [h("div", loading()), h("div", { class: "stack", role: "status" })];
  const rollBack = async (to) => {
    // The version is read first, so that the difference shown is never older than it.
    const { resources } = await get(`/v1/resources/${kind}`, { names: name });
    const request = { to, if_version: resources[0]?.version };
    const preview = await send("POST", withQuery(`${path}/rollback`, { dry_run: true }), request);
    const result = await confirm({
      title: `Roll ${name} back to version ${to}?`,
      body: [
        preview.differences.length > 0
          ? differences(preview.differences)
          : h("p", "It is the same as the current version."),
        await rolloutWarning([{ kind, name }]),
        page.can("purge") && checkbox("purge", "Also purge everything of the sites that change"),
      ],
      action: "Roll back",
      isDestructive: true,
      run: ({ purge }) =>
        send("POST", `${path}/rollback`, { ...request, purge: purge ? ["/*"] : [] }).catch(
          (error) => explainConflict(error, "Cancel to see their change."),
        ),
    });
    patch(outcome, result && notice("good", `Version ${to} was written again, as a new version.`));
    refresh();
  };
  const version = (one, at) => {
    const onclick = () =>
      rollBack(one.version).catch((error) => patch(outcome, notice("bad", error.message)));
    return h(
      "li",
      badge(at === 0 ? "good" : "", `version ${one.version}`),
      h(
        "div",
        h(
          "p",
          h("strong", format.capitalized(one.change)),
          " ",
          muted(one.time && time(one.time), one.author && ` by ${one.author}`),
        ),
        one.differences.length > 0 && differences(one.differences),
      ),
      at === 0
        ? muted("current")
        : one.change !== "deleted" &&
            page.can("write") &&
            button(`Roll back to ${one.version}…`, onclick),
    );
  };
  const rollout = (one) =>
    notice(
      one.state === "running" ? "info" : "warning",
      link("#/rollouts", `Rollout ${one.id}`),
      one.state === "running"
        ? " is running: a write ends it."
        : [" was rolled back ", time(one.since), `: ${one.reason}`],
    );
  const refresh = page.poll(POLL_SECONDS, async () => {
    const { versions, rollouts = [] } = await get(`${path}/history`);
    patch(
      list,
      h("div", { class: "stack" }, rollouts.filter((one) => one.state !== "promoted").map(rollout)),
      h("ol", { class: "items" }, versions.toReversed().map(version)),
      versions.length === 1 &&
        h("p", muted("After the next change, you can roll back to this version here.")),
    );
  });
  return [resourceHeading(page, kind, name), outcome, card("Versions", list)];
}
