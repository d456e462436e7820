// All sites with their traffic and health, and the resources that they share.

import { get } from "../lib/api.js";
import { h } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table, text } from "../lib/table.js";
import { badge, card, heading, link, muted, time } from "../lib/widgets.js";
import { noSites } from "../parts/first-run.js";
import { resourceUrl, siteLink } from "../parts/links.js";
import { noun } from "../parts/resource.js";
import { originState } from "../parts/states.js";
import { VOLUME_COLUMNS } from "../parts/traffic.js";

const POLL_SECONDS = 10;
/** The kinds that can stand in a site's file, beside sites. */
const EDITABLE_KINDS = [
  "cache_policy",
  "origin_request_policy",
  "response_headers_policy",
  "public_key",
  "key_group",
  "field_level_encryption",
  "real_time_log_config",
];

const hosts = ({ aliases }) => aliases.map((alias) => (alias === "*" ? "any host" : alias));

function health(site, origins, troubles) {
  if (site.enabled === false) return ["warning", "disabled"];
  if (troubles.some(({ id }) => id === `errors/${site.name}`)) return ["bad", "errors"];
  const states = origins.map((origin) => originState(origin, troubles));
  return (
    states.find(([tone]) => tone === "bad") ??
    states.find(([tone]) => tone === "good") ?? ["", "not asked yet"]
  );
}

export function sites(page) {
  const table = new Table({
    label: "Sites",
    columns: [
      text(
        "Name",
        (site) => site.name,
        (site) => siteLink(site.name),
      ),
      text(
        "Hosts",
        (site) => site.hosts.join(" "),
        (site) => format.names(site.hosts, 2),
        "wrap",
      ),
      text(
        "Origins",
        (site) => site.health[1],
        (site) => badge(...site.health),
      ),
      ...VOLUME_COLUMNS,
    ],
    empty: () => noSites(page),
  });
  const others = new Table({
    label: "Policies, keys and lists",
    columns: [
      text(
        "Name",
        (one) => one.name,
        (one) => link(resourceUrl(one.kind, one.name), one.name),
      ),
      text("Kind", (one) => noun(one.kind)),
      { title: "Changed", cell: (one) => [time(one.time), one.author && ` by ${one.author}`] },
    ],
  });
  const othersCard = card("Policies, keys and lists", others.element);
  othersCard.hidden = true;
  let known = { versions: null, sites: [] };
  page.poll(POLL_SECONDS, async () => {
    const [{ resources }, traffic, { origins }] = await Promise.all([
      get("/v1/resources"),
      get("/v1/traffic", { minutes: 60 }),
      get("/v1/origins"),
    ]);
    // The documents of 1,000 sites are megabytes, so they are read only after a change.
    const versions = resources.map((one) => one.version).join();
    if (versions !== known.versions)
      known = { versions, sites: (await get("/v1/distributions")).distributions };
    const volumes = new Map(traffic.distributions.map((one) => [one.name, one]));
    const originsOf = Map.groupBy(origins, (origin) => origin.distribution);
    const rows = known.sites.map((site) => ({
      name: site.name,
      requests: 0,
      bytes: 0,
      ...volumes.get(site.name),
      hosts: hosts(site),
      health: health(site, originsOf.get(site.name) ?? [], traffic.troubles),
    }));
    const fails = (site) => site.health[0] === "bad";
    table.update(rows.sort((a, b) => fails(b) - fails(a) || b.requests - a.requests));
    const editable = resources.filter((one) => EDITABLE_KINDS.includes(one.kind));
    othersCard.hidden = editable.length === 0;
    others.update(editable);
  });
  return [
    heading(
      "Sites",
      null,
      page.can("write") && h("a", { class: "button primary", href: "#/new-site" }, "New site"),
    ),
    card(
      ["All sites", muted("last 1 h"), table.filter(page, "Filter by name or host")],
      table.element,
    ),
    othersCard,
  ];
}
