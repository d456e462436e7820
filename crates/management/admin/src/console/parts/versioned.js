// What versioned files have brought a site. Without the setting, the card is hidden.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { card, muted, tile } from "../lib/widgets.js";

const POLL_SECONDS = 10;

export function versionedCard(page, name) {
  const figures = h("div", { class: "tiles" });
  const element = card(["Versioned files", muted("since the nodes started")], figures);
  element.hidden = true;
  page.poll(POLL_SECONDS, async () => {
    const { sites } = await get("/v1/versioned-files");
    const site = sites.find((one) => one.distribution === name && one.enabled);
    element.hidden = !site;
    if (!site) return;
    patch(
      figures,
      tile("Old files served", format.number(site.kept_responses), "that the origin had lost"),
      tile("Deltas sent", format.number(site.delta_responses), `${site.deltas_computed} computed`),
      tile("Saved", format.bytes(site.saved_bytes), "against ordinary compression"),
    );
  });
  return element;
}
