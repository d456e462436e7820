// The records of a site's domains at its DNS provider. Without a provider, the card is hidden.

import { get } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { Table, text } from "../lib/table.js";
import { badge, card, muted } from "../lib/widgets.js";

const POLL_SECONDS = 5;
const STATES = { in_sync: "in sync", foreign: "foreign records" };

const list = (values) => values.join(", ") || "none";

function state(one) {
  const tone = one.is_problem ? "bad" : "info";
  return badge(one.state === "in_sync" ? "good" : tone, STATES[one.state] ?? one.state);
}

/** One line for the name servers that give the same answer. */
function served({ name_servers: servers }) {
  const answers = new Map();
  for (const { server, values, error } of servers) {
    const answer = error ?? list(values);
    answers.set(answer, [...(answers.get(answer) ?? []), server]);
  }
  const line = ([answer, names]) => h("div", answer, muted(` (${names.join(", ")})`));
  return [...answers].map(line);
}

export function dnsCard(page, site) {
  const table = new Table({
    label: "DNS records",
    pageSize: 10,
    columns: [
      text("Domain", (one) => one.domain),
      { title: "State", cell: state },
      text("Wanted", (one) => list(one.wanted), undefined, "wrap"),
      text("Name servers give", (one) => one.state, served, "wrap"),
      text("Why", (one) => one.reason ?? one.notes.join("; "), undefined, "wrap"),
    ],
  });
  const element = card("DNS records", table.element);
  element.hidden = true;
  page.poll(POLL_SECONDS, async () => {
    // Without a leader nobody knows them, and the rest of the page still works.
    const { domains } = await get("/v1/dns").catch(() => ({ domains: [] }));
    const own = domains.filter((one) => one.site === site);
    table.update(own);
    element.hidden = own.length === 0;
  });
  return element;
}
