// The picture of the mesh, and the list of its nodes.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import {
  badge,
  button,
  card,
  command,
  field,
  heading,
  input,
  loading,
  muted,
  notice,
  silent,
  tile,
} from "../lib/widgets.js";
import { nodeLink } from "../parts/links.js";
import { regionsCard } from "../parts/regions.js";
import { nodeState, originState } from "../parts/states.js";
import { topology } from "../parts/topology.js";
import { tunnelsCard } from "../parts/tunnels.js";

const POLL_SECONDS = 3;
const ORIGINS_POLL_SECONDS = 10;

function tiles({ nodes, leader, log }, links) {
  const states = Map.groupBy(nodes, (node) => nodeState(node)[1]);
  const serving = states.get("serving")?.length ?? 0;
  const others = [...states]
    .filter(([state]) => state !== "serving")
    .map(([state, all]) => `${all.length} ${state}`);
  const rate = (end) =>
    links
      .filter((link) => link.end === end)
      .reduce((sum, link) => sum + link.requests_per_second, 0);
  const regions = format.count(new Set(nodes.map((node) => node.region)).size, "region");
  return [
    tile(
      "Serving",
      `${serving} of ${nodes.length}`,
      others.join(", ") || `in ${regions}`,
      states.has("dead") ? "bad" : others.length > 0 ? "warning" : "",
    ),
    tile(
      "Leader",
      leader ?? "none",
      `at log entry ${format.number(log.head_index)}`,
      leader ? "" : "bad",
    ),
    tile("From viewers", format.rate(rate("viewers")), "requests"),
    tile("To origins", format.rate(rate("origin")), "requests"),
  ];
}

function nextStep({ nodes, quorum_warning: warning }, links) {
  if (warning) return h("p", `The quorum is at risk: ${warning}.`);
  if (nodes.length === 1)
    return h("p", muted("One node has all three tiers. Invite another to add a machine."));
  return links.length === 0 && h("p", muted("Lines appear when viewers send requests to an edge."));
}

/** Makes an invitation, and shows its command in `place`. */
async function invite(place) {
  const made = await confirm({
    title: "Invite a node?",
    body: [
      h("p", "You get a command that one machine can use to join, within an hour."),
      field("Name", input({ name: "name", placeholder: "optional" })),
    ],
    action: "Invite",
    run: ({ name }) => send("POST", "/v1/invites", { name: name.trim() || undefined }),
  });
  if (!made) return;
  const isLocal = made.addresses.every((one) => /^(127\.|\[::1\])/.test(one));
  patch(
    place,
    notice(
      "good",
      `Run this on the new machine, which becomes ${made.name}. It is shown only once.`,
      command(made.command),
    ),
    notice(
      isLocal ? "warning" : "info",
      `That machine must reach ${format.names(made.addresses)} over UDP.`,
      isLocal && " For other machines than this one, start the node with --listen and --advertise.",
    ),
  );
}

export function mesh(page) {
  const invitation = h("div", { class: "stack", role: "status" });
  const figures = h("div", { class: "tiles" });
  const picture = h(
    "div",
    { class: "scroll", role: "group", tabindex: 0, "aria-label": "Picture of the mesh" },
    loading(),
  );
  const hint = h("div");
  const regions = regionsCard();
  let details = { sites: [], failing: new Set(), cpu: new Map() };
  const nodes = new Table({
    label: "Nodes",
    columns: [
      text(
        "Name",
        (node) => node.name,
        (node) => nodeLink(page, node.name),
      ),
      text(
        "State",
        (node) => nodeState(node)[1],
        (node) => badge(...nodeState(node)),
      ),
      text("Region", (node) => node.region),
      text("Tiers", (node) => node.tiers.join(", ")),
      text(
        "Raft role",
        (node) => node.role,
        (node) => (node.role === "leader" ? badge("info", "leader") : node.role),
      ),
      numeric("Log lag", (node) => node.lag),
      numeric("CPU", (node) => details.cpu.get(node.name), format.percent),
      numeric("Requests", (node) => node.rate, format.rate),
    ],
  });
  const refresh = page.poll(POLL_SECONDS, async () => {
    const [status, { links, silent: unanswered }] = await Promise.all([
      get("/v1/status"),
      get("/v1/links"),
    ]);
    const received = Map.groupBy(
      links.filter(({ end }) => end !== "origin"),
      (link) => link.name ?? link.node,
    );
    const rate = (node) =>
      (received.get(node.name) ?? []).reduce((sum, link) => sum + link.requests_per_second, 0);
    patch(figures, tiles(status, links));
    patch(picture, topology(status, links, details.sites, details.failing));
    regions.update(status);
    const isAlive = (name) => status.nodes.some((node) => node.name === name && node.alive);
    patch(hint, silent(unanswered.filter(isAlive)), nextStep(status, links));
    const isWell = (node) => nodeState(node)[0] === "good";
    nodes.update(
      status.nodes
        .map((node) => ({ ...node, rate: rate(node) }))
        .sort((a, b) => isWell(a) - isWell(b)),
    );
  });
  page.poll(ORIGINS_POLL_SECONDS, async () => {
    const [{ names }, { origins }, traffic] = await Promise.all(
      ["/v1/distribution-names", "/v1/origins", "/v1/traffic"].map((path) => get(path)),
    );
    const failing = origins.filter((origin) => originState(origin, traffic.troubles)[0] === "bad");
    details = {
      sites: names,
      failing: new Set(failing.map((origin) => origin.distribution)),
      cpu: new Map(traffic.nodes.map((node) => [node.name, node.load])),
    };
    refresh();
  });
  return [
    heading(
      "Mesh",
      "A request goes from left to right, until a cache has the response.",
      page.can("admin", true) && button("Invite a node…", () => invite(invitation)),
    ),
    invitation,
    figures,
    card(["Traffic between tiers", muted("requests per second, last 30 s")], picture, hint),
    card(["Nodes", nodes.filter(page, "Filter nodes")], nodes.element),
    regions.element,
    tunnelsCard(page),
  ];
}
