// The fields for each kind of rule, and the rule that their values make.

import { send } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { words } from "../lib/format.js";
import { field, input, select } from "../lib/widgets.js";

const STATUSES = {
  301: "301, permanent",
  302: "302, temporary",
  303: "303",
  307: "307",
  308: "308",
};
const HTTPS = { listed: "with a certificate", always: "always" };

const needed = (label, name, placeholder, keys) =>
  field(label, input({ name, placeholder, required: true, "data-keys": keys }));
const paths = () =>
  field("Paths", input({ name: "path", placeholder: "all, or such as /admin/*" }));

/** The conditions that have a value. */
const when = (given) =>
  Object.fromEntries(
    Object.entries(given)
      .map(([key, text]) => [key, words(text)])
      .filter(([, list]) => list.length > 0),
  );

/** The reverse of `when`. */
const texts = (rule, ...keys) =>
  Object.fromEntries(keys.map((key) => [key, rule.when?.[key]?.join(" ") ?? ""]));

/**
 * A rule with `isFirst` goes before the others, so that none of them answers instead. `values` is
 * the reverse of `rule`, for the rules that fit. `fields` gets the rule that is changed.
 */
export const RULE_FORMS = {
  redirect: {
    name: "Redirect",
    about: "$1 in the target stands for what the first * has matched.",
    fields: () => [
      needed("From path", "path", "/blog/*"),
      needed("To path or URL", "to", "/news/$1", "redirect"),
      field("Status", select({ name: "status" }, STATUSES)),
    ],
    rule: ({ path, to, status }) => ({
      when: { path: path.trim() },
      redirect: { to: to.trim(), status: Number(status) },
    }),
    values: ({ when, redirect }) =>
      redirect?.to &&
      when.path?.length === 1 && { path: when.path[0], to: redirect.to, status: redirect.status },
  },
  domain: {
    name: "Domain redirect",
    about: "Keeps the path and the query. The first domain must be one of this site.",
    fields: () => [
      needed("From domain", "host", "www.shop.example"),
      needed("To domain", "to", "shop.example", "redirect"),
    ],
    rule: ({ host, to }) => ({ when: when({ host }), redirect: { host: to.trim() } }),
    values: (rule) =>
      rule.redirect?.host && rule.when.host && { ...texts(rule, "host"), to: rule.redirect.host },
  },
  block: {
    name: "Block",
    about: "Requests that match all filled fields get 403.",
    isFirst: true,
    fields: () => [
      field("Addresses", input({ name: "address", placeholder: "203.0.113.7 198.51.100.0/24" })),
      field("Countries", input({ name: "country", placeholder: "two letters each" })),
      field(
        "User agents",
        input({ name: "agent", placeholder: "*BadBot*, curl/*", "data-keys": "header" }),
      ),
      paths(),
    ],
    rule({ address, country, path, agent }) {
      const conditions = when({ address, country: country.toUpperCase(), path });
      const agents = agent
        .split(",")
        .map((one) => one.trim())
        .filter(Boolean);
      if (agents.length > 0) conditions.header = { "user-agent": agents };
      return { when: conditions, block: true };
    },
    values: (rule) =>
      rule.block && {
        ...texts(rule, "address", "country", "path"),
        agent: rule.when.header?.["user-agent"]?.join(", ") ?? "",
      },
  },
  password: {
    name: "Password",
    about:
      "Browsers ask for it. Only its hash is stored. The same paths again add a user. " +
      "Where the paths of two rules overlap, only users of both get in.",
    isFirst: true,
    fields: (old) => [
      paths(),
      field("User", input({ name: "user", required: !old, "data-keys": "users" })),
      field(
        "User's password",
        input({ name: "password", type: "password", autocomplete: "new-password", required: !old }),
      ),
      field("Redirect to HTTPS", select({ name: "https" }, HTTPS)),
    ],
    async rule({ path, user, password }) {
      if (!user && !password) return { when: when({ path }) };
      const { hash } = await send("POST", "/v1/password-hash", { password });
      return { when: when({ path }), basic_auth: { users: { [user.trim()]: hash } } };
    },
    values: (rule) => rule.basic_auth && texts(rule, "path"),
  },
  limit: {
    name: "Rate limit",
    about: "An address that sends more, over all edges, gets 429.",
    isFirst: true,
    fields: () => [
      paths(),
      field("Requests", input({ name: "requests", type: "number", min: 1, required: true })),
      needed("Per", "per", "1m"),
    ],
    rule: ({ path, requests, per }) => ({
      when: when({ path }),
      rate_limit: { requests: Number(requests), per: per.trim() },
    }),
    values: ({ when, rate_limit: limit }) =>
      limit && { ...texts({ when }, "path"), requests: limit.requests, per: limit.per },
  },
  header: {
    name: "Header",
    about: "Sets a header of the responses that viewers get.",
    fields: () => [
      paths(),
      needed("Header name", "header", "X-Frame-Options", "response_headers"),
      needed("Value", "value", "DENY", "response_headers"),
    ],
    rule: ({ path, header, value }) => ({
      when: when({ path }),
      response_headers: { set: { [header.trim()]: value.trim() } },
    }),
    values(rule) {
      const all = Object.entries(rule.response_headers?.set ?? {});
      return all.length === 1 && { ...texts(rule, "path"), header: all[0][0], value: all[0][1] };
    },
  },
  respond: {
    name: "Fixed response",
    about: "The edge answers, without the origin. A text that begins with < is HTML.",
    fields: () => [
      paths(),
      field("Except for addresses", input({ name: "address" })),
      field(
        "Status",
        input({ name: "status", type: "number", min: 200, max: 599, value: 503, required: true }),
      ),
      field("Text", h("textarea", { name: "body", rows: 2 })),
    ],
    rule: ({ path, address, status, body }) => ({
      when: { ...when({ path }), not: address.trim() ? when({ address }) : undefined },
      respond: {
        status: Number(status),
        body,
        content_type: body.trim().startsWith("<") ? "text/html; charset=utf-8" : undefined,
      },
    }),
    values: ({ when, respond }) =>
      respond &&
      !respond.page && {
        ...texts({ when }, "path"),
        ...texts({ when: when.not }, "address"),
        status: respond.status,
        body: respond.body ?? "",
      },
  },
  bypass: {
    name: "Never cache",
    about: "These requests always go to the origin.",
    fields: () => [needed("Paths", "path", "/cart /account/*")],
    rule: ({ path }) => ({ when: when({ path }), bypass_cache: true }),
    values: (rule) => rule.bypass_cache && rule.when.path && texts(rule, "path"),
  },
};

/** The form that can change `rule`, if there is one. */
export const formOf = (rule) => Object.values(RULE_FORMS).find((one) => one.values(rule));

/** Applies the difference between `before` and `after` to `old`. */
function merge(old, before, after) {
  if (JSON.stringify(before) === JSON.stringify(after)) return old;
  if ((before ?? after).constructor !== Object) return after;
  const keys = Object.keys({ ...old, ...before, ...after });
  const pairs = keys
    .map((key) => [key, merge(old?.[key], before?.[key], after?.[key])])
    .filter(([, value]) => value !== undefined);
  return pairs.length > 0 ? Object.fromEntries(pairs) : undefined;
}

/** The rule that `values` make in the form `chosen`. Of an `old` one, it keeps what the form does not show. */
export async function ruleFrom(chosen, values, old) {
  const made = await chosen.rule(values);
  const rule = old ? merge(old, await chosen.rule(chosen.values(old)), made) : made;
  if (rule.block && Object.keys(rule.when ?? {}).length === 0)
    throw new Error("Fill in at least one field, or everybody would be blocked.");
  return rule;
}
