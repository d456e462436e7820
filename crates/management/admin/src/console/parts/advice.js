// Advice on a site's hit ratio, each with a button to apply it.

import { get, send } from "../lib/api.js";
import { confirm } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import { badge, button, card, empty, folded, loading, muted } from "../lib/widgets.js";
import { differences, explainConflict, rolloutWarning } from "./resource.js";

/** All nodes send their samples for it, so it is asked for rarely. */
const POLL_SECONDS = 120;

export function adviceCard(page, name) {
  const list = h("div", loading());
  const apply = async (advice) => {
    const change = {
      kind: "distribution",
      name,
      document: advice.settings,
      if_version: advice.version,
    };
    await confirm({
      title: `Apply this advice to ${name}?`,
      body: [
        h("p", `For ${advice.paths}: ${advice.change}.`),
        await rolloutWarning([change]).catch((error) => page.report(error)),
        h(
          "p",
          "If you keep the site in a file, change it there too, or the next ",
          h("code", "shoal apply"),
          " undoes this.",
        ),
        folded("As TOML", differences(advice.differences)),
      ],
      action: "Apply",
      run: () =>
        send("POST", "/v1/resources", { changes: [change] }).catch((error) =>
          explainConflict(error, "Cancel to get new advice."),
        ),
    });
    refresh();
  };
  const item = (advice) =>
    h(
      "li",
      badge("good", advice.gain),
      h("div", h("strong", advice.change), h("p", muted(`${advice.paths}: ${advice.reason}`))),
      advice.settings && page.can("write") && button("Apply…", () => apply(advice)),
    );
  const refresh = page.poll(POLL_SECONDS, async () => {
    const report = await get("/v1/advice", { distribution: name });
    const advice = report.advice.filter((one) => (one.distribution ?? name) === name);
    const purges = report.purges.filter((one) => one.distribution === name);
    const items = [
      ...advice.map(item),
      ...purges.map((one) => h("li", badge("good", `-${one.saved} purges`), h("div", one.advice))),
    ];
    const why =
      report.requests > 0
        ? "No setting would raise the hit ratio of recent requests by a percentage point."
        : "Advice is made from recent requests: send some traffic first.";
    patch(list, items.length > 0 ? h("ul", { class: "items" }, items) : empty("No advice", why));
  });
  return card("Advice", list);
}
