// Forms for the settings that most sites need. Each shows the difference before it applies.

import { get, segments, send, withQuery } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch, replace } from "../lib/dom.js";
import * as format from "../lib/format.js";
import * as toml from "../lib/toml.js";
import {
  button,
  card,
  columns,
  field,
  form,
  input,
  loading,
  muted,
  notice,
  row,
  select,
  submit,
} from "../lib/widgets.js";
import {
  authorityFields,
  certificateState,
  certificatesFor,
  withAuthority,
} from "../parts/https.js";
import { addUsers, redirectToHttps, removableUsers, requireHttps } from "../parts/passwords.js";
import { differences, resourceHeading, resourcePath } from "../parts/resource.js";
import { change } from "../parts/review.js";
import { RULE_FORMS } from "../parts/rule-forms.js";

const POLL_SECONDS = 2;
/** Longer lists are for the TOML editor. */
const LISTED_MAX = 50;

const fields = (...children) => h("div", { class: "fields" }, children);
const literalLength = (rule) => (rule.path_pattern ?? "").replaceAll("*", "").length;
const isTtl = (rule) => Object.keys(rule).sort().join() === "default_ttl_seconds,path_pattern";

class Settings {
  rules = h("div", loading());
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
    patch(this.rules, this.#list("rules", site.rules ?? [], "No rules yet."));
    const ttls = (site.origin_responses ?? []).filter(isTtl);
    patch(this.ttls, this.#list("origin_responses", ttls, "Only the origin's headers decide."));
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

  /** The `items` of the site's list `key`, each of which can be removed. */
  #list(key, items, none) {
    if (items.length === 0) return muted(none);
    const action = (label, shown, edit) => {
      const find = (site) => {
        const at = site[key]?.findIndex((one) => toml.value(one) === toml.value(shown));
        if (at >= 0) edit(site[key], at);
      };
      const run = () => this.edit(find).catch((error) => this.page.report(error, key));
      return button(label, run, "quiet");
    };
    const item = (one) =>
      h(
        "li",
        h("code", toml.value(one).replace(/^{ |(, when = {})? }$/g, "")),
        removableUsers(one)
          .slice(0, LISTED_MAX)
          .map((user) =>
            action(`Remove ${user}…`, one, (list, at) => delete list[at].basic_auth.users[user]),
          ),
        action("Remove…", one, (list, at) => list.splice(at, 1)),
      );
    return [
      h("ul", { class: "settings" }, items.slice(0, LISTED_MAX).map(item)),
      items.length > LISTED_MAX && muted(`${items.length - LISTED_MAX} more are in Configuration.`),
    ];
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

async function hostsWithCertificate(site) {
  const { certificates } = await get("/v1/certificates");
  const issued = certificates.filter((one) => one.expires);
  // The list lacks the files of nodes, and what the token may not see.
  const { domains } = await get(segments`/v1/distributions/${site.name}/https`);
  return site.aliases.filter(
    (alias) => domains.includes(alias) || certificatesFor([alias], issued).length > 0,
  );
}

function ruleCard(settings) {
  const place = h("div");
  const show = (kind) => {
    const { about, isFirst, ...chosen } = RULE_FORMS[kind];
    const add = async (values) => {
      const rule = await chosen.rule(values);
      const insert = async (site) => {
        const others = site.rules ?? [];
        // An allow rule only exempts from the rules after it.
        const at = isFirst ? others.findIndex((one) => !one.allow && !one.block) : -1;
        if (!rule.basic_auth || !addUsers(site, rule))
          site.rules = others.toSpliced(at < 0 ? others.length : at, 0, rule);
        if (values.https === "always") redirectToHttps(site);
        else if (rule.basic_auth) requireHttps(site, rule, await hostsWithCertificate(site));
      };
      if (await settings.edit(insert)) show(kind);
    };
    replace(place, form(add, fields(chosen.fields()), muted(about), row(submit("Add rule…"))));
  };
  show("redirect");
  const kinds = Object.fromEntries(Object.entries(RULE_FORMS).map(([kind, it]) => [kind, it.name]));
  const kind = select({ onchange: ({ target }) => show(target.value) }, kinds);
  return card(
    ["Rules", muted("in their order")],
    settings.rules,
    fields(field("New rule", kind)),
    place,
  );
}

function ttlCard(settings) {
  const add = ({ path, ttl }) =>
    settings.edit((site) => {
      const rule = { path_pattern: path.trim(), default_ttl_seconds: ttl.trim() };
      const isSame = (one) => isTtl(one) && one.path_pattern === rule.path_pattern;
      const others = (site.origin_responses ?? []).filter((one) => !isSame(one));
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
        field("Path pattern", input({ name: "path", required: true, placeholder: "/static/*" })),
        field("TTL", input({ name: "ttl", required: true, placeholder: "10m, 1h or 7d" })),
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
    const removed = old ? `removed the one for ${format.names(old.hosts)}; ` : "";
    await confirm({
      title: `Import the certificate ${name}?`,
      body: differences([`certificate ${name}: ${removed}added a chain of ${count}, with its key`]),
      action: "Import",
      run: () => send("PUT", segments`/v1/certificates/${name}`, { chain, key }),
    });
    settings.refresh();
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
    h(
      "details",
      h("summary", "Use a certificate of your own"),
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
        h(
          "p",
          "Its viewers are refused at once, and its cached copies are dropped. This is removed:",
        ),
        h("pre", { class: "file", tabindex: 0 }, text),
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
    ruleCard(state),
    columns(ttlCard(state), httpsCard(state)),
    deleteCard(state),
  ];
}
