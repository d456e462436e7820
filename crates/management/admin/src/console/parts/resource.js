// What the views of one resource share: their heading with tabs, and differences between versions.

import { get, segments, withQuery } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { heading, notice } from "../lib/widgets.js";
import { resourceUrl, settingsUrl, siteUrl } from "./links.js";

export const resourcePath = (kind, name) => segments`/v1/resources/${kind}/${name}`;
export const noun = (kind) => (kind === "distribution" ? "site" : kind.replaceAll("_", " "));

export function resourceHeading(page, kind, name, about, ...controls) {
  const isSite = kind === "distribution";
  const tabs = [
    isSite && ["Traffic", siteUrl(name)],
    isSite && ["Cache", `${siteUrl(name)}/cache`],
    isSite && ["Health", `${siteUrl(name)}/health`],
    isSite && page.can("write") && ["Settings", settingsUrl(name)],
    ["Configuration", resourceUrl(kind, name)],
    ["History", `${resourceUrl(kind, name)}/history`],
  ];
  const tab = ([text, href]) =>
    h("a", { href, "aria-current": href === `#${page.path}` && "page" }, text);
  const purge =
    isSite &&
    page.can("purge") &&
    h("a", { class: "button", href: withQuery("#/purge", { site: name }) }, "Purge");
  return [
    heading(name, about, controls, purge),
    h("nav", { class: "tabs", "aria-label": `This ${noun(kind)}` }, tabs.filter(Boolean).map(tab)),
  ];
}

/** Lines such as `key: old -> new` and `key: removed a; added b`, with old and new set apart. */
export function differences(lines) {
  const line = (text) => {
    const [, key, rest] = text.match(/^(.*?): (.*)$/s) ?? [];
    if (!key) return h("li", text);
    const [, old, now] =
      rest.match(/^(.*?) -> (.*)$/s) ??
      rest.match(/^(?:removed (.*?))?(?:(?:^|; )added (.*))?$/s) ??
      [];
    return h(
      "li",
      h("span", key),
      old && h("del", old),
      now && h("ins", now),
      !old && !now && h("em", rest),
    );
  };
  return h("ul", { class: "differences" }, lines.map(line));
}

/** Puts a failed `if_version` into words that say what to do. */
export function explainConflict(error, next) {
  if (error.status !== 412) throw error;
  throw new Error(`Somebody else has changed this meanwhile, so nothing was written. ${next}`);
}

/** A rollout does not change a version, so `if_version` does not protect it from a write. */
export async function rolloutWarning(changes) {
  const names = changes.map(({ kind, name }) => `${kind.replaceAll("_", " ")} ${name}`);
  const { rollouts } = await get("/v1/rollouts");
  const isEnded = (one) =>
    one.state === "running" && one.resources.some((it) => names.includes(it));
  return rollouts
    .filter(isEnded)
    .map(({ id, author }) =>
      notice(
        "warning",
        `This ends rollout ${id}${author ? ` of ${author}` : ""}, and drops its change.`,
      ),
    );
}
