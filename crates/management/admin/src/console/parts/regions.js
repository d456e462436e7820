// The RTTs between regions, and the regions whose nodes are far apart.

import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { badge, card, command } from "../lib/widgets.js";

function warning({ region, node, far_from: other, rtt_ms: rtt, command: line }) {
  return h(
    "p",
    badge("warning", "far apart"),
    ` In ${region}, ${node} is ${rtt} ms from ${other}, which slows misses.`,
    " This moves it and keeps its cache:",
    command(line),
  );
}

// The card is hidden while the mesh is one region of near nodes.
export function regionsCard() {
  const table = new Table({
    label: "RTT between regions",
    columns: [
      text("From", (pair) => pair.from),
      text("To", (pair) => pair.to),
      numeric("RTT", (pair) => pair.rtt_ms, format.milliseconds),
    ],
  });
  const notes = h("div");
  const element = card("Regions", notes, table.element);
  element.hidden = true;
  const update = ({ region_rtts: rtts, region_warnings: warnings }) => {
    table.update(rtts);
    patch(notes, warnings.map(warning));
    table.element.hidden = rtts.length === 0;
    element.hidden = rtts.length + warnings.length === 0;
  };
  return { element, update };
}
