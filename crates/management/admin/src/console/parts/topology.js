// Draws the mesh: a band for each region, a column for each tier, and the traffic between them.

import { svg } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { nodeUrl, siteUrl } from "./links.js";
import { nodeState } from "./states.js";

const COLUMNS = ["viewers", "edge", "regional", "shield", "origin"];
const TITLES = ["Viewers", "Edge", "Regional", "Shield", "Origins"];
const [WIDTH, BOX_WIDTH, BOX_HEIGHT, GAP, PADDING, HEAD] = [1_080, 148, 46, 10, 14, 28];
/** More nodes than these in a tier of a region are one box, with a dot for each. */
const BOXES_MAX = 4;
/** In a larger mesh, any two are, or the lines could not be told apart. */
const DETAILED_NODES_MAX = 24;
const ORIGINS_MAX = 6;
const DOTS_PER_ROW = 11;
const NAME_CHARS_MAX = 16;

const left = (column) =>
  PADDING + (COLUMNS.indexOf(column) * (WIDTH - 2 * PADDING - BOX_WIDTH)) / (COLUMNS.length - 1);
const boxHeight = (box) =>
  BOX_HEIGHT + (box.members ? 4 + 11 * Math.ceil(box.members.length / DOTS_PER_ROW) : 0);
const stackHeight = (boxes) => boxes.reduce((sum, box) => sum + boxHeight(box) + GAP, -GAP);
const newBox = (column, title, rest) => ({
  column,
  title,
  received: 0,
  sent: 0,
  errors: 0,
  ...rest,
});

/** Centres `boxes` in the `height` below `top`. */
function place(boxes, top, height) {
  let y = top + (height - stackHeight(boxes)) / 2;
  for (const box of boxes) {
    Object.assign(box, { x: left(box.column), y });
    y += boxHeight(box) + GAP;
  }
}

/** The boxes of one region, column by column. `index` learns the box of each node in each tier. */
function regionColumns(nodes, boxesMax, index) {
  const viewers = newBox("viewers", "Viewers");
  const tiers = COLUMNS.slice(1, -1).map((tier) => {
    const members = nodes.filter((node) => node.tiers.includes(tier));
    const group = members.length > boxesMax && newBox(tier, `${members.length} nodes`, { members });
    const boxes = members.map((node) => {
      const box = group || newBox(tier, node.name, { node, href: nodeUrl(node.name) });
      index.set(`${tier} ${node.name}`, box).set(`viewers ${node.name}`, viewers);
      return box;
    });
    return group ? [group] : boxes;
  });
  return [tiers[0].length > 0 ? [viewers] : [], ...tiers];
}

/** The busiest sites' origins, the failing ones first, and one box for the rest. */
function originBoxes(links, sites, failing, index) {
  const rates = new Map(sites.map((name) => [name, 0]));
  for (const { name, requests_per_second } of links.filter(({ end }) => end === "origin")) {
    rates.set(name, (rates.get(name) ?? 0) + requests_per_second);
  }
  const names = [...rates.keys()].sort(
    (a, b) => failing.has(b) - failing.has(a) || rates.get(b) - rates.get(a),
  );
  const shown = names.length > ORIGINS_MAX ? names.slice(0, ORIGINS_MAX - 1) : names;
  const rest = newBox("origin", `${format.number(names.length - shown.length)} more sites`, {
    href: "#/sites",
  });
  const boxes = shown
    .sort()
    .map((name) => newBox("origin", name, { href: siteUrl(name), isFailing: failing.has(name) }));
  for (const name of names)
    index.set(`origin ${name}`, boxes.find((box) => box.title === name) ?? rest);
  return shown.length < names.length ? [...boxes, rest] : boxes;
}

/** Adds up the links between each two boxes. */
function flows(links, index) {
  const all = new Map();
  for (const {
    node,
    tier,
    end,
    name,
    requests_per_second: requests,
    errors_per_second: errors,
  } of links) {
    const own = index.get(`${tier} ${node}`);
    const [from, to] =
      end === "viewers" ? [index.get(`viewers ${node}`), own] : [own, index.get(`${end} ${name}`)];
    if (!from?.y || !to) continue;
    const key = `${from.x} ${from.y} ${to.x} ${to.y}`;
    const flow = all.get(key) ?? { from, to, requests: 0, errors: 0 };
    all.set(key, { ...flow, requests: flow.requests + requests, errors: flow.errors + errors });
    from.sent += requests;
    to.received += requests;
  }
  return [...all.values()];
}

function drawFlow({ from, to, requests, errors }, max) {
  const [x1, y1, x2, y2] = [
    from.x + BOX_WIDTH,
    from.y + BOX_HEIGHT / 2,
    to.x,
    to.y + BOX_HEIGHT / 2,
  ];
  const d = `M${x1} ${y1}C${x1 + 45} ${y1} ${x2 - 45} ${y2} ${x2} ${y2}`;
  const tone = errors > requests / 20 ? "bad" : "";
  const title = `${from.title} → ${to.title}: ${format.rate(requests)}, ${format.percent(format.share(errors, requests))} 5xx`;
  return svg(
    "path",
    { class: `flow ${tone}`, d, "stroke-width": 1 + 6 * Math.sqrt(requests / max) },
    svg("title", title),
  );
}

function drawBox(box, leader) {
  const { x, y, title, node, members, href } = box;
  const unwell = members?.filter((one) => nodeState(one)[0] !== "good") ?? [];
  const [tone, state] = node
    ? nodeState(node)
    : box.isFailing
      ? ["bad", "failing"]
      : unwell.length > 0
        ? ["warning", `${unwell.length} not serving`]
        : [""];
  const leads = (members ?? [node]).some((one) => one && one.name === leader);
  const rate = format.rate(box.column === "viewers" ? box.sent : box.received);
  const note = [tone === "good" ? null : state, leads && "leader", state !== "dead" && rate]
    .filter(Boolean)
    .join(" · ");
  const dot = (one, at) =>
    svg(
      "circle",
      {
        class: nodeState(one)[0],
        r: 4,
        cx: x + 16 + 11.5 * (at % DOTS_PER_ROW),
        cy: y + 48 + 11 * Math.floor(at / DOTS_PER_ROW),
      },
      svg("title", `${one.name}: ${nodeState(one)[1]}`),
    );
  const short = title.length > NAME_CHARS_MAX ? `${title.slice(0, NAME_CHARS_MAX - 1)}…` : title;
  return svg(
    href ? "a" : "g",
    { class: `box ${tone} ${leads ? "leader" : ""}`, href },
    svg("title", `${title}: ${note}`),
    svg("rect", { x, y, width: BOX_WIDTH, height: boxHeight(box), rx: 8 }),
    node && svg("circle", { class: tone, r: 4, cx: x + 16, cy: y + 16 }),
    svg("text", { class: "name", x: x + (node ? 26 : 12), y: y + 20 }, short),
    svg("text", { x: x + 12, y: y + 36 }, note),
    members?.map(dot),
  );
}

/** `status` and `links` are from the API; `failing` is the set of `sites` with a failing origin. */
export function topology(status, links, sites, failing) {
  const index = new Map();
  const boxes = [];
  let top = HEAD;
  const regions = [...Map.groupBy(status.nodes, (node) => node.region)].sort(([a], [b]) =>
    a.localeCompare(b),
  );
  const bands = regions.map(([region, nodes]) => {
    const stacks = regionColumns(
      nodes,
      status.nodes.length > DETAILED_NODES_MAX ? 1 : BOXES_MAX,
      index,
    );
    const height = Math.max(BOX_HEIGHT + 24, ...stacks.map(stackHeight)) + 2 * PADDING;
    for (const stack of stacks) place(stack, top, height);
    boxes.push(...stacks.flat());
    const band = [
      svg("rect", {
        class: "band",
        x: 0,
        y: top,
        width: left("shield") + BOX_WIDTH + PADDING,
        height,
        rx: 10,
      }),
      svg("text", { class: "name", x: PADDING, y: top + 19 }, region),
    ];
    top += height + GAP;
    return band;
  });
  const origins = originBoxes(links, sites, failing, index);
  const height = Math.max(top - GAP - HEAD, stackHeight(origins));
  place(origins, HEAD, height);
  const lines = flows(links, index);
  const max = Math.max(0.01, ...lines.map((flow) => flow.requests));
  return svg(
    "svg",
    { class: "topology", viewBox: `0 0 ${WIDTH} ${HEAD + height + 2}` },
    svg(
      "g",
      COLUMNS.map((column, at) =>
        svg(
          "text",
          { x: left(column) + BOX_WIDTH / 2, y: 16, "text-anchor": "middle" },
          TITLES[at],
        ),
      ),
    ),
    svg("g", bands),
    svg(
      "g",
      lines.map((flow) => drawFlow(flow, max)),
    ),
    svg(
      "g",
      [...boxes, ...origins].map((box) => drawBox(box, status.leader)),
    ),
  );
}
