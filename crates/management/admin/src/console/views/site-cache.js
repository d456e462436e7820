// What would raise a site's hit ratio, and what its features have saved.

import { columns } from "../lib/widgets.js";
import { adviceCard } from "../parts/advice.js";
import { recentUrlsCard } from "../parts/recent-urls.js";
import { resourceHeading } from "../parts/resource.js";
import { imagesCard, versionedCard } from "../parts/savings.js";

export function siteCache(page) {
  const { name } = page.params;
  return [
    resourceHeading(page, "distribution", name),
    adviceCard(page, name),
    columns(recentUrlsCard(page, name, "misses"), recentUrlsCard(page, name, "bytes")),
    versionedCard(page, name),
    imagesCard(page, name),
  ];
}
