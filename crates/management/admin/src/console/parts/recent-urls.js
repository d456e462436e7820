// The URLs that stand out in the last hour.

import { get } from "../lib/api.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { card, empty, muted } from "../lib/widgets.js";
import { urlLink } from "./links.js";

const POLL_SECONDS = 10;
const RANKS = {
  misses: ["Most misses", "Misses"],
  bytes: ["Most bytes", "Sent", format.bytes],
  errors: ["Most errors", "5xx"],
  slow: ["Most slow responses", "Over 1 s"],
};

export function recentUrlsCard(page, distribution, by) {
  const [title, column, write] = RANKS[by];
  const table = new Table({
    label: title,
    pageSize: 10,
    columns: [
      text(
        "URL",
        (one) => one.url,
        (one) => urlLink(one.url),
        "wrap",
      ),
      numeric(column, (one) => one.count, write),
    ],
    empty: () => empty("None", "URLs appear here as viewers request them."),
  });
  page.poll(POLL_SECONDS, async () => {
    table.update((await get("/v1/traffic", { minutes: 60, by, distribution })).urls);
  });
  return card([title, muted("last hour")], table.element);
}
