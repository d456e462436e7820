// The fields for each kind of rule, and the rule that their values make.

import { send } from "../lib/api.js";
import { words } from "../lib/format.js";
import { field, input, select } from "../lib/widgets.js";

const STATUSES = { 301: "301, permanent", 302: "302, temporary", 307: "307", 308: "308" };
const HTTPS = { listed: "with a certificate", always: "always" };

const needed = (label, name, placeholder) =>
  field(label, input({ name, placeholder, required: true }));
const paths = () =>
  field("Paths", input({ name: "path", placeholder: "all, or such as /admin/*" }));

/** The conditions that have a value. */
const when = (given) =>
  Object.fromEntries(
    Object.entries(given)
      .map(([key, text]) => [key, words(text)])
      .filter(([, list]) => list.length > 0),
  );

/** A rule with `isFirst` goes before the others, so that none of them answers instead. */
export const RULE_FORMS = {
  redirect: {
    name: "Redirect",
    about: "$1 in the target stands for what the first * has matched.",
    fields: () => [
      needed("From path", "path", "/blog/*"),
      needed("To path or URL", "to", "/news/$1"),
      field("Status", select({ name: "status" }, STATUSES)),
    ],
    rule: ({ path, to, status }) => ({
      when: { path: path.trim() },
      redirect: { to: to.trim(), status: Number(status) },
    }),
  },
  block: {
    name: "Block",
    about: "Requests that match all filled fields get 403.",
    isFirst: true,
    fields: () => [
      field("Addresses", input({ name: "address", placeholder: "203.0.113.7 198.51.100.0/24" })),
      field("Countries", input({ name: "country", placeholder: "two letters each" })),
      paths(),
    ],
    rule({ address, country, path }) {
      const conditions = when({ address, country: country.toUpperCase(), path });
      if (Object.keys(conditions).length === 0)
        throw new Error("Fill in at least one field, or everybody would be blocked.");
      return { when: conditions, block: true };
    },
  },
  password: {
    name: "Password",
    about:
      "Browsers ask for it. Only its hash is stored. The same paths again add a user. " +
      "Where the paths of two rules overlap, only users of both get in.",
    isFirst: true,
    fields: () => [
      paths(),
      needed("User", "user"),
      field(
        "User's password",
        input({ name: "password", type: "password", autocomplete: "new-password", required: true }),
      ),
      field("Redirect to HTTPS", select({ name: "https" }, HTTPS)),
    ],
    async rule({ path, user, password }) {
      const { hash } = await send("POST", "/v1/password-hash", { password });
      return { when: when({ path }), basic_auth: { users: { [user.trim()]: hash } } };
    },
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
  },
  header: {
    name: "Header",
    about: "Sets a header of the responses that viewers get.",
    fields: () => [
      paths(),
      needed("Header name", "header", "X-Frame-Options"),
      needed("Value", "value", "DENY"),
    ],
    rule: ({ path, header, value }) => ({
      when: when({ path }),
      response_headers: { set: { [header.trim()]: value.trim() } },
    }),
  },
  bypass: {
    name: "Never cache",
    about: "These requests always go to the origin.",
    fields: () => [needed("Paths", "path", "/cart /account/*")],
    rule: ({ path }) => ({ when: when({ path }), bypass_cache: true }),
  },
};
