// Purges by URL, prefix, tag or everything: first a preview, then the receipt.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch, replace } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import {
  button,
  card,
  checkbox,
  columns,
  empty,
  field,
  form,
  heading,
  input,
  notice,
  row,
  segmented,
  submit,
  time,
} from "../lib/widgets.js";
import { followPurge, levelBadge, scope } from "../parts/receipt.js";

const POLL_SECONDS = 10;
const KINDS = { url: "URL", prefix: "Prefix", tag: "Tag", pages: "Pages", all: "Everything" };
const INPUTS = {
  url: ["URLs or paths, one on each line", "https://shop.example/style.css"],
  prefix: ["Prefixes, one on each line", "/img/"],
  tag: ["Tags, one on each line", "product-42"],
};

function requestOf({ kind, site, targets = "", soft }) {
  const lines = targets
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
  const covered = {
    url: { paths: lines },
    prefix: { paths: lines.map((line) => (line.endsWith("*") ? line : `${line}*`)) },
    tag: { tags: lines },
    pages: { pages: true },
    all: { all: true },
  };
  return {
    ...covered[kind],
    distribution: site.trim() || undefined,
    effect: soft ? "soft" : "hard",
  };
}

const copies = (plan) =>
  `${plan.unreachable.length + (plan.unfinished?.length ?? 0) > 0 ? "At least " : ""}${format.count(plan.copies, "copy", "copies")} (${format.bytes(plan.bytes)})`;
const covers = ({ invalidation }) => [
  h("code", scope(invalidation)),
  " in ",
  h("strong", invalidation.distribution),
];

function preview(plan, onpurge) {
  const nodes = new Table({
    label: "Copies on each node",
    pageSize: 8,
    columns: [
      text("Node", (one) => one.node),
      numeric("Copies", (one) => one.copies),
      numeric("Size", (one) => one.bytes, format.bytes),
    ],
  });
  return card(
    "Preview",
    h(
      "p",
      { role: "status" },
      h("strong", copies(plan)),
      " match ",
      covers(plan),
      ". Nothing is purged yet.",
    ),
    nodes.update(plan.nodes.filter((one) => one.copies > 0)).element,
    plan.unreachable.length > 0 &&
      notice("warning", `Not counted, for lack of an answer: ${format.names(plan.unreachable)}.`),
    row(button("Purge…", onpurge, "danger")),
  );
}

export function purge(page) {
  const hint = () =>
    card(
      "Preview",
      empty(
        "Nothing previewed",
        "Say what to purge. You see how many copies that covers before anything is removed.",
      ),
    );
  const result = h("div", { class: "stack", tabindex: -1 }, hint());
  let following = new AbortController();
  page.signal.addEventListener("abort", () => following.abort());
  const show = (content) => {
    following.abort();
    following = new AbortController();
    replace(result, content);
  };
  const run = async (request, plan) => {
    // A retry after an error is the same purge.
    const idempotency_key = `console-${crypto.getRandomValues(new BigUint64Array(1))[0]}`;
    const receipt = await confirm({
      title: request.all ? `Purge everything of ${plan.invalidation.distribution}?` : "Purge now?",
      body: h(
        "p",
        copies(plan),
        " match ",
        covers(plan),
        request.effect === "soft"
          ? ". They are marked stale, and revalidated."
          : ". The next requests for them go to the origin.",
      ),
      action: "Purge",
      isDestructive: true,
      run: () =>
        send("POST", "/v1/invalidations", { ...request, idempotency_key, wait: "committed" }),
    });
    if (!receipt) return;
    show(null);
    result.focus();
    await page.load(() => followPurge(receipt, plan.level_max, result, following.signal));
    refresh();
  };
  const onsubmit = async (values) => {
    const request = requestOf(values);
    const { signal } = following;
    const plan = await send("POST", "/v1/invalidations", { ...request, plan: true });
    // The form was changed meanwhile.
    if (signal.aborted) return;
    show(
      preview(plan, () => run({ ...request, distribution: plan.invalidation.distribution }, plan)),
    );
  };

  const targets = h(
    "textarea",
    { name: "targets", rows: 4, required: true, spellcheck: "false" },
    page.query.get("url"),
  );
  const targetsField = field("", targets);
  const choose = (kind) => {
    targets.disabled = targetsField.hidden = !INPUTS[kind];
    [targetsField.firstChild.textContent, targets.placeholder] = INPUTS[kind] ?? INPUTS.url;
  };
  choose("url");
  const site = input({ name: "site", list: "site-names", value: page.query.get("site") });
  const names = h("datalist", { id: "site-names" });
  const editor = form(
    onsubmit,
    segmented("What to purge", "kind", KINDS, "url", choose),
    field("Site", site, "Not needed with whole URLs, or if there is only one."),
    names,
    targetsField,
    checkbox("soft", "Soft: mark copies stale, so that they are revalidated"),
    row(submit("Preview")),
  );
  // A preview is only good for what was previewed.
  editor.oninput = () => show(hint());

  const recent = new Table({
    label: "Recent purges",
    pageSize: 10,
    columns: [
      { title: "When", cell: (one) => time(one.sent_at_ms / 1000) },
      text("Site", (one) => one.distribution),
      text("What", scope, undefined, "wrap"),
      text("Effect", (one) => one.effect),
      {
        title: "Level",
        cell: (one) => [
          levelBadge(one.level),
          one.missing.length > 0 && ` not on ${format.names(one.missing, 3)}`,
        ],
      },
    ],
    empty: () =>
      empty(
        "No purges yet",
        "Purges from here, from ",
        h("code", "shoal purge"),
        " and from applications are listed here.",
      ),
  });
  const refresh = page.poll(POLL_SECONDS, async () =>
    recent.update((await get("/v1/invalidations")).invalidations),
  );
  page.load(async () => {
    const all =
      page.caller.distributions ??
      (page.can("read") ? (await get("/v1/distribution-names")).names : []);
    patch(
      names,
      all.map((value) => h("option", { value })),
    );
    if (all.length === 1) site.value ||= all[0];
  });
  return [
    heading("Purge", "Once a purge is fenced, no node serves what it covers."),
    columns(card("What to purge", editor), result),
    card("Recent purges", recent.element),
  ];
}
