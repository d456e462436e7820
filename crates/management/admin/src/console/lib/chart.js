// A chart over time, of stacked bars or of lines, with axes, labelled marks and a tooltip. The arrow
// keys move the tooltip.

import { h, patch, svg } from "./dom.js";
import * as format from "./format.js";

const DAY = 86_400;
const HEIGHT = 180;
const [TOP, RIGHT, BOTTOM, LEFT] = [22, 8, 22, 58];
/** Distances between the labels of the time axis, in seconds. */
const TICKS = [
  10,
  30,
  60,
  120,
  300,
  600,
  900,
  1_800,
  3_600,
  7_200,
  14_400,
  21_600,
  43_200,
  ...[1, 2, 7, 14, 28, 56, 112].map((days) => days * DAY),
];
const TICK_WIDTH = 64;
const MARK_LABEL_WIDTH = 56;

/** The values of the grid lines: round numbers from 0 to at least `max`. */
function gridValues(max, isBinary) {
  const unit = isBinary ? 1024 ** Math.floor(Math.log2(Math.max(1, max)) / 10) : 1;
  const least = (max || 1) / unit / 4;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = unit * power * [1, 2, 5, 10].find((factor) => factor * power >= least);
  return Array.from({ length: Math.ceil((max || 1) / step) + 1 }, (_, at) => at * step);
}

export class Chart {
  #options;
  #data = null;
  /** The beginning of the step with the tooltip. */
  #selected = null;
  #drawing = svg("svg", { height: HEIGHT, width: "100%", "aria-hidden": "true" });
  #tooltip = h("div", { class: "tooltip", role: "status" });
  #legend = h("ul", { class: "legend" });
  #plot;

  /**
   * Each of `series` has a `name`, a `color`, and a `value` from a step and its length in seconds.
   * `write` formats a value. Stacked bars show whole numbers.
   */
  constructor(options) {
    this.#options = options;
    this.#plot = h(
      "div",
      {
        class: "plot",
        role: "group",
        tabindex: 0,
        "aria-label": `${options.title}: chart; the arrow keys show its values`,
        onpointermove: (event) => this.#select(this.#stepAt(event.clientX)),
        onpointerleave: () => this.#select(null),
        onblur: () => this.#select(null),
        onkeydown: (event) => this.#move(event),
      },
      this.#drawing,
      this.#tooltip,
    );
    this.element = h("div", this.#plot, this.#legend);
    new ResizeObserver(() => this.#render()).observe(this.#plot);
  }

  /** Shows a response of `/v1/timeline`. */
  update({ steps, marks, problems, step_seconds: seconds }) {
    const series = this.#options.series
      .map((one) => ({ ...one, values: steps.map((step) => one.value(step, seconds) ?? null) }))
      .filter((one) => !one.isRare || one.values.some(Boolean));
    this.#data = { begins: steps.map((step) => step.began), seconds, marks, problems, series };
    const entry = ({ name, color }) => h("li", h("i", { class: color }), name);
    patch(this.#legend, series.length > 1 && series.map(entry));
    this.#render();
  }

  #stepAt(clientX) {
    const { left, width } = this.#plot.getBoundingClientRect();
    return Math.floor(
      ((clientX - left - LEFT) / (width - LEFT - RIGHT)) * this.#data?.begins.length,
    );
  }

  #move(event) {
    if (!this.#data) return;
    const last = this.#data.begins.length - 1;
    const at = this.#data.begins.indexOf(this.#selected);
    const [before, after] = at < 0 ? [last, last] : [Math.max(0, at - 1), Math.min(last, at + 1)];
    const wanted = { ArrowLeft: before, ArrowRight: after, Home: 0, End: last, Escape: null }[
      event.key
    ];
    if (wanted === undefined) return;
    event.preventDefault();
    this.#select(wanted);
  }

  #select(at) {
    const selected = this.#data?.begins[at] ?? null;
    if (selected === this.#selected) return;
    this.#selected = selected;
    this.#render();
  }

  #render() {
    const width = this.#plot.clientWidth;
    if (!this.#data || width === 0) return;
    const { begins, seconds, series } = this.#data;
    const { isStacked, isBinary, write } = this.#options;
    const heights = isStacked
      ? begins.map((_, at) => series.reduce((sum, one) => sum + one.values[at], 0))
      : series.flatMap((one) => one.values);
    const grid = gridValues(Math.max(isStacked ? 4 : 0, ...heights), isBinary);
    const step = (width - LEFT - RIGHT) / begins.length;
    const scale = {
      step,
      x: (time) => LEFT + (step * (time - begins[0])) / seconds,
      y: (value) => HEIGHT - BOTTOM - ((HEIGHT - TOP - BOTTOM) * value) / grid.at(-1),
    };
    const gridLine = (value) => [
      svg("line", {
        class: "grid",
        x1: LEFT,
        x2: width - RIGHT,
        y1: scale.y(value),
        y2: scale.y(value),
      }),
      svg("text", { x: LEFT - 8, y: scale.y(value) + 4, "text-anchor": "end" }, write(value)),
    ];
    const at = begins.indexOf(this.#selected);
    const cursor = {
      class: "cursor",
      x: LEFT + at * step,
      width: step,
      y: TOP,
      height: HEIGHT - TOP - BOTTOM,
    };
    patch(
      this.#drawing,
      svg("g", at >= 0 && svg("rect", cursor)),
      svg("g", this.#problems(scale)),
      svg("g", grid.map(gridLine)),
      svg("g", this.#timeAxis(scale, width)),
      svg("g", isStacked ? this.#bars(scale) : this.#lines(scale)),
      svg("g", this.#marks(scale, width)),
    );
    this.#renderTooltip(at, cursor.x, width);
  }

  #timeAxis({ x, step }, width) {
    const { begins, seconds } = this.#data;
    const distance =
      TICKS.find((one) => one >= seconds && (one / seconds) * step >= TICK_WIDTH) ?? TICKS.at(-1);
    // Steps begin in UTC, so a label in local time may stand within one.
    const offset = (time) => (seconds < DAY ? 60 * new Date(1000 * time).getTimezoneOffset() : 0);
    const isLabelled = (time) => (time - offset(time)) % distance < seconds && x(time) < width - 26;
    const label = (time) =>
      svg(
        "text",
        { x: x(time), y: HEIGHT - 5, "text-anchor": "middle" },
        (time - offset(time)) % DAY < seconds
          ? format.day(time, seconds < DAY ? undefined : "UTC")
          : format.clock(time, distance < 60),
      );
    return begins.filter(isLabelled).map(label);
  }

  #bars({ x, y, step }) {
    const { begins, series } = this.#data;
    const gap = Math.min(4, step / 5);
    const below = begins.map(() => 0);
    return series.map(({ color, values }) => {
      const bar = (time, at) => {
        const bottom = y(below[at]);
        below[at] += values[at];
        return values[at]
          ? `M${x(time) + gap / 2} ${bottom}V${y(below[at])}h${step - gap}V${bottom}z`
          : "";
      };
      return svg("path", { class: `bars ${color}`, d: begins.map(bar).join("") });
    });
  }

  #lines({ x, y, step }) {
    const { begins, series } = this.#data;
    return series.map(({ color, values }) => {
      // `h0` draws a dot where a value has no neighbour.
      const point = (time, at) =>
        values[at] === null
          ? ""
          : `${(values[at - 1] ?? null) === null ? "M" : "L"}${x(time) + step / 2} ${y(values[at])}h0`;
      return svg("path", { class: `line ${color}`, d: begins.map(point).join("") });
    });
  }

  /** A band from the beginning of each problem to its end. */
  #problems({ x }) {
    const { begins, seconds, problems } = this.#data;
    const last = begins.at(-1) + seconds;
    return problems.map(({ began, ended }) => {
      const from = x(Math.max(began, begins[0]));
      const width = Math.max(2, x(Math.min(ended ?? last, last)) - from);
      return svg("rect", {
        class: "problem",
        x: from,
        width,
        y: TOP,
        height: HEIGHT - TOP - BOTTOM,
      });
    });
  }

  /** A label that would overlap the next one is left out; the tooltip has all marks. */
  #marks({ x }, width) {
    let free = Infinity;
    return this.#data.marks.toReversed().map(({ at, kind }) => {
      const middle = Math.min(x(at), width - MARK_LABEL_WIDTH / 2);
      const hasRoom = middle <= free;
      if (hasRoom) free = middle - MARK_LABEL_WIDTH;
      return svg(
        "g",
        { class: `mark ${kind}` },
        svg("line", { x1: x(at), x2: x(at), y1: TOP - 5, y2: HEIGHT - BOTTOM }),
        hasRoom && svg("text", { x: middle, y: 11, "text-anchor": "middle" }, kind),
      );
    });
  }

  #renderTooltip(at, x, width) {
    if (at < 0) return patch(this.#tooltip);
    const { begins, seconds, series, marks, problems } = this.#data;
    const [from, to] = [begins[at], begins[at] + seconds];
    const value = ({ name, color, values }) =>
      h("p", h("i", { class: color }), `${name} `, h("b", this.#options.write(values[at])));
    const mark = ({ what, count }) =>
      h("small", what, count > 1 && ` (and ${format.number(count - 1)} more)`);
    this.#tooltip.style.cssText = x > width / 2 ? `right: ${width - x + 8}px` : `left: ${x + 24}px`;
    patch(
      this.#tooltip,
      h(
        "strong",
        seconds >= DAY
          ? `${format.day(from, "UTC")} (UTC)`
          : [
              seconds > 60 && `${format.day(from)} `,
              [from, to].map((time) => format.clock(time, seconds < 60)).join(" – "),
            ],
      ),
      series.map(value),
      marks.filter((one) => one.at >= from && one.at < to).map(mark),
      problems.filter((one) => one.began < to && (one.ended ?? to) >= from).map(mark),
    );
  }
}
