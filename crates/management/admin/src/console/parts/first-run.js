// What to do next in a mesh without sites, or without traffic.

import { get } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { command, empty, link } from "../lib/widgets.js";

export const noSites = (page) =>
  empty(
    "No sites yet",
    "A site tells Shoal which hosts to serve, and from which origin. ",
    page.can("write")
      ? [link("#/new-site", "Create one here"), ", or from a file:"]
      : "Somebody with the right to write creates one with:",
    command("shoal apply -f site.toml"),
  );

/** The steps to the first request for the site `name`, or for any. */
export async function firstSteps(page, name) {
  const first = name ?? (await get("/v1/distribution-names", { limit: 1 })).names[0];
  if (!first) return h("div", { class: "card" }, noSites(page));
  const [{ nodes }, { distributions }] = await Promise.all([
    get("/v1/status"),
    get("/v1/distributions", { names: first }),
  ]);
  const edge = nodes.find((node) => node.alive && node.http);
  const address = edge?.http.replace(/^(0\.0\.0\.0|\[::\])/, location.hostname) ?? "EDGE";
  const alias = distributions[0]?.aliases.find((one) => !one.includes("*"));
  return h(
    "div",
    { class: "card" },
    empty(
      "No requests in this time range",
      "Choose a longer range, or send a request through an edge. The charts appear within seconds.",
      command(`curl -I ${alias ? `-H 'Host: ${alias}' ` : ""}http://${address}/`),
    ),
  );
}
