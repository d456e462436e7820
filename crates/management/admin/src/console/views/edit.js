// Edits the TOML of a site or another resource, and applies, rehearses or rolls out the change.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import {
  button,
  card,
  checkbox,
  empty,
  field,
  heading,
  link,
  muted,
  notice,
  row,
  select,
} from "../lib/widgets.js";
import { CodeEditor } from "../parts/code-editor.js";
import { complete } from "../parts/completion.js";
import { resourceUrl, siteUrl } from "../parts/links.js";
import { rehearse } from "../parts/rehearsal.js";
import {
  differences,
  explainConflict,
  noun,
  resourceHeading,
  resourcePath,
  rolloutWarning,
} from "../parts/resource.js";

const TEMPLATE = `[[site]]
name = "shop"
domains = ["shop.example"]
origin = "localhost:3000"

# Settings for an application: wordpress, drupal, magento,
# mediawiki, symfony, nextjs, spa or video.
# preset = "wordpress"
`;
const TYPING_PAUSE_MS = 350;
const STAGE_TIMES = {
  60: "after 1 minute",
  600: "after 10 minutes",
  3600: "after 1 hour",
  manual: "only when I promote it",
};

/** Unsaved texts by caller and URL, each with the version that it began from. */
const drafts = new Map();
addEventListener("beforeunload", (event) => drafts.size > 0 && event.preventDefault());

const describe = (planned) =>
  planned.map(({ change, differences: lines }) => [
    h(
      "p",
      h(
        "strong",
        `${change.if_absent ? "Creates" : "Changes"} the ${noun(change.kind)} ${change.name}`,
      ),
    ),
    lines.length > 0 && differences(lines),
  ]);

class Editing {
  /** The `toml` and `version` that the text began from. */
  base = { toml: TEMPLATE };
  /** The check of the present text; null until it has come. */
  report = null;
  review = h("div", { class: "stack", role: "status" });
  actions = row();
  outcome = h("div", { class: "stack" });
  #draftKey;
  #timer;
  #schema = {};
  #rehearsal = new AbortController();

  constructor(page) {
    Object.assign(this, { page, kind: page.params.kind ?? "distribution", name: page.params.name });
    this.editor = new CodeEditor({
      label: "TOML",
      oninput: () => this.#edited(),
      complete: (before) => complete(this.#schema, before),
    });
    this.#draftKey = `${page.caller.name} ${page.path}`;
    page.signal.addEventListener("abort", () => this.#rehearsal.abort());
  }

  async load() {
    this.editor.isLocked = true;
    const draft = drafts.get(this.#draftKey);
    const read = () => get(`${resourcePath(this.kind, this.name)}/toml`, { as_site: true });
    this.#schema = await get("/site.schema.json");
    if (this.name) this.base = draft?.base ?? (await read());
    this.editor.value = draft?.text ?? this.base.toml;
    this.editor.isLocked = !this.page.can("write");
    if (this.page.can("write")) await this.#check();
  }

  #edited() {
    const text = this.editor.value;
    if (text === this.base.toml) drafts.delete(this.#draftKey);
    else drafts.set(this.#draftKey, { text, base: this.base });
    this.report = null;
    this.#rehearsal.abort();
    patch(this.outcome);
    this.#renderActions();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.page.load(this.#check), TYPING_PAUSE_MS);
  }

  #check = async () => {
    const toml = this.editor.value;
    const report = await send("POST", "/v1/site-file/check", { toml });
    if (toml !== this.editor.value) return;
    this.report = report;
    this.editor.mark(report.error, report.warnings);
    const diagnostic = (tone) => (one) =>
      notice(
        tone,
        button(`Line ${one.line}`, () => this.editor.goTo(one), "link"),
        ` ${one.message}`,
      );
    patch(
      this.review,
      report.error && diagnostic("bad")(report.error),
      this.#conflict(),
      describe(report.changes),
      !report.error &&
        report.changes.length === 0 &&
        empty(
          "No changes",
          "Edit the text, and the difference to the mesh's version appears here.",
        ),
      report.warnings.map(diagnostic("warning")),
    );
    this.#renderActions();
  };

  #isOwn = (change) => change.kind === this.kind && change.name === this.name;

  /** Why the text must not be written, if it would replace what the user has not seen. */
  #conflict() {
    const changes = this.report.changes.map(({ change }) => change);
    const other = changes.find(
      (change) => change.kind === "distribution" && !change.if_absent && !this.#isOwn(change),
    );
    if (other)
      return notice(
        "bad",
        "The site ",
        link(siteUrl(other.name), other.name),
        " exists: choose another name, or edit it on its own page.",
      );
    if (!changes.some((change) => this.#isOwn(change) && change.if_version !== this.base.version))
      return null;
    const history = link(`${resourceUrl(this.kind, this.name)}/history`, "history");
    return notice(
      "bad",
      "Somebody else has changed this since you began; the ",
      history,
      " shows how. Copy your edit, then ",
      button("load their version", () => this.#discard(), "link"),
      ".",
    );
  }

  #renderActions() {
    const planned = this.report && !this.#conflict() ? this.report.changes : [];
    const action = (text, run, kind) => {
      const element = button(
        text,
        () =>
          run.call(
            this,
            planned,
            planned.map(({ change }) => change),
          ),
        kind,
      );
      element.disabled = planned.length === 0;
      return element;
    };
    patch(
      this.actions,
      action("Apply…", this.#apply, "primary"),
      this.name && [action("Rehearse", this.#rehearse), action("Roll out…", this.#rollOut)],
      drafts.has(this.#draftKey) && button("Discard…", () => this.#discard(), "quiet"),
    );
  }

  async #discard() {
    const body = h("p", "Your edit is lost, and the mesh's version is loaded.");
    const run = async () => drafts.delete(this.#draftKey) || true;
    if (
      await confirm({
        title: "Discard your edit?",
        body,
        action: "Discard",
        isDestructive: true,
        run,
      })
    )
      this.#reload();
  }

  #reload(...outcome) {
    this.#rehearsal.abort();
    this.report = null;
    this.#renderActions();
    patch(this.outcome, outcome);
    this.editor.goTo({ line: 1, column: 1 });
    this.page.load(() => this.load());
  }

  async #write(path, request) {
    this.editor.isLocked = true;
    const result = await send("POST", path, request).catch((error) => {
      this.editor.isLocked = false;
      this.page.load(this.#check);
      explainConflict(error, "Your text is still in the editor.");
    });
    drafts.delete(this.#draftKey);
    return result;
  }

  async #apply(planned, changes) {
    const result = await confirm({
      title: "Apply to all viewers?",
      body: [
        describe(planned),
        await rolloutWarning(changes).catch((error) => this.page.report(error)),
        this.name &&
          this.page.can("purge") &&
          checkbox("purge", "Also purge everything of the sites that change"),
      ],
      action: "Apply",
      run: ({ purge }) => this.#write("/v1/resources", { changes, purge: purge ? ["/*"] : [] }),
    });
    if (!result) return;
    const { kind, name } = changes[0];
    if (!this.name)
      location.hash = kind === "distribution" ? siteUrl(name) : resourceUrl(kind, name);
    else
      this.#reload(
        notice(
          "good",
          `Written, and ${result.receipt.level} on ${result.receipt.applied.length} node(s).`,
        ),
        result.outdated?.map(({ distribution, effect, scopes }) =>
          notice("good", `Site ${distribution}: ${effect} purge of ${scopes.join(", ")}`),
        ),
        result.warnings?.map((warning) => notice("warning", warning)),
      );
  }

  #rehearse(_, changes) {
    this.#rehearsal.abort();
    this.#rehearsal = new AbortController();
    rehearse(changes, this.outcome, this.#rehearsal.signal).catch((error) =>
      patch(this.outcome, notice("bad", error.message)),
    );
  }

  async #rollOut(planned, changes) {
    const plan = (stage) =>
      stage === "manual" ? { manual: true } : { stage_seconds: Number(stage) };
    const result = await confirm({
      title: "Roll out in stages?",
      body: [
        describe(planned),
        h(
          "p",
          "It goes to a few viewers, then to a quarter, then to all. If it is clearly worse, the mesh rolls it back.",
        ),
        field("Begin the next stage", select({ name: "stage" }, STAGE_TIMES)),
      ],
      action: "Start rollout",
      run: ({ stage }) =>
        this.#write("/v1/rollouts", { candidate: { changes }, plan: plan(stage) }),
    });
    if (result) location.hash = "#/rollouts";
  }
}

export function edit(page) {
  const editing = new Editing(page);
  const { kind, name, editor, review, actions, outcome } = editing;
  page.load(() => editing.load());
  const source = card(
    ["TOML", muted("secrets are not shown, and stay as they are")],
    editor.element,
  );
  const side = page.can("write")
    ? [card("Changes", review, actions), outcome]
    : notice("info", "Editing needs a token with the right ", h("code", "write"), ".");
  return [
    name
      ? resourceHeading(page, kind, name)
      : heading("New site", ["The same text that ", h("code", "shoal apply"), " reads."]),
    h("div", { class: "columns editing" }, source, h("div", { class: "stack" }, side)),
  ];
}
