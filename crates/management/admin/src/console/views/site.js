// One site: its traffic, origins, rules, certificates and advice.

import { get, withQuery } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { numeric, Table, text } from "../lib/table.js";
import { badge, card, columns, empty, link, muted, notice, time } from "../lib/widgets.js";
import { adviceCard } from "../parts/advice.js";
import { firstSteps } from "../parts/first-run.js";
import { certificateState, certificatesFor } from "../parts/https.js";
import { settingsUrl } from "../parts/links.js";
import { resourceHeading, resourcePath } from "../parts/resource.js";
import { imagesCard, versionedCard } from "../parts/savings.js";
import { originState } from "../parts/states.js";
import { trafficPanel } from "../parts/traffic.js";
import { verdict } from "../parts/verdict.js";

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

export function site(page) {
  const { name } = page.params;
  const [about, rulesNote] = [h("span"), muted()];
  const top = h("div", { class: "stack", role: "status" });
  const { origins, rules, certificates } = tables(name);
  let traffic;
  const loadDetails = async () => {
    const [resource, seen, all] = await Promise.all(
      [resourcePath("distribution", name), "/v1/origins", "/v1/certificates"].map((path) =>
        get(path),
      ),
    );
    const { aliases, rules: written = [], enabled } = resource.document;
    patch(about, format.names(aliases.map((alias) => (alias === "*" ? "any host" : alias))));
    patch(
      top,
      traffic.troubles.length > 0 && [
        verdict(page, traffic),
        h("p", link(withQuery("#/tail", { status: "5xx" }), "Watch the requests that fail")),
      ],
      enabled === false && notice("warning", "This site is disabled: viewers are refused."),
      resource.warnings?.map((warning) => notice("warning", warning)),
    );
    origins.update(
      seen.origins
        .filter((one) => one.distribution === name)
        .map((one) => ({ ...one, state: originState(one, traffic.troubles) })),
    );
    rules.update(
      written.map((rule, at) => {
        const label = rule.name ?? `rule-${at + 1}`;
        const counts = traffic.rules?.find((one) => one.rule === label);
        return {
          matches: 0,
          refusals: 0,
          ...counts,
          name: label,
          mode: rule.mode,
          action: actionOf(rule).replaceAll("_", " "),
        };
      }),
    );
    certificates.update(certificatesFor(aliases, all.certificates));
  };
  const onTraffic = (latest, range) => {
    traffic = latest;
    patch(rulesNote, range);
    page.load(loadDetails);
  };
  const panel = trafficPanel(page, name, { onTraffic, firstRun: () => firstSteps(page, name) });
  return [
    resourceHeading(page, "distribution", name, about, panel.range),
    top,
    panel.charts,
    card(["Origins", muted("since the nodes started")], origins.element),
    versionedCard(page, name),
    imagesCard(page, name),
    adviceCard(page, name),
    panel.lists,
    columns(card(["Rules", rulesNote], rules.element), card("Certificates", certificates.element)),
  ];
}
