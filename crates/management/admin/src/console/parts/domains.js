// The form for a site's domains and origins.

import { send } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import * as format from "../lib/format.js";
import * as toml from "../lib/toml.js";
import { card, field, form, input, loading, notice, row, submit } from "../lib/widgets.js";

/** As many as one check takes. */
const CHECKED_DOMAINS_MAX = 10;

/** Notices on whether `domains` point to the mesh, and whether `origin` answers. */
export async function check(page, domains, origin) {
  if (!page.can("write", true))
    return notice(
      "info",
      "The DNS and the origin are only checked for a token for the whole mesh.",
    );
  const request = { domains: domains.slice(0, CHECKED_DOMAINS_MAX), origin };
  const found = await send("POST", "/v1/site-check", request);
  return [...found.domains, found.origin].map(({ ok, message }) =>
    notice(ok ? "good" : "warning", message),
  );
}

export function urlOf({ domain_name: name, protocol_policy, http_port, https_port, origin_path }) {
  const [scheme, port, usual] =
    protocol_policy === "https-only" ? ["https", https_port, 443] : ["http", http_port, 80];
  const host = /^[^[]*:/.test(name) ? `[${name}]` : name;
  const server = name.includes("://")
    ? name
    : `${scheme}://${host}${(port ?? usual) === usual ? "" : `:${port}`}`;
  return server + (origin_path ?? "");
}

/** The origin that `url` stands for in a site file. `key` names its field. */
async function parse({ name, aliases, enabled = true }, url, key) {
  const text = toml.file("site", { name, aliases, origin: url, enabled: !enabled });
  const { error, changes } = await send("POST", "/v1/site-file/check", { toml: text });
  if (error) throw new Error(error.message.replace(/^(site\S*: )?/, `${key}: `));
  return changes[0].change.document.origins[0];
}

/** Changes only the keys of `origin` that follow from its URL. */
async function move(site, origin, url, key) {
  const [old, wanted] = await Promise.all([urlOf(origin), url].map((one) => parse(site, one, key)));
  for (const name of Object.keys({ ...old, ...wanted })) {
    if (JSON.stringify(old[name]) !== JSON.stringify(wanted[name])) origin[name] = wanted[name];
  }
}

const shownOf = (site) => JSON.stringify([site.aliases, site.origins.map(urlOf)]);

export class Domains {
  #place = h("div", loading());
  #shown;
  element = card("Domains and origin", this.#place);

  constructor(settings) {
    this.settings = settings;
  }

  /** What the user types stays until these settings change. */
  show(site) {
    if (this.#shown === shownOf(site)) return;
    this.#shown = shownOf(site);
    const domains = input({
      name: "domains",
      "data-keys": "aliases",
      required: true,
      value: site.aliases.join(" "),
    });
    const origin = (one, at, all) =>
      field(
        all.length > 1 ? `Origin ${one.id}` : "Origin",
        input({ name: `origin-${at}`, required: true, value: urlOf(one) }),
      );
    replace(
      this.#place,
      form(
        (values) => this.#save(site, values),
        field("Domains", domains, "Separated by spaces."),
        site.origins.map(origin),
        row(submit("Save…")),
      ),
    );
  }

  #save(shown, values) {
    const domains = format.words(values.domains);
    const urls = shown.origins.map((_, at) => values[`origin-${at}`].trim());
    const isChanged = (url, at) => url !== urlOf(shown.origins[at]);
    const notes = [];
    const edit = async (site) => {
      if (shownOf(site) !== shownOf(shown)) throw new Error("The site has changed meanwhile.");
      for (const [at, url] of urls.entries()) {
        if (isChanged(url, at)) await move(site, site.origins[at], url, `origin-${at}`);
      }
      const added = domains.filter((one) => !site.aliases.includes(one));
      notes.push(
        await check(
          this.settings.page,
          added.length > 0 ? added : domains.slice(0, 1),
          urls.find(isChanged) ?? urls[0],
        ),
      );
      Object.assign(site, { aliases: undefined, domains });
    };
    return this.settings.edit(edit, { notes });
  }
}
