// The page of operators: asks this node once a second, and shows what all nodes say.
//
// What viewers sent (URLs above all) only ever becomes text, never markup.

const SECOND = 1000;
const HOUR = 3600;
const place = (id) => document.getElementById(id);
const number = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const bytes = new Intl.NumberFormat("en", {
  notation: "compact", style: "unit", unit: "byte", unitDisplay: "narrow",
});

function element(name, text = "", attributes = {}) {
  const made = document.createElement(name);
  made.textContent = text;
  Object.entries(attributes).forEach(([key, value]) => made.setAttribute(key, value));
  return made;
}

const share = (some, all) => (all > 0 ? (100 * some) / all : null);
const percent = (value) => (value === null ? "–" : `${number.format(value)} %`);
const time = (ms) => (ms == null ? "–" : ms < SECOND ? `${ms} ms` : `${ms / SECOND} s`);
const clock = (seconds) => new Date(seconds * SECOND).toLocaleTimeString();

// Each chart: its name, its value from the counts of some seconds, and how that is written.
const CHARTS = [
  ["Requests per second", (sum, seconds) => sum.requests / seconds, (value) => number.format(value)],
  ["Errors", (sum) => share(sum.errors, sum.requests), percent],
  ["p95 time to first byte", (sum) => sum.latency_p95_ms ?? null, time],
  ["Edge hit ratio", (sum) => share(sum.hits, sum.requests), percent],
  ["Origin offload", (sum) => {
    const asked = share(sum.origin_requests, sum.requests);
    return asked === null ? null : Math.max(0, 100 - asked);
  }, percent],
  ["Bytes per second", (sum, seconds) => sum.bytes / seconds, (value) => bytes.format(value)],
];

/* What all nodes counted between two answers. A node that was restarted counts from zero. */
function between(before, after) {
  const sum = { requests: 0, errors: 0, hits: 0, origin_requests: 0, bytes: 0 };
  const known = new Map(before.map((node) => [node.name, node]));
  for (const node of after) {
    const old = known.get(node.name);
    if (!old || old.requests > node.requests) continue;
    for (const key in sum) sum[key] += node[key] - old[key];
  }
  return sum;
}

function drawChart([name, value, write], traffic, live, marks, now) {
  const ends = traffic.periods.slice(1).map((period) => period.began).concat(now);
  const points = traffic.periods
    .map((period, at) => [period.began, ends[at], value(period, Math.max(1, ends[at] - period.began))])
    .filter(([, , height]) => height !== null);
  const most = Math.max(...points.map(([, , height]) => height), 0);
  const x = (at) => (100 * (at - now + HOUR)) / HOUR;
  const y = (height) => 30 - (28 * height) / (most || 1);
  const line = points.flatMap(([from, to, height]) => [[x(from), y(height)], [x(to), y(height)]]);
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  const draw = (kind, attributes) => {
    const shape = document.createElementNS(svg.namespaceURI, kind);
    Object.entries(attributes).forEach(([key, to]) => shape.setAttribute(key, to));
    svg.append(shape);
    return shape;
  };
  svg.setAttribute("viewBox", "0 0 100 32");
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("aria-hidden", "true");
  for (const { at, what, kind } of marks.filter(({ at }) => at > now - HOUR)) {
    const mark = draw("line", { x1: x(at), x2: x(at), y1: 0, y2: 32, class: kind });
    const title = document.createElementNS(svg.namespaceURI, "title");
    title.textContent = `${clock(at)} ${what}`;
    mark.append(title);
  }
  draw("polyline", { points: line.map((point) => point.join()).join(" ") });
  const figure = element("figure");
  const caption = element("figcaption");
  const current = live === null ? null : value(live.sum, live.seconds);
  const last = points.at(-1)?.[2] ?? null;
  const shown = current ?? last;
  caption.append(element("span", name), element("strong", shown === null ? "–" : write(shown)));
  const range = element("div", "", { class: "range" });
  range.append(element("span", "1 h ago"), element("span", `up to ${write(most)}`));
  figure.append(caption, svg, range);
  return figure;
}

function table(caption, head, rows) {
  const box = element("div", "", { class: "table", tabindex: 0, role: "region", "aria-label": caption });
  const made = element("table");
  const line = (cells, kind) => {
    const row = element("tr");
    row.append(...cells.map((cell, at) => {
      const [text, is_bad] = [cell].flat();
      const scope = kind === "th" ? { scope: "col" } : at === 0 ? { scope: "row" } : {};
      if (is_bad) scope.class = "many";
      return element(at === 0 ? "th" : kind, text, scope);
    }));
    return row;
  };
  const [top, body] = [element("thead"), element("tbody")];
  top.append(line(head, "th"));
  body.append(...rows.map((row) => line(row, "td")));
  made.append(top, body);
  box.append(made);
  return box;
}

const VOLUME = ["Requests", "Errors", "Over 1 s", "Edge hits", "p50", "p95"];
const volume = (sum) => {
  const [errors, slow] = [share(sum.errors, sum.requests), share(sum.slow, sum.requests)];
  return [
    number.format(sum.requests),
    [percent(errors), errors > 5],
    [percent(slow), slow > 5],
    percent(share(sum.hits, sum.requests)),
    time(sum.latency_ms),
    time(sum.latency_p95_ms),
  ];
};

function tables(traffic, { origins, failed, advice }, by) {
  const volumes = (name, all) =>
    table(name, [name, ...VOLUME], all.map((one) => [one.name, ...volume(one)]));
  const write = by === "bytes" ? (count) => bytes.format(count) : (count) => number.format(count);
  const avoided = (origin) => origin.avoided_by.map(({ node }) => node).join(", ");
  return [
    volumes("Regions", traffic.regions),
    table("Nodes", ["Nodes", "CPU", ...VOLUME], traffic.nodes.map((node) => [
      node.name, [percent(node.load ?? null), node.load >= 90], ...volume(node),
    ])),
    volumes("Distributions", traffic.distributions),
    table("Origins", [origins.length < 1000 ? "Origins" : "Origins, up to 1,000", "p50", "p95", "In progress", "Avoided by"],
      origins.map((origin) => [
        `${origin.distribution} ${origin.origin}`, time(origin.latency_ms && Math.ceil(origin.latency_ms)),
        time(origin.latency_p95_ms && Math.ceil(origin.latency_p95_ms)),
        number.format(origin.under_way), [avoided(origin), true],
      ])),
    table("Advice", [advice.length < 10 ? "Advice" : "Advice, what brings most", "Gain", "Why"],
      advice.map((one) => [`${one.paths}  ${one.change}`, one.gain, one.reason])),
    table("URLs", [traffic.urls.length > 20 ? "URLs, the first 20" : "URLs", by], traffic.urls.slice(0, 20).map(({ url, count }) => [url, write(count)])),
    table("Requests that fail", [failed.length < 10 ? "Requests that fail" : "Requests that fail, the last 10", "Status", "Took", "Why", "Node"],
      failed.map((one) => [one.url, one.status, time(Math.round(one.took_ms)), one.detail ?? "", one.node])),
  ];
}

class Refused extends Error {}

async function ask(target) {
  const answer = await fetch(target, { signal: AbortSignal.timeout(5 * SECOND) });
  if (answer.status === 401) throw new Refused();
  if (!answer.ok) throw new Error((await answer.json()).detail);
  return answer.json();
}

function sentence(traffic) {
  const [first] = traffic.troubles;
  if (!first) return "Nothing is wrong.";
  const what = first.what[0].toUpperCase() + first.what.slice(1);
  return first.since ? `${what} since ${clock(first.since)}.` : `${what}.`;
}

const state = { before: null, failed: [], origins: [], purges: [], advice: [] };
const watch = crypto.getRandomValues(new Uint32Array(1))[0];

async function update() {
  const { minutes, by } = Object.fromEntries(new FormData(place("choice")));
  const [traffic, ended] = await Promise.all([
    ask(`/v1/traffic?minutes=${minutes}&by=${by}`),
    ask(`/v1/requests?watch=${watch}&status=5xx`),
  ]);
  state.failed = ended.requests.reverse().concat(state.failed).slice(0, 10);
  const now = Date.now() / SECOND;
  const live = state.before
    && { sum: between(state.before.totals, traffic.totals), seconds: now - state.before.now };
  state.before = { totals: traffic.totals, now };
  const verdict = sentence(traffic);
  if (place("verdict").textContent !== verdict) place("verdict").textContent = verdict;
  place("verdict").className = traffic.troubles.length ? "bad" : "";
  place("troubles").replaceChildren(...traffic.troubles.slice(1).map(({ what }) => element("li", what)));
  place("silent").textContent = [
    traffic.silent.length && `No answer from ${traffic.silent.join(", ")}`,
    traffic.uncounted_requests && `${number.format(traffic.uncounted_requests)} requests came too fast to be counted`,
  ].filter(Boolean).join(". ");
  const changes = (traffic.changes ?? []).map((change) => ({ ...change, kind: "change" }));
  const last = changes.at(-1);
  place("changed").textContent = last ? `Last change, at ${clock(last.at)}: ${last.what}` : "";
  place("charts").replaceChildren(
    ...CHARTS.map((chart) => drawChart(chart, traffic, live, [...state.purges, ...changes], now)));
  show(tables(traffic, state, by));
}

/* Replaces the tables, but neither moves them under a reader nor takes away the focus. */
function show(made) {
  const old = [...place("tables").children];
  if (old.length !== made.length) return place("tables").replaceChildren(...made);
  old.forEach((box, at) => box.firstChild.replaceWith(made[at].firstChild));
}

/* What changes rarely, and may take longer. */
async function updateRest() {
  state.origins = (await ask("/v1/origins")).origins;
  const { invalidations } = await ask("/v1/invalidations");
  state.purges = invalidations.map(({ sent_at_ms, first_scope }) => (
    { at: sent_at_ms / SECOND, what: `purge of ${first_scope}`, kind: "purge" }));
}

/* Nodes replay the last requests for it, so it is asked for rarely. */
async function updateAdvice() {
  state.advice = (await ask("/v1/advice")).advice;
}

async function run() {
  for (let round = 0; ; round++) {
    const began = Date.now();
    try {
      await update();
      if (round % 5 === 0) updateRest().catch(() => {});
      if (round % 300 === 0) updateAdvice().catch(() => {});
      place("figures").hidden = false;
      place("login").hidden = true;
    } catch (error) {
      const is_refused = error instanceof Refused;
      place("verdict").textContent = is_refused ? "Sign in" : `This node does not answer: ${error.message}`;
      place("verdict").className = is_refused ? "" : "bad";
      if (is_refused) return void (place("login").hidden = false);
    }
    await new Promise((resume) => setTimeout(resume, Math.max(100, SECOND - (Date.now() - began))));
  }
}

place("choice").addEventListener("submit", (event) => event.preventDefault());
place("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const answer = await fetch("/login", { method: "POST", body: place("token").value.trim() });
  place("refused").textContent = answer.ok ? "" : "That is not the token.";
  place("token").value = "";
  if (answer.ok) run();
});
run();
