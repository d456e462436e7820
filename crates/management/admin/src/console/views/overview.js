// The verdict, and the traffic of all sites that the caller may see.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table, text } from "../lib/table.js";
import { card, columns, empty, heading, link, notice } from "../lib/widgets.js";
import { firstSteps } from "../parts/first-run.js";
import { siteLink } from "../parts/links.js";
import { notificationsCard } from "../parts/notifications.js";
import { trafficPanel, VOLUME_COLUMNS } from "../parts/traffic.js";
import { verdict } from "../parts/verdict.js";

/** What `/v1/status` knows to be wrong beyond the troubles of `/v1/traffic`. */
function meshTroubles({ leader, nodes }) {
  const fenced = nodes.filter((node) => node.alive && node.fenced).map((node) => node.name);
  return [
    !leader && "the mesh has no leader: serving goes on, but purges and changes wait",
    leader &&
      fenced.length > 0 &&
      `${format.names(fenced)} ${fenced.length > 1 ? "have" : "has"} no lease`,
  ]
    .filter(Boolean)
    .map((what) => ({ what }));
}

function allIsWell({ nodes, distributions }) {
  const up = format.count(nodes.filter((node) => node.alive).length, "node");
  return distributions > 0
    ? `All is well: ${format.count(distributions, "site")} on ${up}.`
    : `The mesh is ready, with ${up}.`;
}

export function overview(page) {
  const top = h("div", { class: "stack", role: "status" });
  const notes = [h("span", { class: "muted" }), h("span", { class: "muted" })];
  const volumes = (label, cell) =>
    new Table({
      label,
      pageSize: 10,
      columns: [
        text(
          "Name",
          (one) => one.name,
          (one) => cell(one.name),
        ),
        ...VOLUME_COLUMNS,
      ],
      empty: () => empty("No requests", "The totals appear with the first request."),
    });
  const [sites, regions] = [volumes("Busiest sites", siteLink), volumes("Regions", String)];
  const showVerdict = async () => {
    const [status, { rollouts }] = await Promise.all([get("/v1/status"), get("/v1/rollouts")]);
    const running = rollouts.filter((one) => one.state === "running");
    patch(
      top,
      verdict(
        page,
        {
          ...latest,
          troubles: [
            ...latest.troubles,
            ...(latest.troubles.some(({ id }) => id === "quorum") ? [] : meshTroubles(status)),
          ],
        },
        allIsWell(status),
      ),
      running.length > 0 &&
        notice(
          "info",
          link("#/rollouts", format.count(running.length, "rollout")),
          " in progress.",
        ),
    );
  };
  let latest;
  const onTraffic = (traffic, range) => {
    latest = traffic;
    sites.update(traffic.distributions.toSorted((a, b) => b.requests - a.requests));
    regions.update(traffic.regions.filter((one) => one.requests > 0));
    for (const note of notes) patch(note, range);
    page.load(showVerdict);
  };
  const panel = trafficPanel(page, null, { onTraffic, firstRun: () => firstSteps(page) });
  return [
    heading("Overview", null, panel.range),
    top,
    panel.charts,
    columns(
      card(["Busiest sites", notes[0]], sites.element),
      card(["Regions", notes[1]], regions.element),
    ),
    panel.lists,
    notificationsCard(page),
  ];
}
