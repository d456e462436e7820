// One site: what is wrong with it now, and its traffic in one time range.

import { get, withQuery } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { link, notice } from "../lib/widgets.js";
import { firstSteps } from "../parts/first-run.js";
import { resourceHeading, resourcePath } from "../parts/resource.js";
import { withRuleNames } from "../parts/rule-text.js";
import { trafficPanel } from "../parts/traffic.js";
import { verdict } from "../parts/verdict.js";

const POLL_SECONDS = 5;

export function site(page) {
  const { name } = page.params;
  const about = h("span");
  const top = h("div", { class: "stack", role: "status" });
  page.poll(POLL_SECONDS, async () => {
    const [{ document: settings, warnings }, traffic] = await Promise.all([
      get(resourcePath("distribution", name)),
      get("/v1/traffic", { distribution: name }),
    ]);
    const hosts = settings.aliases.map((alias) => (alias === "*" ? "any host" : alias));
    const failed = withQuery("#/requests", { range: 60, status: "5xx", distribution: name });
    const isFailing = traffic.troubles.some((one) => one.distribution === name && one.detail);
    patch(about, format.names(hosts));
    patch(
      top,
      traffic.troubles.length > 0 &&
        verdict(page, traffic, null, isFailing && link(failed, "Show the failed requests")),
      settings.enabled === false &&
        notice("warning", "This site is disabled: viewers are refused."),
      settings.rules?.some((rule) => rule.name === "maintenance" && !rule.mode) &&
        notice("warning", "Maintenance is switched on: viewers get its page."),
      warnings?.map((warning) => notice("warning", withRuleNames(warning, settings))),
    );
  });
  const panel = trafficPanel(page, name, { firstRun: () => firstSteps(page, name) });
  return [resourceHeading(page, "distribution", name, about, panel.range), top, panel.elements];
}
