// The top sites, URLs, countries, referrers, user agents or rules of the traffic history.

import { get } from "../lib/api.js";
import { saveCsv } from "../lib/csv.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { button, card, empty, select } from "../lib/widgets.js";

const DIMENSIONS = {
  url: "URLs",
  country: "Countries",
  referrer: "Referrers",
  agent: "User agents",
  rule: "Rules",
};
const regions = new Intl.DisplayNames("en", { type: "region" });

/** Returns the card, and a function that loads so many minutes. */
export function rankingCard(page, distribution, refresh) {
  const options = distribution ? DIMENSIONS : { site: "Sites", ...DIMENSIONS };
  const keys = Object.keys(options);
  let by = keys.find((one) => one === page.query.get("top")) ?? keys[0];
  let shown = { by, values: [] };
  const note = h("p", { class: "muted" });
  const nameOf = ({ name }) =>
    shown.by === "country" && /^[A-Z]{2}$/.test(name) ? regions.of(name) : name;
  const table = new Table({
    label: "Ranking",
    pageSize: 10,
    columns: [
      text("Name", nameOf, nameOf, "wrap"),
      numeric("Requests", (one) => one.requests),
      numeric("Sent", (one) => one.bytes, format.bytes),
    ],
    empty: () => empty("None in this range", "Choose a longer one, or another ranking."),
  });
  const onchange = ({ target }) => {
    by = target.value;
    page.setQuery({ top: by });
    refresh();
  };
  const save = () => {
    const prefix = shown.estimated ? "estimated_" : "";
    saveCsv(`${distribution ?? "mesh"}-${shown.by}`, [
      [shown.by, `${prefix}requests`, `${prefix}bytes`],
      ...shown.values.map((one) => [one.name, one.requests, one.bytes]),
    ]);
  };
  const load = async (minutes) => {
    shown = { by, ...(await get("/v1/ranking", { minutes, by, distribution })) };
    table.update(shown.values);
    const lacksCountries =
      shown.by === "country" && shown.values.every((one) => one.name === "(unknown)");
    patch(
      note,
      `${shown.estimated ? "Estimates" : "Exact totals"} since ${format.date(shown.since)}.`,
      lacksCountries && " For countries, edges need http.countries_file.",
      shown.silent.length > 0 && ` Without ${format.names(shown.silent)}.`,
    );
  };
  const choice = select({ "aria-label": "What is ranked", name: "top", onchange }, options, by);
  return {
    element: card(["Ranking", choice, button("Export ranking", save)], note, table.element),
    load,
  };
}
