// Running and ended rollouts, with the figures of both versions, and promote and abort.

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
  empty,
  heading,
  link,
  loading,
  muted,
  time,
} from "../lib/widgets.js";
import { siteLink } from "../parts/links.js";

const POLL_SECONDS = 3;
const STATES = {
  running: ["info", "running"],
  promoted: ["good", "promoted"],
  rolled_back: ["bad", "rolled back"],
};
const { share, percent } = format;

function figures(rollout) {
  const rows = Object.entries(rollout.figures ?? {}).flatMap(([site, versions]) =>
    ["current", "candidate"].map((version) => ({ site, version, ...versions[version] })),
  );
  const columns = [
    text("Site", null, (one) => siteLink(one.site)),
    text("Version", null, (one) => one.version),
    numeric("Requests", (one) => one.requests),
    numeric("Errors", (one) => share(one.errors, one.requests), percent),
    numeric("Refused", (one) => share(one.refusals, one.requests), percent),
    numeric("Redirected", (one) => share(one.redirects, one.ended), percent),
    numeric("Incomplete", (one) => share(one.incomplete, one.ended), percent),
    numeric("Function failures", (one) => one.function_failures),
    numeric("p95", (one) => one.p95_ms, format.milliseconds),
  ];
  const unsorted = columns.map((column) => ({ ...column, value: null }));
  return (
    rows.length > 0 &&
    new Table({
      label: `Figures of rollout ${rollout.id}`,
      columns: unsorted,
      pageSize: Infinity,
    }).update(rows).element
  );
}

export function rollouts(page) {
  const list = h("div", { class: "stack" }, loading());
  const ask =
    (rollout, { path, request, next, ...options }) =>
    async () => {
      await confirm({
        ...options,
        body: h("p", next),
        run: () => send("POST", `/v1/rollouts/${rollout.id}/${path}`, request),
      });
      refresh();
    };
  const controls = (one) => [
    button(
      "Promote…",
      ask(one, {
        title: `Promote rollout ${one.id}?`,
        next: `The change goes to ${one.stages[one.stage] ?? "everybody"}.`,
        action: "Promote",
        path: "promotion",
        request: { if_stage: one.stage },
      }),
    ),
    button(
      "Abort…",
      ask(one, {
        title: `Abort rollout ${one.id}?`,
        next: "All viewers get the current version again, and the change is dropped.",
        action: "Abort",
        isDestructive: true,
        path: "abort",
      }),
    ),
  ];
  const render = (one) => {
    const isRunning = one.state === "running";
    const reached = one.state === "promoted" ? one.stages.length + 1 : one.stage;
    const stage = (audience, at) =>
      h(
        "li",
        {
          class: at < reached && "reached",
          "aria-current": isRunning && at + 1 === reached && "step",
        },
        audience,
      );
    return card(
      [
        `Rollout ${one.id}: ${format.names(one.resources, 3)}`,
        badge(...STATES[one.state]),
        isRunning && page.can("write") && controls(one),
      ],
      h("ol", { class: "stages" }, [...one.stages, "everybody"].map(stage)),
      h(
        "p",
        one.reason && `${format.capitalized(one.reason)}. `,
        muted("Started ", time(one.started), one.author && ` by ${one.author}`, "."),
      ),
      isRunning &&
        one.header &&
        h("p", "Requests with this header get the change:", command(one.header)),
      figures(one),
    );
  };
  const refresh = page.poll(POLL_SECONDS, async () => {
    const all = (await get("/v1/rollouts")).rollouts;
    const runs = (one) => one.state === "running";
    const none = empty(
      "No rollouts yet",
      "A rollout gives a change to a few viewers first, and undoes it if it is clearly worse. Edit a ",
      link("#/sites", "site"),
      " and choose Roll out, or run:",
      command("shoal apply -f site.toml --rollout"),
    );
    patch(
      list,
      all.length > 0
        ? all.sort((a, b) => runs(b) - runs(a) || b.id - a.id).map(render)
        : h("div", { class: "card" }, none),
    );
  });
  return [heading("Rollouts"), list];
}
