// What versioned files and resized images have saved a site. Without its setting, a card is hidden.

import { get } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { card, muted, tile } from "../lib/widgets.js";

const POLL_SECONDS = 10;

export function versionedCard(page, name) {
  return savingsCard(page, name, "Versioned files", "/v1/versioned-files", (site) => [
    tile("Old files served", format.number(site.kept_responses), "that the origin had lost"),
    tile("Deltas sent", format.number(site.delta_responses), `${site.deltas_computed} computed`),
    tile("Saved", format.bytes(site.saved_bytes), "against ordinary compression"),
  ]);
}

export function imagesCard(page, name) {
  return savingsCard(page, name, "Images", "/v1/images", (site) => [
    tile("Images sent", format.number(site.responses), `${site.computed} computed`),
    tile("Saved", format.bytes(site.saved_bytes), "against their originals"),
    tile("Originals instead", format.number(site.fallbacks), "damaged, too large or overload"),
  ]);
}

function savingsCard(page, name, title, route, tiles) {
  const figures = h("div", { class: "tiles" });
  const element = card([title, muted("since the nodes started")], figures);
  element.hidden = true;
  page.poll(POLL_SECONDS, async () => {
    const { sites } = await get(route);
    const site = sites.find((one) => one.distribution === name && one.enabled);
    element.hidden = !site;
    if (!site) return;
    patch(figures, ...tiles(site));
  });
  return element;
}
