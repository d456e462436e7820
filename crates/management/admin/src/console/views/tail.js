// Viewers' requests on all edges as they end, or from the request log, with filters.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table } from "../lib/table.js";
import {
  button,
  card,
  empty,
  field,
  form,
  heading,
  input,
  muted,
  notice,
  row,
  segmented,
  select,
  silent,
  submit,
} from "../lib/widgets.js";
import { nodeLink, urlLink } from "../parts/links.js";
import { outcomeBadge, statusBadge } from "../parts/states.js";

const POLL_SECONDS = 0.7;
const ROWS_MAX = 100;
const BLOCK_TIMES = { 3600: "an hour", 86400: "a day", 604800: "a week", never: "good" };
const RANGES = { 60: "1 h", 1440: "24 h", 4320: "3 d" };
const FILTERS = [
  ["status", "Status", "5xx or 404"],
  ["path", "Path", "/img/*"],
  ["slower_ms", "Slower than, ms", "500"],
  ["distribution", "Site", "shop"],
  ["address", "Address", "203.0.113.7"],
  ["rule", "Rule", "its name"],
  ["id", "Request ID", "from an error page"],
  ["text", "Contains", "host, viewer, edge, miss"],
];

const newWatch = () => crypto.getRandomValues(new Uint32Array(1))[0];

const textOf = (one) =>
  [one.url, one.viewer, one.node, one.outcome, one.method, one.detail, one.rules]
    .join(" ")
    .toLowerCase();

/** As `shoal block` does. Resolves to null if the user cancels. */
const block = (address) =>
  confirm({
    title: `Block ${address}?`,
    body: [
      h(
        "p",
        "It gets 403 from all sites. ",
        h("code", `shoal unblock ${address}`),
        " undoes that.",
      ),
      field(
        "Block for",
        select({ name: "seconds" }, BLOCK_TIMES, "86400"),
        "If it is blocked already, this time replaces that one.",
      ),
    ],
    action: "Block",
    isDestructive: true,
    run: ({ seconds }) =>
      send("POST", "/v1/address-sets/blocked?wait=applied", {
        add: [address],
        expires: seconds === "never" ? undefined : Math.round(Date.now() / 1000) + Number(seconds),
      }),
  });

/** At `/requests`, or with a range or an id, it searches the request log. */
export function tail(page) {
  const isPast = page.path === "/requests" || Number(page.query.get("range")) > 0;
  const outcome = h("div", { class: "stack", role: "status" });
  const blockButton = (address) => {
    const onclick = async () => {
      if (await block(address)) patch(outcome, notice("good", `${address} is blocked.`));
    };
    const attributes = { type: "button", class: "quiet small", onclick };
    return h("button", { ...attributes, "aria-label": `Block ${address}` }, "Block…");
  };
  let [rows, missed, isPaused, watch] = [[], 0, false, newWatch()];
  const [notes, counter] = [h("div", { class: "stack" }), muted()];
  const minutes = () => Number(page.query.get("range")) || (isPast ? 4320 : null);
  const isSearch = () => Boolean(minutes() || page.query.get("id"));
  let searched = null;
  const table = new Table({
    label: "Requests",
    pageSize: ROWS_MAX,
    columns: [
      { title: "Time", cell: (one) => format.moment(one.at_ms / 1000) },
      { title: "Status", cell: (one) => statusBadge(one.status) },
      { title: "Result", cell: (one) => outcomeBadge(one.outcome) },
      {
        title: "Request",
        class: "wrap",
        cell: (one) => [
          `${one.method} `,
          urlLink(one.url),
          " ",
          muted(
            [one.detail, ...(one.rules ?? []), one.agent, isSearch() && one.id]
              .filter(Boolean)
              .join(", "),
          ),
        ],
      },
      { title: "Took", class: "number", cell: (one) => format.milliseconds(one.took_ms) },
      { title: "Size", class: "number", cell: (one) => format.bytes(one.bytes) },
      { title: "Edge", cell: (one) => nodeLink(page, one.node) },
      {
        title: "Viewer",
        cell: (one) => [one.viewer, page.can("write", true) && blockButton(one.viewer)],
      },
    ],
    empty: () =>
      isSearch()
        ? empty("None found", "Edges keep errors, refusals and slow requests for up to three days.")
        : empty(
            "Waiting for requests",
            "Send a request to an edge, or loosen the filters. Only requests from now on appear.",
          ),
  });
  const refresh = page.poll(POLL_SECONDS, async () => {
    const { text = "", ...wanted } = Object.fromEntries(
      FILTERS.map(([name]) => [name, page.query.get(name) ?? undefined]),
    );
    const asked = watch;
    if (isSearch() && searched === watch) return;
    const ended = await (isSearch()
      ? get("/v1/request-log", { ...wanted, minutes: minutes() })
      : get("/v1/requests", { ...wanted, watch }));
    // The filters were changed meanwhile.
    if (asked !== watch) return;
    const fresh = ended.requests.filter((one) => textOf(one).includes(text.toLowerCase()));
    pause.hidden = isSearch();
    if (isSearch()) {
      searched = watch;
      patch(notes, silent(ended.silent));
      patch(
        counter,
        ended.truncated && "the newest 1,000 ",
        "errors, refusals and slow requests",
        ended.unrecorded > 0 && `; ${format.number(ended.unrecorded)} came too fast`,
      );
      return table.update(fresh.reverse());
    }
    rows = [...fresh.reverse(), ...rows].slice(0, ROWS_MAX);
    missed += ended.missed;
    patch(
      notes,
      silent(ended.silent),
      ended.busy &&
        notice("warning", `Too many tails are open on ${format.names(ended.busy)}: close one.`),
    );
    // Rows stand still under a pointer or the focus, so that a link can be chosen.
    const isHeld = isPaused || table.element.querySelector("tbody:hover, tbody:focus-within");
    patch(
      counter,
      isHeld ? "paused" : `the newest ${ROWS_MAX}`,
      missed > 0 && `; ${format.number(missed)} came too fast`,
    );
    if (!isHeld) table.update(rows);
  });
  const onsubmit = (values) => {
    page.setQuery(values);
    [rows, missed, watch] = [[], 0, newWatch()];
    table.update(rows);
    refresh();
  };
  const pause = button("Pause", () => {
    isPaused = !isPaused;
    pause.textContent = isPaused ? "Resume" : "Pause";
  });
  const inputs = FILTERS.map(([name, label, placeholder]) =>
    field(label, input({ name, placeholder, value: page.query.get(name) })),
  );
  return [
    isPast
      ? heading(
          "Past requests",
          "Search the errors, refusals and slow requests of the last three days.",
          segmented("Time range", "range", RANGES, `${minutes()}`, (range) => onsubmit({ range })),
        )
      : heading("Live tail", "Watch requests on all edges as they end."),
    h(
      "div",
      { class: "card" },
      form(onsubmit, h("div", { class: "fields" }, inputs, row(submit("Filter")))),
    ),
    outcome,
    notes,
    card(["Requests", counter, pause], table.element),
  ];
}
