// What the mesh does with a URL: `shoal explain`, and the waterfall of `shoal trace`.

import { get, send, withQuery } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import {
  badge,
  card,
  empty,
  facts,
  field,
  form,
  heading,
  input,
  muted,
  notice,
  row,
  silent,
  submit,
} from "../lib/widgets.js";
import { nodeLink, siteLink } from "../parts/links.js";
import { outcomeBadge, statusBadge } from "../parts/states.js";

const stepFact = ({ step, effect }) => [step[0].toUpperCase() + step.slice(1), effect];

function notCached(why) {
  if (!why) return undefined;
  const remedy = why.remedy ? ` To cache it: ${why.remedy}.` : "";
  return notice("warning", `Not cached: ${why.cause} (${why.reason}).${remedy}`);
}

function handlingCard(handling) {
  const { distribution, behavior, key, steps, advice, rewritten_url, origin_request } = handling;
  const sent = ({ method, server, target }) => h("code", `${method} ${server}${target}`);
  return card(
    "Handling",
    facts(
      ["Site", siteLink(distribution)],
      ["Behavior", h("code", behavior)],
      ["Cache key", key.join(", ")],
      rewritten_url && ["Rewritten to", rewritten_url],
      ...steps.map(stepFact),
      origin_request && ["The origin gets", sent(origin_request)],
      ...advice.map((line) => ["Advice", line]),
    ),
    notCached(handling.not_cached),
  );
}

function freshness({ purged, softened, ttl }) {
  if (purged) return badge("bad", "purged");
  if (softened) return badge("warning", "soft purged");
  return ttl < 0
    ? badge("warning", `stale for ${format.duration(-ttl)}`)
    : badge("good", `fresh for ${format.duration(ttl)}`);
}

function copiesCard(page, url, found) {
  const table = new Table({
    label: "Copies",
    columns: [
      text(
        "Node",
        (one) => one.node,
        (one) => nodeLink(page, one.node),
      ),
      text("Stored", (one) => `${one.kind} in ${one.directory ?? "memory"}`),
      { title: "State", cell: freshness },
      numeric("Status", (one) => one.status),
      numeric("Size", (one) => one.bytes, format.bytes),
      numeric("Age", (one) => one.age, format.duration),
      text("ETag", (one) => one.etag || "–", undefined, "wrap"),
      text("Tags", (one) => format.names(one.tag_names ?? []) || one.tags),
    ],
    empty: () => empty("Not cached on any node", "Trace it to see whether its response is stored."),
  });
  const gaps = [...(found.truncated ?? []), ...(found.disks_not_searched ?? [])];
  const purge =
    page.can("purge") &&
    found.entries.length > 0 &&
    h("a", { class: "button", href: withQuery("#/purge", { url }) }, "Purge");
  return card(
    ["Copies", purge],
    table.update(found.entries).element,
    found.evicted?.map(({ node, seconds, hits }) =>
      h(
        "p",
        muted(
          `${node} evicted it ${format.duration(seconds)} ago, after ${format.count(hits, "hit")}.`,
        ),
      ),
    ),
    gaps.length > 0 && notice("warning", `There may be more copies on ${format.names(gaps)}.`),
    silent(found.silent),
  );
}

function waterfall(page, traced) {
  const { status, bytes, hops, is_complete, steps, not_cached, silent: unanswered } = traced;
  const total = Math.max(...hops.map((hop) => hop.began_ms + hop.head_ms));
  const hop = ({ node, tier, outcome, began_ms, head_ms }) =>
    h(
      "li",
      h(
        "div",
        h("strong", tier ? nodeLink(page, node) : node),
        tier && [" ", muted(tier), " ", outcomeBadge(outcome)],
      ),
      h(
        "div",
        { class: "track" },
        h("i", {
          class: tier ? "blue" : "violet",
          style: `margin-left: ${format.share(began_ms, total)}%; width: ${format.share(head_ms, total)}%`,
        }),
      ),
      h("span", format.milliseconds(head_ms)),
    );
  return card(
    ["Trace", muted(`time to first byte; ${format.bytes(bytes)}`), statusBadge(status)],
    h("ol", { class: "waterfall" }, hops.map(hop)),
    facts(...steps.map(stepFact)),
    notCached(not_cached),
    !is_complete && notice("warning", "A part of the way is missing."),
    silent(unanswered),
  );
}

export function inspect(page) {
  const results = h("div", { class: "stack" });
  const run = async (values, action) => {
    const { url, method, address, fields } = Object.fromEntries(
      Object.entries(values).map(([name, value]) => [name, value.trim()]),
    );
    // Headers may be credentials, so they stay out of the browser's history.
    page.setQuery({ url, method, address });
    replace(results);
    const handling = await get("/v1/handling", { url, method, address, fields });
    const trace = () =>
      send("POST", "/v1/trace", { url }).then(
        (traced) => waterfall(page, traced),
        (error) => notice("bad", error.message),
      );
    const traced = action === "trace" && (await trace());
    const stored = handling.rewritten_url ?? url;
    const found = await get("/v1/caches/entries", { url: stored });
    replace(results, traced, handlingCard(handling), copiesCard(page, stored, found));
  };
  const value = (name) => ({ name, value: page.query.get(name) });
  const editor = form(
    run,
    h(
      "div",
      { class: "fields" },
      field(
        "URL",
        input({ ...value("url"), required: true, placeholder: "https://shop.example/style.css" }),
      ),
      row(submit("Explain and trace", "primary", "trace"), submit("Only explain", "", "explain")),
    ),
    h(
      "details",
      { open: page.query.has("method") || page.query.has("address") },
      h("summary", "Method, address and headers, for the explanation"),
      h(
        "div",
        { class: "fields" },
        field("Method", input({ ...value("method"), placeholder: "GET" })),
        field("Viewer's address", input({ ...value("address"), placeholder: "203.0.113.7" })),
        field(
          "Headers",
          h("textarea", { name: "fields", rows: 1, placeholder: "Cookie: session=1" }),
        ),
      ),
    ),
  );
  // A link alone sends no request to an origin.
  if (page.query.has("url"))
    queueMicrotask(() => editor.requestSubmit(editor.querySelector('[value="explain"]')));
  else
    replace(
      results,
      h(
        "div",
        { class: "card" },
        empty(
          "Paste a URL",
          "You get its rules and cache key, and the copies on all nodes. A trace also sends one GET, and times each tier.",
        ),
      ),
    );
  return [heading("Inspect"), h("div", { class: "card" }, editor), results];
}
