// The tunnels with their connectors. Without any tunnel, the card is hidden.

import { get } from "../lib/api.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { badge, card } from "../lib/widgets.js";

const POLL_SECONDS = 5;
const STATES = {
  up: ["good", "connected"],
  draining: ["good", "draining"],
  "origin-down": ["bad", "origin down"],
  silent: ["bad", "silent"],
};

export function tunnelsCard(page) {
  const table = new Table({
    label: "Tunnels",
    columns: [
      text("Tunnel", (one) => one.name),
      text("Sites", (one) => format.names(one.distributions ?? ["all"], 3)),
      {
        title: "State",
        cell: (one) => badge(...(STATES[one.state] ?? ["bad", "no connector"])),
      },
      text("Address", (one) => one.address ?? ""),
      text("Nodes", (one) => format.names(one.nodes ?? [], 3)),
      numeric("RTT", (one) => one.rtt_ms, format.milliseconds),
      numeric("Connections", (one) => one.connections),
    ],
  });
  const element = card("Tunnels", table.element);
  element.hidden = true;
  page.poll(POLL_SECONDS, async () => {
    const { tunnels } = await get("/v1/tunnels");
    const rows = (tunnel) => (tunnel.connectors.length > 0 ? tunnel.connectors : [{}]);
    table.update(tunnels.flatMap((tunnel) => rows(tunnel).map((one) => ({ ...tunnel, ...one }))));
    element.hidden = tunnels.length === 0;
  });
  return element;
}
