// Adds a site from its domains and its origin, after a check of both.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import {
  checkbox,
  field,
  form,
  heading,
  input,
  link,
  row,
  select,
  submit,
} from "../lib/widgets.js";
import { check } from "../parts/domains.js";
import { authorityFields, withAuthority } from "../parts/https.js";
import { settingsUrl } from "../parts/links.js";
import { review } from "../parts/review.js";

/** `shop` for `https://www.shop.example/`. */
const nameFor = (domain) =>
  domain
    .toLowerCase()
    .replace(/^(https?:\/\/)?(www\.|\*\.)?/, "")
    .split(/[^a-z0-9-]/)[0] || "site";

export function newSite(page) {
  const presets = select({ name: "preset" }, { "": "Any other" });
  page.load(async () => {
    const names = (await get("/site.schema.json")).$defs.Distribution.properties.preset.enum;
    const options = names.map((name) => h("option", { value: name }, name));
    patch(presets, presets.firstChild.cloneNode(true), options);
  });
  const create = async (values) => {
    const domains = format.words(values.domains);
    const site = {
      name: values.name.trim() || nameFor(domains[0] ?? ""),
      domains,
      origin: values.origin.trim(),
      preset: values.preset || undefined,
      https: values.https ? true : undefined,
    };
    const authority = site.https ? withAuthority(values) : {};
    const notes = [await check(page, domains, site.origin), authority.notes];
    if (await review(site, { ...authority, notes }))
      location.hash = settingsUrl(site.name.toLowerCase());
  };
  const content = form(
    create,
    field(
      "Domains",
      input({
        name: "domains",
        "data-keys": "aliases",
        required: true,
        placeholder: "shop.example www.shop.example",
      }),
      "The names that viewers type. Their DNS records must point to this mesh.",
    ),
    field(
      "Origin",
      input({
        name: "origin",
        "data-keys": "origins",
        required: true,
        placeholder: "localhost:3000",
      }),
      "The web server that has the content, as the nodes reach it.",
    ),
    field("Application", presets, "A preset knows which pages and cookies are personal."),
    field(
      "Name",
      input({ name: "name" }),
      "For commands and reports. By default, from the domain.",
    ),
    checkbox("https", "HTTPS: order certificates, and redirect HTTP", true),
    authorityFields(page),
    row(submit("Check and review…")),
  );
  return [
    heading("New site", ["Or ", link("#/new-site/toml", "write it as TOML"), "."]),
    h("div", { class: "card narrow" }, content),
  ];
}
