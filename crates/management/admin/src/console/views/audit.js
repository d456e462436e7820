// Who has changed and purged what, and what this node has refused.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table, text } from "../lib/table.js";
import { badge, card, empty, heading, notice, segmented } from "../lib/widgets.js";
import { resourceUrl } from "../parts/links.js";
import { noun } from "../parts/resource.js";

const POLL_SECONDS = 10;
const RANGES = { 3600: "1 h", 86400: "24 h", 604800: "7 days", all: "All" };
const TONES = { denied: "bad", delete: "warning", purge: "warning", "soft-purge": "warning" };

const subject = ({ kind, name }) => (kind ? `${noun(kind)} ${name}` : "");

export function audit(page) {
  let range = Object.keys(RANGES).find((one) => one === page.query.get("range")) ?? "all";
  const note = h("div", { class: "stack" });
  const history = (one) =>
    h("a", { href: `${resourceUrl(one.kind, one.name)}/history` }, subject(one));
  const table = new Table({
    label: "Events",
    pageSize: 50,
    columns: [
      text("Time", (one) => format.date(one.time)),
      text("Actor", (one) => one.actor ?? "–"),
      text(
        "Action",
        (one) => one.action,
        (one) => badge(TONES[one.action] ?? "info", one.action),
      ),
      text("Resource", subject, (one) =>
        one.kind === "distribution" ? history(one) : subject(one),
      ),
      text("Detail", (one) => one.detail, undefined, "wrap"),
      text("From", (one) => [one.address, one.node].filter(Boolean).join(" via ")),
    ],
    empty: () =>
      empty(
        "No events in this range",
        "Choose a longer range. Every change and purge is recorded here.",
      ),
  });
  const refresh = page.poll(POLL_SECONDS, async () => {
    const { events, truncated } = await get("/v1/audit", {
      since_seconds: range === "all" ? null : range,
    });
    table.update(events.toReversed());
    patch(
      note,
      truncated &&
        notice(
          "info",
          `These are the newest ${format.number(events.length)} events. `,
          h("code", "shoal audit"),
          " lists more.",
        ),
    );
  });
  const choose = (value) => {
    range = value;
    page.setQuery({ range });
    refresh();
  };
  return [
    heading(
      "Audit trail",
      "Changes and purges of the whole mesh, and the requests that this node has refused.",
      segmented("Time range", "range", RANGES, range, choose),
    ),
    note,
    card(["Events", table.filter(page, "Filter by actor or text")], table.element),
  ];
}
