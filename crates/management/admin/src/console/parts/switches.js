// Switches for what many sites need. Each is an ordinary rule or setting, which can be changed.

import { h } from "../lib/dom.js";
import { muted } from "../lib/widgets.js";
import { insert } from "./rules.js";

/** Crawlers that collect for models or their search, as they name themselves in `User-Agent`. */
const AI_CRAWLERS = `GPTBot OAI-SearchBot ClaudeBot Claude-SearchBot anthropic-ai CCBot Bytespider
  TikTokSpider Amazonbot meta-externalagent FacebookBot PerplexityBot cohere-ai
  cohere-training-data-crawler Google-CloudVertexBot AI2Bot Diffbot ImagesiftBot img2dataset omgili
  Webzio-Extended PanguBot Timpibot YouBot DuckAssistBot FirecrawlAgent`.split(/\s+/);

const MAINTENANCE_PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Down for maintenance</title>
<body style="max-width: 32rem; margin: 25vh auto; padding: 0 1rem; font: 1.1rem/1.5 system-ui">
<h1>Down for maintenance</h1>
<p>This site will be back soon. Please try again in a few minutes.</p>
`;

/** A rule that is switched off stays, so that it keeps what the user has changed in it. */
function ruleSwitch(rule) {
  const find = (site) => site.rules?.find((one) => one.name === rule.name);
  return {
    isOn: (site) => Boolean(find(site)) && !find(site).mode,
    set(site, isOn) {
      if (find(site)) find(site).mode = isOn ? undefined : "off";
      else if (isOn) insert(site, rule, true);
    },
  };
}

const SWITCHES = {
  Maintenance: {
    about:
      "Viewers get a page with 503. Change its rule for another text, or to let your own address in.",
    ...ruleSwitch({
      name: "maintenance",
      respond: { status: 503, body: MAINTENANCE_PAGE, content_type: "text/html; charset=utf-8" },
    }),
  },
  "Access logs": {
    about: "Each edge writes a line for each request, to its log directory or standard output.",
    isOn: ({ logging }) => Boolean(logging) && logging.enabled !== false,
    set(site, enabled) {
      site.logging = { ...site.logging, enabled };
    },
  },
  "Optimize images": {
    about: "Browsers get WebP if that is smaller, and /photo.jpg?w=640 is resized.",
    isOn: ({ images }) => Boolean(images),
    set(site, isOn) {
      site.images = isOn ? site.images || true : undefined;
    },
  },
  "Block AI crawlers": {
    about: "Those that name themselves get 403. Search engines are not affected.",
    ...ruleSwitch({
      name: "ai-crawlers",
      when: {
        header: { "user-agent": AI_CRAWLERS.map((name) => `*${name}*`) },
        not: { path: "/robots.txt" },
      },
      block: true,
    }),
  },
};

export const switches = (settings, shown) =>
  Object.entries(SWITCHES).map(([name, { about, isOn, set }]) => {
    const control = settings.action(name, (site) => set(site, !isOn(shown)));
    Object.assign(control, { role: "switch", className: "switch", ariaChecked: isOn(shown) });
    return h("div", control, muted(about));
  });
