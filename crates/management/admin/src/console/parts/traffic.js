// The figures, charts and rankings of the mesh or of one site, for the time range in the URL.

import { get } from "../lib/api.js";
import { Chart } from "../lib/chart.js";
import { saveCsv } from "../lib/csv.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric } from "../lib/table.js";
import {
  badge,
  button,
  card,
  columns,
  meter,
  notice,
  segmented,
  silent,
  tile,
} from "../lib/widgets.js";
import { rankings } from "./ranking.js";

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
/** The steps of ranges for which the API's own would be finer, in seconds. */
const STEPS = { 1440: 3_600, 10080: 86_400 };
const STEP_NAMES = { 5: "5 s", 60: "minute", 900: "15 minutes", 3600: "hour", 86400: "day" };
/** Minutes, and the age in seconds of the first request up to which they are shown. */
const SHORT_RANGES = [
  [1, 120],
  [5, 420],
  [15, 1_200],
];
const POLL_SECONDS = 5;
const { share, percent } = format;

const hits = ({ outcomes }) => (outcomes.hit ?? 0) + (outcomes.stale ?? 0);
/** The API counts the bytes of origins only in steps of a minute or more. */
const hasOriginBytes = (seconds) => seconds >= 60;
const counted =
  (group) =>
  ([name, color, isRare]) => ({ name, color, isRare, value: (step) => step[group][name] ?? 0 });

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

const fromOrigin = (step, seconds) =>
  hasOriginBytes(seconds) ? Math.min(step.origin_bytes, step.bytes) : 0;

/** The titles of stacked charts are followed by the length of a step. */
const CHARTS = [
  {
    title: "Requests",
    isStacked: true,
    write: format.compact,
    series: OUTCOMES.map(counted("outcomes")),
  },
  {
    title: "Bytes sent",
    isStacked: true,
    isBinary: true,
    write: format.bytes,
    series: [
      {
        name: "from Shoal",
        color: "green",
        value: (step, seconds) => step.bytes - fromOrigin(step, seconds),
      },
      { name: "from the origin", color: "blue", isRare: true, value: fromOrigin },
    ],
  },
  {
    title: "Status classes",
    isStacked: true,
    write: format.compact,
    series: STATUSES.map(counted("statuses")),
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

/** What the origins were spared. A request that failed has spared them nothing. */
function savings({ total, step_seconds: seconds }, origins) {
  const part = (saved, all, write, noun) =>
    h(
      "div",
      { class: "saving" },
      h("strong", percent(share(saved, all))),
      h("span", `of ${noun}`),
      h("span", { class: "muted" }, write(saved)),
      meter(saved, all),
    );
  const served = total.requests - (total.outcomes.failed ?? 0);
  // The requests to an origin include those that have failed, and their retries.
  const requests = Math.max(
    served - total.origin_requests,
    total.outcomes.failed ? hits(total) : 0,
  );
  const bytes = requests > 0 ? Math.max(0, total.bytes - total.origin_bytes) : 0;
  return [
    h("h2", `Shoal saved ${origins}`),
    part(requests, total.requests, format.number, "requests"),
    hasOriginBytes(seconds) && part(bytes, total.bytes, format.bytes, "bytes"),
  ];
}

function tiles({ total, now }) {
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
    tile(
      "Requests",
      format.compact(total.requests),
      `${format.rate(total.requests / (now + 1 - total.began))} on average`,
    ),
    tile("Sent", format.bytes(total.bytes), "to viewers"),
    tile(
      "Edge hit ratio",
      percent(share(hits(total), total.requests)),
      format.count(hits(total), "hit"),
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
 * Returns the control for the range, and the elements that it governs. `onTimeline` gets each response
 * of `/v1/timeline`. `firstRun` returns what to show while there is no traffic.
 */
export function trafficPanel(page, distribution, { onTimeline, firstRun }) {
  let chosen = Object.keys(RANGES).find((one) => one === page.query.get("range"));
  let steps = [];
  const ranked = rankings(distribution);
  const charts = CHARTS.map((options) => new Chart(options));
  const titles = CHARTS.map(({ title }) => h("span", title));
  const save = button("CSV", () => saveSteps(distribution, steps), "quiet small");
  save.ariaLabel = "Export traffic";
  const cards = charts.map((chart, at) => card([titles[at], at === 0 && save], chart.element));
  const notes = h("div", { class: "stack" });
  const saved = h("section", { class: "card savings" });
  const figures = h("div", { class: "tiles" });
  const plots = h(
    "div",
    { class: "stack", hidden: true },
    saved,
    figures,
    columns(cards),
    ranked.element,
  );
  const range = segmented("Time range", "range", RANGES, chosen, (value) => {
    chosen = value;
    page.setQuery({ range: value });
    refresh();
  });

  const refresh = page.poll(POLL_SECONDS, async () => {
    const minutes = chosen ?? (await fittingRange(distribution));
    if (!chosen) range.querySelector(`[value="${minutes}"]`).checked = true;
    const query = { minutes, distribution, step_seconds: STEPS[minutes] };
    const timeline = await get("/v1/timeline", query);
    const { total, partial, uncounted_requests: uncounted } = timeline;
    steps = timeline.steps;
    plots.hidden = total.requests === 0;
    patch(
      notes,
      silent(timeline.silent),
      partial.length > 0 &&
        notice(
          "warning",
          `Requests are missing: ${format.names(partial)} count only 1,000 sites one by one.`,
        ),
      uncounted > 0 &&
        notice("warning", `${format.number(uncounted)} requests came too fast to be counted.`),
      plots.hidden && (await firstRun()),
    );
    patch(saved, savings(timeline, distribution ? "the origin" : "the origins"));
    patch(figures, tiles(timeline));
    CHARTS.forEach(({ title, isStacked }, at) => {
      patch(titles[at], title, isStacked && ` per ${STEP_NAMES[timeline.step_seconds]}`);
      charts[at].update(timeline);
    });
    onTimeline?.(timeline);
    // A week's last day is not over, and the API would take a part of one more for it.
    const hours = Math.floor((timeline.now - total.began) / 3_600);
    await ranked.load(STEPS[minutes] === 86_400 ? 60 * hours : minutes, total.began);
  });
  return { range, elements: [notes, plots] };
}
