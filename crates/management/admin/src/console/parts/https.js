// What the forms for HTTPS share: the choice of a CA, and the state of certificates.

import { get, send } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { badge, field, input, notice } from "../lib/widgets.js";

const LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory";

/** Fields for a mesh that has no CA yet. They stay empty in one that has. */
export function authorityFields(page) {
  const element = h("div");
  page.load(async () => {
    if ((await get("/v1/capabilities")).has_certificate_authority) return;
    const choice = h(
      "details",
      h("summary", "Order from another CA than Let's Encrypt"),
      h(
        "div",
        { class: "stack" },
        field("ACME directory", input({ name: "directory", value: LETS_ENCRYPT })),
        field(
          "Root certificate of that directory",
          h("textarea", { name: "roots", rows: 2 }),
          "In PEM. Only for a private CA.",
        ),
      ),
    );
    const missing = "The mesh has no CA yet, and only a token for the whole mesh chooses one.";
    patch(element, page.can("write", true) ? choice : notice("info", missing));
  });
  return element;
}

/** Options for `review` that set the CA of those fields first, and say whose terms that accepts. */
export function withAuthority({ directory, roots }) {
  if (!directory) return {};
  const authority = { directory: directory.trim(), roots: roots.trim() || undefined };
  const terms =
    authority.directory === LETS_ENCRYPT
      ? "Let's Encrypt, which accepts its terms: https://letsencrypt.org/repository/"
      : `${authority.directory}, which accepts the terms of that CA.`;
  return {
    notes: notice("info", `The mesh will order certificates from ${terms}`),
    isExpected: (warning) => warning.includes("the mesh has no CA"),
    first: () => send("PUT", "/v1/certificate-authority", { authority }),
  };
}

/** Whether one of two hosts is the other, or a wildcard for it. */
const overlap = (a, b) =>
  a === b ||
  [
    [a, b],
    [b, a],
  ].some(([one, other]) => one[0] === "*" && other.endsWith(one.slice(1)));

/** Those of `certificates` that are for one of `aliases`. */
export const certificatesFor = (aliases, certificates) =>
  certificates.filter((one) =>
    one.hosts.some((host) => aliases.some((alias) => overlap(host, alias))),
  );

export function certificateState(one) {
  if (one.last_error) return [badge("bad", "error"), ` ${one.last_error}`];
  if (one.expires && one.expires < Date.now() / 1000) return badge("bad", "expired");
  return one.missing_on.length > 0
    ? badge("warning", `missing on ${format.names(one.missing_on, 2)}`)
    : badge(one.expires ? "good" : "info", one.expires ? "valid" : "pending");
}
