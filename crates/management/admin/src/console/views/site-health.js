// A site's origins, failing URLs, rules and certificates.

import { get } from "../lib/api.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { badge, card, columns, empty, link, muted, time } from "../lib/widgets.js";
import { dnsCard } from "../parts/dns.js";
import { certificateState, certificatesFor } from "../parts/https.js";
import { settingsUrl } from "../parts/links.js";
import { recentUrlsCard } from "../parts/recent-urls.js";
import { resourceHeading, resourcePath } from "../parts/resource.js";
import { ruleName } from "../parts/rule-text.js";
import { originState } from "../parts/states.js";

const POLL_SECONDS = 5;

const actionOf = (rule) => Object.keys(rule).find((key) => !["name", "mode", "when"].includes(key));

function tables(name) {
  const settings = () => link(settingsUrl(name), "settings");
  const avoidance = ({ avoided_by: nodes }) =>
    nodes.length > 0 &&
    muted(
      ` ${nodes[0].reason}; avoided by ${format.names(
        nodes.map(({ node }) => node),
        3,
      )}`,
    );
  const origins = new Table({
    label: "Origins",
    columns: [
      text("Origin", (one) => one.origin),
      text("Server", (one) => one.server),
      { title: "Health", cell: (one) => [badge(...one.state), avoidance(one)] },
      numeric("Requests", (one) => one.requests.origin),
      numeric("Failed", (one) => one.requests.failed),
      numeric("In progress", (one) => one.under_way),
      numeric("p50", (one) => one.latency_ms, format.milliseconds),
      numeric("p95", (one) => one.latency_p95_ms, format.milliseconds),
    ],
    empty: () => empty("No origin was asked yet", "Its health is shown after the first miss."),
  });
  const rules = new Table({
    label: "Rules",
    pageSize: 10,
    columns: [
      text("Rule", (one) => one.name),
      text(
        "Action",
        (one) => one.action,
        (one) => [one.action, one.mode === "count" && [" ", badge("", "only counted")]],
      ),
      numeric("Matches", (one) => one.matches),
      numeric("Refused", (one) => one.refusals),
    ],
    empty: () =>
      empty(
        "No rules",
        "Rules block, redirect, rate limit or authenticate. Add them in the ",
        settings(),
        ".",
      ),
  });
  const certificates = new Table({
    label: "Certificates",
    pageSize: 10,
    columns: [
      text("Hosts", (one) => format.names(one.hosts, 3), undefined, "wrap"),
      text("Source", (one) => one.origin),
      { title: "State", cell: certificateState },
      { title: "Expires", cell: (one) => time(one.expires) },
    ],
    empty: () => empty("No certificate", "Order or import one in the ", settings(), "."),
  });
  return { origins, rules, certificates };
}

export function siteHealth(page) {
  const { name } = page.params;
  const { origins, rules, certificates } = tables(name);
  page.poll(POLL_SECONDS, async () => {
    const [{ document: site }, traffic, seen, all] = await Promise.all([
      get(resourcePath("distribution", name)),
      get("/v1/traffic", { minutes: 60, distribution: name }),
      get("/v1/origins"),
      get("/v1/certificates"),
    ]);
    origins.update(
      seen.origins
        .filter((one) => one.distribution === name)
        .map((one) => ({ ...one, state: originState(one, traffic.troubles) })),
    );
    rules.update(
      (site.rules ?? []).map((rule, at) => ({
        matches: 0,
        refusals: 0,
        ...traffic.rules?.find((one) => one.rule === ruleName(rule, at)),
        name: ruleName(rule, at),
        mode: rule.mode,
        action: actionOf(rule).replaceAll("_", " "),
      })),
    );
    certificates.update(certificatesFor(site.aliases, all.certificates));
  });
  return [
    resourceHeading(page, "distribution", name),
    card(["Origins", muted("since the nodes started")], origins.element),
    dnsCard(page, name),
    columns(recentUrlsCard(page, name, "errors"), recentUrlsCard(page, name, "slow")),
    columns(
      card(["Rules", muted("last hour")], rules.element),
      card("Certificates", certificates.element),
    ),
  ];
}
