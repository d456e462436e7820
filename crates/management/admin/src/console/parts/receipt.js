// Follows a purge, node by node, until it has reached its last level.

import { get, segments } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { badge, card, meter, muted, notice } from "../lib/widgets.js";

const LEVELS = ["committed", "applied", "fenced"];
const POLL_MS = 250;

export const levelBadge = (level) =>
  badge(level === "fenced" ? "good" : "info", level ?? "unknown");

/** What a purge covers, in words. */
export const scope = ({ first_scope, scopes }) =>
  scopes > 1 ? `${first_scope} and ${format.number(scopes - 1)} more` : first_scope;

function render(receipt, levelMax) {
  const { level, applied, pending, silent, expired } = receipt;
  const nodes = [
    ...applied.map(({ node, ms }) => [node, "good", `applied, ${format.milliseconds(ms)}`]),
    ...pending.map((node) => [node, "", "pending"]),
    ...silent.map((node) => [node, "warning", "unreachable"]),
    ...expired.map((node) => [node, "info", "lease expired"]),
  ].sort(([a], [b]) => a.localeCompare(b));
  const outcome = () => {
    const after =
      receipt.fenced_ms === null ? "" : ` after ${format.milliseconds(receipt.fenced_ms)}`;
    const how = receipt.invalidation?.effect === "soft" ? "as fresh" : "any more";
    if (level === "fenced")
      return notice("good", `Fenced${after}: no node serves these copies ${how}.`);
    if (level === levelMax)
      return notice(
        "info",
        "Applied by all live nodes. This site allows stale copies, so a node that is cut off may still serve them.",
      );
    return notice("warning", "Waiting until every node has applied it, or has lost its lease.");
  };
  return card(
    ["Receipt", levelBadge(level)],
    h("div", { role: "status" }, outcome()),
    meter(applied.length + expired.length, nodes.length),
    h(
      "ul",
      { class: "chips" },
      nodes.map(([node, tone, state]) => h("li", h("strong", node), badge(tone, state))),
    ),
    h(
      "p",
      muted(
        `Committed after ${format.milliseconds(receipt.committed_ms)}, as log entry ${receipt.log_index}.`,
      ),
    ),
  );
}

/** Shows `receipt` in `place`, and updates it until it has `levelMax` or `signal` is aborted. */
export async function followPurge(first, levelMax, place, signal) {
  // Later receipts count from the commit.
  const { committed_ms } = first;
  const fromSending = (later) => ({
    ...later,
    committed_ms,
    fenced_ms: later.fenced_ms === null ? null : later.fenced_ms + committed_ms,
    applied: later.applied.map(({ node, ms }) => ({ node, ms: ms + committed_ms })),
  });
  let receipt = first;
  while (!signal.aborted) {
    patch(place, render(receipt, levelMax));
    if (LEVELS.indexOf(receipt.level) >= LEVELS.indexOf(levelMax)) return;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    receipt = await get(segments`/v1/invalidations/${first.id}`)
      .then(fromSending)
      .catch((error) => {
        // During an election, no leader answers.
        if (error.status >= 500) return receipt;
        throw error;
      });
  }
}
