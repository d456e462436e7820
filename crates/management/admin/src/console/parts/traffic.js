// The figures, charts and top URLs of the mesh or of one site, for the time range in the URL.

import { get } from "../lib/api.js";
import { Chart } from "../lib/chart.js";
import { saveCsv } from "../lib/csv.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import {
  badge,
  button,
  card,
  columns,
  empty,
  notice,
  segmented,
  select,
  silent,
  tile,
} from "../lib/widgets.js";
import { urlLink } from "./links.js";
import { rankingCard } from "./ranking.js";

const RANGES = {
  1: "1 min",
  5: "5 min",
  15: "15 min",
  60: "1 h",
  360: "6 h",
  1440: "24 h",
  10080: "7 d",
  43200: "30 d",
  571680: "13 mo",
};
const RANKS = {
  requests: "by requests",
  misses: "by misses",
  bytes: "by bytes",
  errors: "by 5xx",
  slow: "by slow responses",
};
/** Nodes keep top URLs and totals for an hour, in whole minutes, of which the last is short. */
const DETAIL_MINUTES = [5, 60];
/** Minutes, and the age in seconds of the first request up to which they are shown. */
const SHORT_RANGES = [
  [1, 120],
  [5, 420],
  [15, 1_200],
];
const POLL_SECONDS = 5;
const { share, percent } = format;

const hits = ({ outcomes }) => (outcomes.hit ?? 0) + (outcomes.stale ?? 0);
/** A request that failed has spared the origin nothing. */
const offload = ({ requests, outcomes, origin_requests }) => {
  const served = requests - (outcomes.failed ?? 0);
  return served > 0 ? Math.max(0, 100 - share(origin_requests, served)) : null;
};
const perSecond =
  (group) =>
  ([name, color, isRare]) => ({
    name,
    color,
    isRare,
    value: (step, seconds) => (step[group][name] ?? 0) / seconds,
  });

const OUTCOMES = [
  ["hit", "green"],
  ["stale", "teal", true],
  ["revalidated", "violet", true],
  ["miss", "blue"],
  ["pass", "grey"],
  ["local", "pink", true],
  ["refused", "amber", true],
  ["failed", "red", true],
];
const STATUSES = [
  ["1xx", "grey", true],
  ["2xx", "green"],
  ["3xx", "blue"],
  ["4xx", "amber"],
  ["5xx", "red"],
];
const QUANTILES = [
  ["p50", "teal"],
  ["p95", "blue"],
  ["p99", "violet"],
];

const CHARTS = [
  {
    title: "Requests by cache result",
    isStacked: true,
    write: format.rate,
    series: OUTCOMES.map(perSecond("outcomes")),
  },
  {
    title: "Status classes",
    isStacked: true,
    write: format.rate,
    series: STATUSES.map(perSecond("statuses")),
  },
  {
    title: "Time to first byte",
    write: format.milliseconds,
    series: QUANTILES.map(([name, color]) => ({
      name,
      color,
      value: (step) => step[`${name}_ms`],
    })),
  },
  {
    title: "Bytes sent",
    isStacked: true,
    isBinary: true,
    write: (value) => `${format.bytes(value)}/s`,
    series: [{ name: "to viewers", color: "blue", value: (step, seconds) => step.bytes / seconds }],
  },
  {
    title: "Origin offload",
    max: 100,
    write: percent,
    series: [{ name: "offload", color: "green", value: offload }],
  },
];

/** Columns for the totals of a region, node or site. */
export const VOLUME_COLUMNS = [
  numeric("Requests", (one) => one.requests),
  numeric("Hit ratio", (one) => share(one.hits, one.requests), percent),
  numeric(
    "5xx",
    (one) => share(one.errors, one.requests),
    (value) => (value > 5 ? badge("bad", percent(value)) : percent(value)),
  ),
  numeric("Sent", (one) => one.bytes, format.bytes),
];

function tiles(total) {
  const status = (name, label, tone, limit) => {
    const part = share(total.statuses[name], total.requests);
    return tile(
      label,
      percent(part),
      format.count(total.statuses[name] ?? 0, "response"),
      part > limit ? tone : "",
    );
  };
  return [
    tile("Requests", format.compact(total.requests), `${format.bytes(total.bytes)} sent`),
    tile(
      "Edge hit ratio",
      percent(share(hits(total), total.requests)),
      format.count(hits(total), "hit"),
    ),
    tile(
      "Origin offload",
      percent(offload(total)),
      `${format.number(total.origin_requests)} to origins`,
    ),
    tile(
      "p95 first byte",
      format.milliseconds(total.p95_ms),
      `p50 ${format.milliseconds(total.p50_ms)}`,
    ),
    status("4xx", "4xx", "warning", 5),
    status("5xx", "5xx", "bad", 1),
  ];
}

function saveSteps(distribution, steps) {
  const totals = [
    "requests",
    "bytes",
    "origin_requests",
    "origin_bytes",
    "p50_ms",
    "p95_ms",
    "p99_ms",
  ];
  const counts = [...OUTCOMES, ...STATUSES].map(([name]) => name);
  const line = (step) => [
    new Date(1000 * step.began).toISOString(),
    ...totals.map((key) => step[key]),
    ...counts.map((key) => step.outcomes[key] ?? step.statuses[key] ?? 0),
  ];
  saveCsv(`${distribution ?? "mesh"}-traffic`, [
    ["began", ...totals, ...counts],
    ...steps.map(line),
  ]);
}

/** The range that the traffic so far fills best: a new site's is no sliver, a quiet one's not empty. */
async function fittingRange(distribution) {
  for (const minutes of [60, 1_440, 43_200]) {
    const { steps, now } = await get("/v1/timeline", { minutes, distribution });
    const first = steps.find((step) => step.requests > 0);
    if (first)
      return SHORT_RANGES.find(([, ageMax]) => now - first.began <= ageMax)?.[0] ?? minutes;
  }
  return 1;
}

/**
 * Returns the elements for a view to place. `onTraffic` gets each response of `/v1/traffic`, and
 * the range that this covers in words. `firstRun` returns what to show while there is no traffic.
 */
export function trafficPanel(page, distribution, { onTraffic, firstRun }) {
  let chosen = Object.keys(RANGES).find((one) => one === page.query.get("range"));
  let by = Object.keys(RANKS).find((one) => one === page.query.get("by")) ?? "requests";
  let steps = [];
  const ranking = rankingCard(page, distribution, () => refresh());
  const charts = CHARTS.map((options) => new Chart(options));
  const [wide, ...narrow] = charts.map((chart, at) =>
    card(
      [
        CHARTS[at].title,
        at === 0 && button("Export traffic", () => saveSteps(distribution, steps)),
      ],
      chart.element,
    ),
  );
  const notes = h("div", { class: "stack" });
  const figures = h("div", { class: "tiles" });
  const plots = h(
    "div",
    { class: "stack", hidden: true },
    figures,
    wide,
    columns(narrow),
    ranking.element,
  );
  const urlsNote = h("span", { class: "muted" });
  const urls = new Table({
    label: "Top URLs",
    pageSize: 10,
    columns: [
      text(
        "URL",
        (one) => one.url,
        (one) => urlLink(one.url),
        "wrap",
      ),
      numeric(
        "Total",
        (one) => one.count,
        (value) => (by === "bytes" ? format.bytes : format.number)(value),
      ),
    ],
    empty: () => empty("No such URLs", "URLs appear here as viewers request them."),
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
  const range = segmented("Time range", "range", RANGES, chosen, (value) => {
    chosen = value;
    page.setQuery({ range: value });
    refresh();
  });
  const onchange = ({ target }) => {
    by = target.value;
    page.setQuery({ by });
    refresh();
  };

  const refresh = page.poll(POLL_SECONDS, async () => {
    const minutes = chosen ?? (await fittingRange(distribution));
    if (!chosen) range.querySelector(`[value="${minutes}"]`).checked = true;
    const detailMinutes = Math.min(Math.max(minutes, DETAIL_MINUTES[0]), DETAIL_MINUTES[1]);
    const [timeline, traffic] = await Promise.all([
      get("/v1/timeline", { minutes, distribution }),
      get("/v1/traffic", { minutes: detailMinutes, by, distribution }),
      ranking.load(minutes),
    ]);
    steps = timeline.steps;
    const uncounted = Math.max(traffic.uncounted_requests, timeline.uncounted_requests);
    plots.hidden = timeline.total.requests === 0;
    patch(
      notes,
      silent(timeline.silent),
      timeline.partial.length > 0 &&
        notice(
          "warning",
          `Requests are missing: ${format.names(timeline.partial)} count only 1,000 sites one by one.`,
        ),
      uncounted > 0 &&
        notice("warning", `${format.number(uncounted)} requests came too fast to be counted.`),
      plots.hidden && (await firstRun()),
    );
    patch(figures, tiles(timeline.total));
    for (const chart of charts) chart.update(timeline);
    marks.update(timeline.marks.toReversed());
    urls.update(traffic.urls);
    patch(urlsNote, `last ${RANGES[detailMinutes]}`);
    onTraffic(traffic, `last ${RANGES[detailMinutes]}`);
  });

  return {
    range,
    charts: [notes, plots],
    lists: columns(
      card(
        [
          "Top URLs",
          urlsNote,
          select({ "aria-label": "Order of URLs", name: "by", onchange }, RANKS, by),
        ],
        urls.element,
      ),
      card("Purges and changes", marks.element),
    ),
  };
}
