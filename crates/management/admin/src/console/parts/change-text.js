// A change of a site as sentences.

import * as format from "../lib/format.js";
import { urlOf } from "./domains.js";
import { ruleName, sentence } from "./rule-text.js";

/** Tables are the same whatever the order of their keys. */
const sorted = (_, value) =>
  value?.constructor === Object
    ? Object.fromEntries(
        Object.keys(value)
          .sort()
          .map((key) => [key, value[key]]),
      )
    : (value ?? undefined);
const textOf = (value) => JSON.stringify(value, sorted);
const isSame = (one, other) => textOf(one) === textOf(other);
const onlyIn = (list = [], other = []) =>
  list.filter((one) => !other.some((it) => isSame(one, it)));
const switched = (what, isOn) => `Switch ${what} ${isOn ? "on" : "off"}.`;

function changedRule(name, old, rule) {
  if (!isSame({ ...old, mode: rule.mode }, { ...rule, mode: rule.mode }))
    return `Change the rule ${name} to: ${sentence(rule)}`;
  return rule.mode === "count"
    ? `Only count the requests that the rule ${name} matches.`
    : `Switch the rule ${name} ${rule.mode ? "off" : "on"}: ${sentence(rule)}`;
}

function rules(before = [], after = []) {
  const [removed, added] = [onlyIn(before, after), onlyIn(after, before)];
  const nameIn = (list, rule) => ruleName(rule, list.indexOf(rule));
  if (removed.length === 1 && added.length === 1)
    return changedRule(nameIn(before, removed[0]), removed[0], added[0]);
  const moved = after.find((rule, at) => !isSame(rule, before[at]));
  if (removed.length + added.length === 0 && moved && before.length === after.length) {
    const other = before[after.indexOf(moved)];
    const from = before.findIndex((one) => isSame(one, moved));
    return `Move the rule ${ruleName(moved, from)} before ${nameIn(before, other)}.`;
  }
  return [
    ...removed.map((rule) => `Remove the rule ${nameIn(before, rule)}: ${sentence(rule)}`),
    ...added.map((rule) => `Add the rule ${nameIn(after, rule)}: ${sentence(rule)}`),
  ];
}

const SETTINGS = {
  rules,
  aliases: (before, after) => [
    ...onlyIn(after, before).map((host) => `Serve ${host}.`),
    ...onlyIn(before, after).map((host) => `Stop serving ${host}.`),
  ],
  origins: (before, after) => onlyIn(after, before).map((one) => `Fetch from ${urlOf(one)}.`),
  origin_responses(before, after) {
    const added = onlyIn(after, before);
    return added.length > 0
      ? added.map(
          (one) => `Cache ${one.path_pattern} for ${format.duration(one.default_ttl_seconds)}.`,
        )
      : onlyIn(before, after).map((one) => `Remove the TTL of ${one.path_pattern}.`);
  },
  logging: (_, after) => switched("access logs", after && after.enabled !== false),
  images: (_, after) => switched("the optimization of images", after),
  // The switch for images sets it too.
  nextjs_images: () => [],
  viewer_certificate: () => "Order certificates for its domains.",
  default_cache_behavior: (before, after) =>
    before?.viewer_protocol_policy === after?.viewer_protocol_policy
      ? "Change its default behavior."
      : "Redirect HTTP to HTTPS.",
};

/** What differs between two documents of a site, as the forms change them. */
export function changeSentences(before, after) {
  const keys = Object.keys({ ...before, ...after }).filter((it) => !isSame(before[it], after[it]));
  return keys.flatMap(
    (key) =>
      SETTINGS[key]?.(before[key] ?? undefined, after[key] ?? undefined) ??
      `Change its ${key.replaceAll("_", " ")}.`,
  );
}
