// Badges for the state of nodes and origins, and for what became of a request.

import { badge } from "../lib/widgets.js";

const OUTCOME_TONES = {
  hit: "good",
  stale: "good",
  revalidated: "good",
  miss: "info",
  refused: "warning",
  failed: "bad",
};

/** The tone and the word for a node of `/v1/status`. */
export function nodeState(node) {
  if (!node.alive) return ["bad", "dead"];
  if (node.fenced) return ["warning", "no lease"];
  if (node.draining) return ["warning", "draining"];
  return node.log_fault ? ["warning", "log fault"] : ["good", "serving"];
}

/** The same for an origin of `/v1/origins`. `troubles` are those of `/v1/traffic`. */
export function originState(origin, troubles) {
  const trouble = `origin/${origin.distribution}/${origin.origin}`;
  if (origin.avoided_by.length > 0 || troubles.some(({ id }) => id === trouble))
    return ["bad", "failing"];
  return origin.requests.origin > 0 ? ["good", "healthy"] : ["", "not asked yet"];
}

export const outcomeBadge = (outcome) => badge(OUTCOME_TONES[outcome] ?? "", outcome);

export const statusBadge = (status) =>
  badge(
    status >= 500 ? "bad" : status >= 400 ? "warning" : status >= 300 ? "info" : "good",
    status,
  );
