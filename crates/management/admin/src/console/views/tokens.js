// Lists, creates and revokes the tokens of the mesh.

import { get, segments, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, replace } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { Table, text } from "../lib/table.js";
import {
  badge,
  button,
  card,
  checkbox,
  command,
  empty,
  field,
  heading,
  input,
  notice,
  select,
  time,
} from "../lib/widgets.js";

const POLL_SECONDS = 15;
const DAY_SECONDS = 86_400;
const RIGHTS = {
  read: "read: traffic and configuration, without secrets",
  purge: "purge: purge and warm caches",
  write: "write: read and change configuration",
  admin: "admin: everything, also tokens and nodes",
};
const LIFETIMES = {
  1: "in a day",
  30: "in 30 days",
  90: "in 90 days",
  365: "in a year",
  never: "never",
};

function requestOf({ name, sites, days, ...rights }) {
  const distributions = sites.split(/[\s,]+/).filter(Boolean);
  return {
    name: name.trim(),
    can: Object.keys(rights),
    distributions: distributions.length > 0 ? distributions : undefined,
    lasts_seconds: days === "never" ? undefined : days * DAY_SECONDS,
  };
}

export function tokens(page) {
  const outcome = h("div", { class: "stack", role: "status" });
  const create = async () => {
    const created = await confirm({
      title: "New token",
      body: [
        field(
          "Name",
          input({ name: "name", required: true, autofocus: true, placeholder: "deploy-shop" }),
          "The audit trail records it.",
        ),
        h(
          "fieldset",
          h("legend", "Rights"),
          Object.entries(RIGHTS).map(([right, label]) => checkbox(right, label, right === "read")),
        ),
        field(
          "Sites",
          input({ name: "sites", value: page.caller.distributions?.join(", ") }),
          "Separated by commas; empty for the whole mesh.",
        ),
        field("Expires", select({ name: "days" }, LIFETIMES, "90")),
      ],
      action: "Create",
      run: (values) => send("POST", "/v1/tokens", requestOf(values)),
    });
    if (!created) return;
    const warnings = created.warnings?.map((warning) => notice("warning", warning));
    replace(
      outcome,
      notice(
        "good",
        `Copy the token ${created.token.name} now: it is not shown again.`,
        command(created.secret),
      ),
      warnings,
    );
    refresh();
  };
  const revoke = async ({ name }) => {
    const receipt = await confirm({
      title: `Revoke ${name}?`,
      body: h(
        "p",
        name === page.caller.name
          ? "This is your own token: you will be signed out."
          : "Whatever uses it stops working. This cannot be undone.",
      ),
      action: "Revoke",
      isDestructive: true,
      run: () => send("DELETE", segments`/v1/tokens/${name}`),
    });
    if (!receipt) return;
    const isFenced = receipt.level === "fenced";
    replace(
      outcome,
      notice(
        isFenced ? "good" : "warning",
        isFenced
          ? `No node accepts ${name} any more.`
          : `${name} is revoked, but these nodes may not know yet: ${format.names([...receipt.pending, ...receipt.silent])}.`,
      ),
    );
    refresh();
  };
  const table = new Table({
    label: "Tokens",
    columns: [
      text(
        "Name",
        (one) => one.name,
        (one) => [one.name, one.access_key_id && [" ", badge("info", "AWS key")]],
      ),
      text("Rights", (one) => one.can.join(", ")),
      text(
        "Sites",
        (one) => one.distributions?.join(" ") ?? "all",
        (one) => format.names(one.distributions ?? ["all"], 3),
        "wrap",
      ),
      {
        title: "Expires",
        cell: (one) =>
          one.expired ? badge("bad", "expired") : one.expires ? time(one.expires) : "never",
      },
      { title: "Created", cell: (one) => [time(one.created), one.author && ` by ${one.author}`] },
      {
        title: "Action",
        cell: (one) =>
          h(
            "button",
            { type: "button", "aria-label": `Revoke ${one.name}`, onclick: () => revoke(one) },
            "Revoke…",
          ),
      },
    ],
    empty: () =>
      empty(
        "No tokens yet",
        "Give each person and each script a token of their own, with only the rights that it needs. Start with New token.",
      ),
  });
  const refresh = page.poll(POLL_SECONDS, async () =>
    table.update((await get("/v1/tokens")).tokens),
  );
  return [
    heading(
      "Tokens",
      "A token works on every node, for the console, commands and the API.",
      button("New token…", create, "primary"),
    ),
    outcome,
    card(["All tokens", table.filter(page, "Filter tokens")], table.element),
  ];
}
