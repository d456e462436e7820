// Forms for the settings that most sites need. Each shows the difference before it applies.

import { get, segments, send, withQuery } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import {
  button,
  card,
  columns,
  field,
  fields,
  folded,
  form,
  input,
  loading,
  muted,
  notice,
  row,
  submit,
} from "../lib/widgets.js";
import { access } from "../parts/access.js";
import { Domains } from "../parts/domains.js";
import {
  authorityFields,
  certificateState,
  certificatesFor,
  withAuthority,
} from "../parts/https.js";
import { redirectToHttps } from "../parts/passwords.js";
import { resourceHeading, resourcePath } from "../parts/resource.js";
import { change } from "../parts/review.js";
import { Rules } from "../parts/rules.js";
import { switches } from "../parts/switches.js";

const POLL_SECONDS = 2;

const literalLength = (rule) => (rule.path_pattern ?? "").replaceAll("*", "").length;
const isTtl = (rule) => Object.keys(rule).sort().join() === "default_ttl_seconds,path_pattern";

class Settings {
  domains = new Domains(this);
  switches = h("div", { class: "stack" }, loading());
  access = h("div", loading());
  rules = new Rules(this);
  ttls = h("div");
  certificates = h("div");
  outcome = h("div", { class: "stack", role: "status" });

  constructor(page) {
    Object.assign(this, { page, name: page.params.name });
    this.path = resourcePath("distribution", this.name);
    this.refresh = page.poll(POLL_SECONDS, () => this.#load());
  }

  async #load() {
    const [{ document: site }, all] = await Promise.all([get(this.path), get("/v1/certificates")]);
    this.site = site;
    this.domains.show(site);
    patch(this.switches, switches(this, site));
    patch(this.access, access(site));
    this.rules.show(site);
    patch(this.ttls, ttlList(this, site));
    const own = certificatesFor(site.aliases, all.certificates);
    const retry = (one) =>
      one.last_error &&
      one.origin === "ordered" &&
      button("Try again", () => this.#renew(one.name), "quiet");
    const item = (one) =>
      h("li", h("span", format.names(one.hosts, 3), " ", certificateState(one)), retry(one));
    patch(
      this.certificates,
      own.length > 0 ? h("ul", { class: "settings" }, own.map(item)) : muted("No certificate yet."),
    );
  }

  #renew(name) {
    this.page.load(() =>
      send("POST", segments`/v1/certificates/${name}/renewal`).then(this.refresh),
    );
  }

  /** A button for a change that needs no form. */
  action(label, edit) {
    const fail = ({ message }) => {
      patch(this.outcome, notice("bad", message));
      this.outcome.scrollIntoView({ block: "center" });
    };
    return button(label, () => this.edit(edit).catch(fail), "quiet");
  }

  /** Resolves to whether the change was written. */
  async edit(edit, options) {
    patch(this.outcome);
    const result = await change(this.name, edit, options);
    if (result) patch(this.outcome, notice("good", "The change is applied."));
    this.refresh();
    return Boolean(result);
  }
}

const withoutTtl = (site, pattern) =>
  (site.origin_responses ?? []).filter((one) => !isTtl(one) || one.path_pattern !== pattern);

function ttlList(settings, shown) {
  const item = ({ path_pattern: pattern, default_ttl_seconds: seconds }) =>
    h(
      "li",
      h("span", `Cache ${pattern} for ${format.duration(seconds)}.`),
      settings.action("Remove…", (site) =>
        Object.assign(site, { origin_responses: withoutTtl(site, pattern) }),
      ),
    );
  const policy = shown.default_cache_behavior.cache_policy;
  const general =
    typeof policy === "string"
      ? `that of the policy ${policy}`
      : policy?.default_ttl_seconds > 0 && format.duration(policy.default_ttl_seconds);
  return [
    h("ul", { class: "settings" }, (shown.origin_responses ?? []).filter(isTtl).map(item)),
    muted(general ? `The site's default TTL is ${general}.` : "The site has no default TTL."),
  ];
}

function ttlCard(settings) {
  const add = ({ path, ttl }) =>
    settings.edit((site) => {
      const rule = { path_pattern: path.trim(), default_ttl_seconds: ttl.trim() };
      const others = withoutTtl(site, rule.path_pattern);
      // The first match wins, so a longer pattern goes before a shorter one.
      const at = others.findIndex((one) => isTtl(one) && literalLength(one) < literalLength(rule));
      site.origin_responses = others.toSpliced(at < 0 ? others.length : at, 0, rule);
    });
  return card(
    "TTLs by path",
    settings.ttls,
    form(
      add,
      fields(
        field(
          "Path pattern",
          input({
            name: "path",
            "data-keys": "path_pattern",
            required: true,
            placeholder: "/static/*",
          }),
        ),
        field(
          "TTL",
          input({
            name: "ttl",
            "data-keys": "default_ttl_seconds",
            required: true,
            placeholder: "10m, 1h or 7d",
          }),
        ),
      ),
      muted("For responses without a lifetime of their own. Private ones are never cached."),
      row(submit("Set TTL…")),
    ),
  );
}

function httpsCard(settings) {
  const order = (site) => {
    site.viewer_certificate = { ...site.viewer_certificate, certificate: "auto" };
    redirectToHttps(site);
  };
  const upload = async ({ chain, key }) => {
    const { name } = settings;
    const { certificates } = await get("/v1/certificates");
    const old = certificates.find((one) => one.name === name);
    const count = chain.split("BEGIN CERTIFICATE").length - 1;
    const replaces = old ? ` It replaces the one for ${format.names(old.hosts)}.` : "";
    const isImported = await confirm({
      title: `Import the certificate ${name}?`,
      body: h(
        "p",
        `Import a chain of ${format.count(count, "certificate")} with its key.${replaces}`,
      ),
      action: "Import",
      run: () => send("PUT", segments`/v1/certificates/${name}`, { chain, key }),
    });
    settings.refresh();
    const stored = (await get("/v1/certificates")).certificates.find((one) => one.name === name);
    if (isImported && stored && certificatesFor(settings.site.aliases, [stored]).length === 0)
      throw new Error(
        `chain: imported, but it is for ${format.names(stored.hosts)}, and so for no domain of this site.`,
      );
  };
  const pem = (name) => h("textarea", { name, rows: 3, required: true, spellcheck: "false" });
  return card(
    "HTTPS",
    settings.certificates,
    form(
      (values) => settings.edit(order, withAuthority(values)),
      authorityFields(settings.page),
      row(submit("Order certificates and redirect…", "")),
    ),
    folded(
      "Use a certificate of your own",
      form(
        upload,
        field("Certificate chain", pem("chain"), "In PEM, such as fullchain.pem."),
        field("Private key", pem("key")),
        row(submit("Import…", "")),
      ),
    ),
  );
}

function deleteCard({ name, path }) {
  const remove = async () => {
    const { toml: text, version } = await get(withQuery(`${path}/toml`, { as_site: true }));
    const changes = [{ kind: "distribution", name, delete: true, if_version: version }];
    const result = await confirm({
      title: `Delete the site ${name}?`,
      body: [
        h("p", "Its viewers are refused at once, and its cached copies are dropped."),
        folded("As TOML", h("pre", { class: "file", tabindex: 0 }, text)),
      ],
      action: "Delete",
      isDestructive: true,
      run: () => send("POST", "/v1/resources", { changes }),
    });
    if (result) location.hash = "#/sites";
  };
  return card(
    "Delete",
    form(
      remove,
      muted("Its history stays, so a rollback brings it back."),
      row(submit("Delete site…", "danger")),
    ),
  );
}

export function settings(page) {
  const state = new Settings(page);
  return [
    resourceHeading(page, "distribution", state.name),
    state.outcome,
    columns(state.domains.element, card("Switches", state.switches)),
    card("Access", state.access),
    state.rules.element,
    columns(ttlCard(state), httpsCard(state)),
    deleteCard(state),
  ];
}
