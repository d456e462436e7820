// A site's rules: the list, and the form that adds or changes one.

import { get, segments } from "../lib/api.js";
import { h, patch, replace } from "../lib/dom.js";
import * as toml from "../lib/toml.js";
import {
  badge,
  button,
  card,
  field,
  fields,
  folded,
  form,
  input,
  loading,
  muted,
  row,
  select,
  submit,
} from "../lib/widgets.js";
import { certificatesFor } from "./https.js";
import { addUsers, redirectToHttps, removableUsers, requireHttps } from "./passwords.js";
import { formOf, RULE_FORMS, ruleFrom } from "./rule-forms.js";
import { ruleName, sentence } from "./rule-text.js";

/** Longer lists are for the TOML editor. */
const LISTED_MAX = 50;
/** Only this preset has rules. A site does not store its preset, so they are known by their names. */
const isOfPreset = ({ name }) => /^wordpress-(forms|menus|rest|rest-route)$/.test(name);
const MODES = { off: "off", count: "only counts" };

/** Adds `rule` to the end or, with `isFirst`, where no other rule answers instead. */
export function insert(site, rule, isFirst) {
  const others = site.rules ?? [];
  // An allow rule only exempts from the rules after it.
  const at = isFirst ? others.findIndex((one) => !one.allow && !one.block) : -1;
  site.rules = others.toSpliced(at < 0 ? others.length : at, 0, rule);
}

/** Where the rule is now that was `shown` at the place `at`. */
function find({ rules = [] }, shown, at) {
  const isSame = (one) => one && toml.value(one) === toml.value(shown);
  const found = isSame(rules[at]) ? at : rules.findIndex(isSame);
  if (found < 0) throw new Error("The rule has changed meanwhile: choose it again in the list.");
  return found;
}

async function protectPassword(site, rule, { https }) {
  if (https === "always") return redirectToHttps(site);
  const { certificates } = await get("/v1/certificates");
  const issued = certificates.filter((one) => one.expires);
  // The list lacks the files of nodes, and what the token may not see.
  const { domains } = await get(segments`/v1/distributions/${site.name}/https`);
  const hasCertificate = (alias) =>
    domains.includes(alias) || certificatesFor([alias], issued).length > 0;
  requireHttps(site, rule, site.aliases.filter(hasCertificate));
}

const nameField = () => field("Rule name", input({ name: "name", placeholder: "optional" }));
const nameIn = ({ name }) => name.trim().toLowerCase().replace(/\s+/g, "-") || undefined;

export class Rules {
  #list = h("div", loading());
  #form = h("div", { class: "stack" });
  element = card(["Rules", muted("in their order")], this.#list, this.#form);

  constructor(settings) {
    this.settings = settings;
    this.#offerNew();
  }

  show({ rules = [] }) {
    const items = rules.slice(0, LISTED_MAX).map((rule, at) => this.#item(rule, at, rules.length));
    const [own, preset] = [false, true].map((is) =>
      items.filter((_, at) => isOfPreset(rules[at]) === is),
    );
    patch(
      this.#list,
      preset.length > 0 &&
        folded(
          `${preset.length} rules of the WordPress preset purge pages when an editor saves`,
          h("ul", { class: "settings" }, preset),
        ),
      own.length > 0 && h("ul", { class: "settings" }, own),
      items.length === 0 && muted("No rules yet."),
      rules.length > LISTED_MAX && muted(`${rules.length - LISTED_MAX} more are in Configuration.`),
    );
  }

  #item(rule, at, count) {
    const action = (label, edit) =>
      this.settings.action(label, (site) => edit(site.rules, find(site, rule, at)));
    const move = (by) => (list, from) =>
      list.splice(Math.max(0, from + by), 0, ...list.splice(from, 1));
    const isOff = rule.mode === "off";
    const users = removableUsers(rule).slice(0, LISTED_MAX);
    return h(
      "li",
      h(
        "span",
        h("strong", `${ruleName(rule, at)}: `),
        sentence(rule),
        " ",
        rule.mode && badge("warning", MODES[rule.mode]),
      ),
      h(
        "span",
        { class: "actions" },
        users.map((user) =>
          action(`Remove ${user}…`, (list, it) => delete list[it].basic_auth.users[user]),
        ),
        at > 0 && action("Up…", move(-1)),
        at < count - 1 && action("Down…", move(1)),
        button("Change", () => this.#offerChange(rule, at), "quiet"),
        action(isOff ? "Switch on…" : "Switch off…", (list, it) =>
          Object.assign(list[it], { mode: isOff ? undefined : "off" }),
        ),
        isOff && action("Only count…", (list, it) => Object.assign(list[it], { mode: "count" })),
        action("Remove…", (list, it) => list.splice(it, 1)),
      ),
    );
  }

  #offerNew() {
    const place = h("div");
    const show = (kind) => {
      const chosen = RULE_FORMS[kind];
      const add = async (values) => {
        const rule = { name: nameIn(values), ...(await ruleFrom(chosen, values)) };
        const edit = async (site) => {
          if (!rule.basic_auth || !addUsers(site, rule)) insert(site, rule, chosen.isFirst);
          if (rule.basic_auth) await protectPassword(site, rule, values);
        };
        if (await this.settings.edit(edit)) show(kind);
      };
      replace(
        place,
        form(
          add,
          fields(chosen.fields(), nameField()),
          muted(chosen.about),
          row(submit("Add rule…")),
        ),
      );
    };
    show("redirect");
    const kinds = Object.fromEntries(
      Object.entries(RULE_FORMS).map(([kind, it]) => [kind, it.name]),
    );
    replace(
      this.#form,
      fields(field("New rule", select({ onchange: ({ target }) => show(target.value) }, kinds))),
      place,
    );
  }

  #offerChange(old, at) {
    const chosen = formOf(old);
    const save = async (values) => {
      const rule = {
        ...(chosen ? await ruleFrom(chosen, values, old) : old),
        name: nameIn(values),
      };
      const edit = async (site) => {
        site.rules[find(site, old, at)] = rule;
        if (rule.basic_auth) await protectPassword(site, rule, values);
      };
      if (await this.settings.edit(edit)) this.#offerNew();
    };
    const element = form(
      save,
      h("p", h("strong", "Change the rule: "), sentence(old)),
      fields(chosen?.fields(old), nameField()),
      muted("Its other settings stay. They are in Configuration."),
      row(
        submit("Save rule…"),
        button("Keep as it is", () => this.#offerNew()),
      ),
    );
    for (const [name, value] of Object.entries({ ...chosen?.values(old), name: old.name }))
      element.elements[name].value = value ?? "";
    replace(this.#form, element);
    element.elements[0].focus();
  }
}
