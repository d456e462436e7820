// The top sites, URLs, countries, referrers and bots of the traffic history, side by side.

import { get } from "../lib/api.js";
import { saveCsv } from "../lib/csv.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { button, card, muted } from "../lib/widgets.js";
import { siteLink, urlLink } from "./links.js";

const SHOWN = 8;
/** What the history calls browsers. Any other user agent is a bot or a program. */
const BROWSERS = /^(Chrome|Firefox|Safari|Edge|Opera|WebView|Samsung .*|Yandex .*|Internet .*)$/;
const regions = new Intl.DisplayNames("en", { type: "region" });

const DIMENSIONS = {
  site: { title: "Sites", show: siteLink },
  url: { title: "URLs", show: urlLink },
  country: {
    title: "Countries",
    show: (code) => (/^[A-Z]{2}$/.test(code) ? regions.of(code) : code),
    isEmpty: (values) => values.every(({ name }) => name === "(unknown)"),
    none: "Edges need http.countries_file for countries.",
  },
  referrer: { title: "Referrers", none: "No viewer came from another site." },
  agent: {
    title: "Bots",
    isListed: ({ name }) => !BROWSERS.test(name),
    show: (name) => name.replace(/ \(bot\)$/, ""),
    none: "Only browsers have come.",
  },
};

const sum = (values) => values.reduce((all, one) => all + one.requests, 0);

function rankingCard(distribution, by) {
  const {
    title,
    show = String,
    isListed = () => true,
    isEmpty,
    none = "None yet.",
  } = DIMENSIONS[by];
  const list = h("div");
  let ranking = { values: [] };
  const save = () => {
    const prefix = ranking.estimated ? "estimated_" : "";
    saveCsv(`${distribution ?? "mesh"}-${by}`, [
      [by, `${prefix}requests`, `${prefix}bytes`],
      ...ranking.values.map((one) => [one.name, one.requests, one.bytes]),
    ]);
  };
  /** `write` formats a number of requests. */
  const update = (latest, write) => {
    ranking = latest;
    const values = ranking.values.filter(isListed).slice(0, SHOWN);
    // All URLs of a site begin with its host, and the card is narrow.
    const hosts = new Set(values.map(({ name }) => name.split("/")[0]));
    const text = ({ name }) =>
      by === "url" && distribution && hosts.size === 1
        ? urlLink(name, name.slice(name.indexOf("/")))
        : show(name);
    const item = (one) =>
      h(
        "li",
        {
          title: `${one.name}: ${format.bytes(one.bytes)}`,
          style: `--share: ${format.share(one.requests, values[0].requests)}%`,
        },
        h("span", text(one)),
        h("span", write(one.requests)),
      );
    const hasValues = values.length > 0 && !isEmpty?.(values);
    patch(list, hasValues ? h("ol", { class: "ranking" }, values.map(item)) : muted(none));
  };
  const control = button("CSV", save, "quiet small");
  control.ariaLabel = `Export ${title}`;
  return { element: card([title, control], list), update };
}

/** Returns the cards, and a function that loads a range of so many minutes, which `began` then. */
export function rankings(distribution) {
  const all = distribution
    ? ["url", "country", "referrer", "agent"]
    : ["site", "url", "country", "agent"];
  const cards = all.map((by) => rankingCard(distribution, by));
  const note = h("p", { class: "muted" });
  const load = async (minutes, began) => {
    const found = await Promise.all(
      all.map((by) => get("/v1/ranking", { minutes, by, distribution })),
    );
    const { since, values } = found.at(-1);
    // Rankings are kept for whole days, so their counts would contradict those of a shorter range.
    const isLonger = since < began;
    const asShare = (requests) => format.percent(format.share(requests, sum(values)));
    found.forEach((ranking, at) => {
      cards[at].update(ranking, isLonger && ranking.estimated ? asShare : format.compact);
    });
    patch(
      note,
      isLonger
        ? `Estimated shares of the requests since ${format.day(since, "UTC")}, 00:00 UTC.`
        : "Estimated numbers of requests.",
    );
  };
  const elements = cards.map(({ element }) => element);
  return { element: [h("div", { class: "rankings" }, elements), note], load };
}
