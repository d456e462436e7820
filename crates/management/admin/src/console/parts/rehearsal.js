// Runs a rehearsal, and shows its findings as they come in.

import { get, segments, send } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { badge, button, card, empty, muted, notice, silent } from "../lib/widgets.js";

const POLL_MS = 1_500;
const TONES = { danger: "bad", warning: "warning", note: "info" };

function findings(report, isRunning) {
  const item = ({ severity, paths, detail, percent, examples }) =>
    h(
      "li",
      badge(TONES[severity], severity),
      h(
        "div",
        h("strong", `${paths}: ${detail}`),
        h(
          "p",
          muted(
            `${format.percent(percent)} of requests`,
            examples.length > 0 && `, such as ${examples.join(", ")}`,
          ),
        ),
      ),
    );
  if (report.findings.length > 0) return h("ul", { class: "items" }, report.findings.map(item));
  if (report.judged > 0)
    return empty("No differences", "Viewers would not have noticed the change in these requests.");
  return empty(
    "No requests",
    isRunning ? "The edges wait for live traffic." : "Without traffic, a rehearsal shows nothing.",
  );
}

/** Shows the rehearsal of `changes` in `place` until the user ends it, or `signal` does. */
export async function rehearse(changes, place, signal) {
  const started = await send("POST", "/v1/rehearsals", { changes });
  const path = segments`/v1/rehearsals/${started.id}`;
  let isRunning = true;
  const end = () => {
    isRunning = false;
  };
  const render = (report) => {
    const { judged, hit_ratio: forecast } = report;
    if (signal.aborted) return;
    patch(
      place,
      card(
        [
          "Rehearsal",
          isRunning
            ? [badge("info", "running"), button("End and forecast", end)]
            : badge("", "ended"),
        ],
        h(
          "p",
          `${format.count(judged, "request")} judged under both versions. Viewers get the current one.`,
        ),
        findings(report, isRunning),
        forecast &&
          notice(
            "info",
            `Hit ratio ${format.percent(forecast.current)} → ${format.percent(forecast.candidate)}; ${format.count(forecast.refetched, "copy", "copies")} would be fetched again.`,
          ),
        started.not_rehearsed.map((what) => notice("warning", `Not rehearsed: ${what}`)),
        started.warnings?.map((warning) => notice("warning", warning)),
        silent(report.silent),
      ),
    );
  };
  while (isRunning && !signal.aborted) {
    render(await get(path));
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  render(await send("DELETE", path));
}
