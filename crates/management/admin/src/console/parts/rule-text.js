// A rule as a sentence.

import * as format from "../lib/format.js";

const VALUES_MAX = 3;

function anyOf(given) {
  const all = [given].flat();
  const more = all.length > VALUES_MAX ? [`${all.length - VALUES_MAX} more`] : [];
  return [...all.slice(0, VALUES_MAX), ...more].join(" or ");
}

const simple =
  (subject, verb = "is") =>
  (values) =>
    `${subject} ${verb} ${anyOf(values)}`;
const named = (subject) => (table) =>
  Object.entries(table).map(([name, values]) => simple(`${subject} ${name}`)(values));

const CONDITIONS = {
  scheme: simple("the scheme"),
  host: simple("the domain"),
  path: simple("the path"),
  path_regex: simple("the path", "matches"),
  method: simple("the method"),
  query: named("the parameter"),
  header: named("the header"),
  cookie: named("the cookie"),
  address: simple("the address"),
  address_set: simple("the address", "is in the set"),
  country: simple("the country"),
  verified_crawler: (is) => `the viewer is ${is ? "a" : "no"} verified crawler`,
  esi_fragment: (is) => `it is ${is ? "an" : "no"} ESI fragment`,
  status: simple("the status"),
  response_header: named("the response header"),
};

const headers =
  (side) =>
  ({ set = {}, remove = [] }) => [
    ...Object.entries(set).map(([name, value]) => `set the ${side} header ${name} to ${value}`),
    ...remove.map((name) => `remove the ${side} header ${name}`),
  ];

const ACTIONS = {
  allow: () => "skip later blocks, rate limits and challenges",
  block: () => "block requests",
  redirect: ({ to, host, status }) => `redirect to ${to ?? host} with ${status}`,
  redirect_list: (name) => `redirect by the list ${name}`,
  rewrite: (path) => `rewrite the path to ${path}`,
  origin: (id) => `use the origin ${id}`,
  respond: ({ status, page }) => `answer with ${status}${page ? ` and the page ${page}` : ""}`,
  bandwidth_limit: (limit) => `send at most ${format.bytes(limit.bytes_per_second)} per second`,
  request_headers: headers("request"),
  response_headers: headers("response"),
  bypass_cache: () => "never cache",
  rate_limit: ({ requests, per }) => `allow ${format.count(requests, "request")} per ${per}`,
  basic_auth: ({ users }) => `ask for the password of ${anyOf(Object.keys(users))}`,
  jwt: () => "require a JWT",
  forward_auth: ({ url }) => `let ${url} authorize requests`,
  client_certificate: () => "require a client certificate",
  challenge: () => "challenge viewers",
  purge_tags: (tags) => `purge the tags ${format.names(tags)}`,
};

/** A key that `texts` lacks is shown by its name. */
const phrases = (texts, table = {}) =>
  Object.entries(table).flatMap(([key, value]) => texts[key]?.(value) ?? key);

export function sentence({ name: _name, mode: _mode, when: { not, ...when } = {}, ...actions }) {
  const conditions = phrases(CONDITIONS, when).join(" and ");
  const exceptions = phrases(CONDITIONS, not).join(", or ");
  const action = format.capitalized(phrases(ACTIONS, actions).join(" and "));
  return `${action}${conditions && ` if ${conditions}`}${exceptions && `, unless ${exceptions}`}.`;
}

/** The name by which logs, metrics and commands know the rule at the place `at`. */
export const ruleName = (rule, at) => rule.name ?? `rule-${at + 1}`;

/** A warning names rules by their place in the site's file. */
export const withRuleNames = (text, { rules = [] }) =>
  text.replace(/\brules\[(\d+)\](\.?)/g, (_, at, dot) => {
    const name = ruleName(rules[at] ?? {}, Number(at));
    return `the rule ${name}${dot && ", "}`;
  });
