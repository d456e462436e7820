// One node: its state, cache, disks and certificate, and draining it.

import { get, segments, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import {
  badge,
  button,
  card,
  columns,
  empty,
  facts,
  heading,
  link,
  loading,
  meter,
  notice,
} from "../lib/widgets.js";
import { nodeState } from "../parts/states.js";

const POLL_SECONDS = 3;
const { share, percent, bytes } = format;
const MEANINGS = {
  dead: "The other nodes do not hear from it, and send it no requests. Check its process and its network.",
  "no lease":
    "Its lease has expired, so it checks with the origin before it serves a copy. Check its connection to the voters.",
  draining: "It gets no new traffic, and can be stopped.",
};

function stateFacts(node) {
  return facts(
    ["Region", node.region],
    ["Tiers", node.tiers.join(", ")],
    ["Raft role", node.role],
    [
      "Log",
      `entry ${format.number(node.applied)}, ${node.lag > 0 ? `${format.number(node.lag)} behind` : "up to date"}`,
    ],
    ["Mesh address", node.address],
    node.http && ["Viewers", node.http],
    node.admin && ["Admin API", node.admin],
    [
      "Certificate",
      node.certificate_expires
        ? `expires ${format.fromNow(node.certificate_expires)}, at ${format.date(node.certificate_expires)}`
        : "not known",
    ],
  );
}

function copyFacts(place, { owned, duplicate }) {
  const describe = ({ bytes: size, eviction_age_seconds: age }) =>
    bytes(size) + (age === null ? "" : `, evicted after ${format.duration(age)}`);
  return [
    [`Owned ${place}`, describe(owned)],
    [`Duplicate ${place}`, describe(duplicate)],
  ];
}

function cacheFacts(node, cache) {
  if (!cache?.answered) return empty("No answer", "The cache is shown when the node is back.");
  const served = (tier) => {
    const { hits, requests } = node.served[tier];
    return [
      `As ${tier}`,
      requests > 0
        ? `${percent(share(hits, requests))} hits of ${format.count(requests, "request")}`
        : "no requests yet",
    ];
  };
  return [
    meter(cache.bytes, cache.bytes_max),
    facts(
      ["Memory", `${bytes(cache.bytes)} of ${bytes(cache.bytes_max)}`],
      ["Entries", format.number(cache.entries)],
      ...(cache.occupancy ? copyFacts("in memory", cache.occupancy.memory) : []),
      ...(cache.occupancy && cache.disks.length ? copyFacts("on disk", cache.occupancy.disk) : []),
      ...node.tiers.map(served),
    ),
  ];
}

export function node(page) {
  const { name } = page.params;
  const [controls, note] = [
    h("div", { class: "row" }),
    h("div", { class: "stack", role: "status" }),
  ];
  const [state, memory] = [h("div", loading()), h("div", { class: "stack" }, loading())];
  const disks = new Table({
    label: "Disks",
    columns: [
      text("Directory", (disk) => disk.directory, undefined, "wrap"),
      {
        title: "State",
        cell: (disk) =>
          disk.problem
            ? badge("bad", disk.problem)
            : disk.loading
              ? badge("info", "loading")
              : badge("good", "healthy"),
      },
      numeric("Size", (disk) => disk.bytes_max, bytes),
      numeric("Entries", (disk) => disk.entries),
      numeric("Reads", (disk) => disk.reads),
      numeric("Written a day", (disk) => disk.written_bytes_per_day, bytes),
    ],
    empty: () =>
      empty(
        "No disk cache",
        "To keep copies across restarts, start the node with ",
        h("code", "--disk-gib 10"),
        ".",
      ),
  });
  const toggleDrain = async ({ draining }) => {
    await confirm({
      title: draining ? `Send traffic to ${name} again?` : `Drain ${name}?`,
      body: h(
        "p",
        draining
          ? "Viewers and other nodes will use it again."
          : "Viewers and other nodes will be sent elsewhere. The node keeps running, and you can undo this.",
      ),
      action: draining ? "Undrain" : "Drain",
      isDestructive: !draining,
      run: () => send(draining ? "DELETE" : "PUT", segments`/v1/nodes/${name}/drain`),
    });
    refresh();
  };
  const cards = h(
    "div",
    { class: "stack" },
    columns(card("Node", state), card("Cache", memory)),
    card("Disks", disks.element),
  );
  const refresh = page.poll(POLL_SECONDS, async () => {
    const [status, caches] = await Promise.all([get("/v1/status"), get("/v1/caches")]);
    const node = status.nodes.find((one) => one.name === name);
    cards.hidden = !node;
    if (!node)
      return patch(note, empty("The mesh has no such node", link("#/mesh", "Show all nodes")));
    const cache = caches.nodes.find((one) => one.node === name);
    const [tone, word] = nodeState(node);
    const drain = button(node.draining ? "Undrain…" : "Drain…", () => toggleDrain(node));
    patch(controls, badge(tone, word), page.can("admin", true) && drain);
    patch(
      note,
      MEANINGS[word] && notice(tone, MEANINGS[word]),
      node.log_fault && notice("bad", `It does not vote, since ${node.log_fault}.`),
    );
    patch(state, stateFacts(node));
    patch(memory, cacheFacts(node, cache));
    disks.element.parentNode.hidden = !cache?.answered;
    disks.update(cache?.disks ?? []);
  });
  return [heading(name, link("#/mesh", "All nodes"), controls), note, cards];
}
