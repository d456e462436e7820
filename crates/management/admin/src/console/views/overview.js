// The verdict, and the traffic of all sites that the caller may see.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table, text } from "../lib/table.js";
import { badge, card, columns, empty, heading, link, muted, notice } from "../lib/widgets.js";
import { firstSteps } from "../parts/first-run.js";
import { trafficPanel, VOLUME_COLUMNS } from "../parts/traffic.js";
import { verdict } from "../parts/verdict.js";

const POLL_SECONDS = 5;

function allIsWell({ nodes, distributions }) {
  const up = format.count(nodes.filter((node) => node.alive).length, "node");
  return distributions > 0
    ? `All is well: ${format.count(distributions, "site")} on ${up}.`
    : `The mesh is ready, with ${up}.`;
}

export function overview(page) {
  const top = h("div", { class: "stack", role: "status" });
  const regions = new Table({
    label: "Regions",
    pageSize: 10,
    columns: [text("Name", (one) => one.name), ...VOLUME_COLUMNS],
    empty: () => empty("No requests", "The totals appear with the first request."),
  });
  const marks = new Table({
    label: "Purges and changes",
    pageSize: 10,
    columns: [
      { title: "Time", cell: (one) => format.moment(one.at) },
      { title: "Kind", cell: (one) => badge(one.kind === "purge" ? "warning" : "info", one.kind) },
      {
        title: "What",
        class: "wrap",
        cell: (one) => [one.what, one.count > 1 && ` (and ${format.number(one.count - 1)} more)`],
      },
    ],
    empty: () =>
      empty("None in this range", "Purges and changes are marked in the charts, and listed here."),
  });
  const problems = new Table({
    label: "Problems",
    pageSize: 10,
    columns: [
      { title: "Began", cell: (one) => format.moment(one.began) },
      {
        title: "Ended",
        cell: (one) => (one.ended ? format.moment(one.ended) : badge("bad", "goes on")),
      },
      { title: "What", class: "wrap", cell: (one) => format.capitalized(one.what) },
    ],
    empty: () => empty("None in this range", "Problems are shaded in the charts, and listed here."),
  });
  page.poll(POLL_SECONDS, async () => {
    const [traffic, status, { rollouts }] = await Promise.all(
      ["/v1/traffic?minutes=60", "/v1/status", "/v1/rollouts"].map((path) => get(path)),
    );
    const running = rollouts.filter((one) => one.state === "running");
    patch(
      top,
      verdict(page, traffic, allIsWell(status)),
      running.length > 0 &&
        notice(
          "info",
          link("#/rollouts", format.count(running.length, "rollout")),
          " in progress.",
        ),
    );
    regions.update(traffic.regions.filter((one) => one.requests > 0));
  });
  const panel = trafficPanel(page, null, {
    onTimeline(timeline) {
      marks.update(timeline.marks.toReversed());
      problems.update(timeline.problems.toReversed());
    },
    firstRun: () => firstSteps(page),
  });
  return [
    heading("Overview", null, panel.range),
    top,
    panel.elements,
    card("Problems", problems.element),
    columns(
      card("Purges and changes", marks.element),
      card(["Regions", muted("last hour")], regions.element),
    ),
  ];
}
