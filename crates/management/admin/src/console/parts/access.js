// The guards of a site that are no rules: countries, and those of its behaviors.

import { h } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { muted } from "../lib/widgets.js";

function ofBehavior(behavior) {
  const { trusted_key_groups: groups = [], fixed_response: fixed, functions } = behavior;
  const methods = behavior.allowed_methods ?? [];
  return [
    groups.length > 0 && `a signature from ${format.names(groups)}`,
    behavior.viewer_protocol_policy === "https-only" && "HTTPS only",
    behavior.viewer_protocol_policy === "redirect-to-https" && "HTTP is redirected",
    methods.length > 0 && !methods.includes("POST") && `only ${methods.join(", ")}`,
    fixed?.response_code >= 400 && `always ${fixed.response_code}`,
    functions?.viewer_request && `the function ${functions.viewer_request}`,
    behavior.field_level_encryption && `fields encrypted by ${behavior.field_level_encryption}`,
  ].filter(Boolean);
}

function ofSite({ enabled = true, geo_restriction: geo }) {
  const countries = geo && format.names(geo.locations, Infinity);
  return [
    !enabled && "The site is disabled: every viewer gets 403.",
    geo?.type === "whitelist" && `Only viewers in ${countries} get content.`,
    geo?.type === "blacklist" && `Viewers in ${countries} are refused.`,
  ].filter(Boolean);
}

export function access(site) {
  const behaviors = [...(site.cache_behaviors ?? []), site.default_cache_behavior];
  const guards = behaviors.map((one) => ofBehavior(one).join("; "));
  const paths = (at) => behaviors[at].path_pattern ?? "Other paths";
  const line = (text, at) => `${paths(at)}: ${text || "open"}.`;
  const isUniform = guards.every((one) => one === guards[0]);
  const ofPaths = isUniform ? [guards[0] && `All paths: ${guards[0]}.`] : guards.map(line);
  const lines = [...ofSite(site), ...ofPaths].filter(Boolean);
  const items = lines.map((one) => h("li", one));
  return [
    items.length > 0 && h("ul", { class: "settings" }, items),
    muted(
      items.length > 0
        ? "These hold besides the rules. Change them in Configuration."
        : "Only the rules restrict viewers.",
    ),
  ];
}
