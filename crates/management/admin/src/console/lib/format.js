// Numbers, sizes and times as text. A value that is not known is a dash.

const NONE = "–";
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const tenths = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const relative = new Intl.RelativeTimeFormat("en");
const UNITS = [
  ["day", 86_400],
  ["hour", 3_600],
  ["minute", 60],
  ["second", 1],
];

const known =
  (format) =>
  (value, ...rest) =>
    Number.isFinite(value) ? format(value, ...rest) : NONE;

export const number = known(whole.format);
export const compact = known((value) => short.format(value < 10 ? value.toFixed(2) : value));
/** In the unit of time in which it is at least one. */
export const rate = known((value) => {
  const seconds = [1, 60, 3_600].find((one) => value * one >= 1) ?? (value ? 86_400 : 1);
  return `${compact(value * seconds)}/${{ 1: "s", 60: "min", 3600: "h", 86400: "day" }[seconds]}`;
});
export const percent = known((value) =>
  value > 0 && value < 0.05 ? "< 0.1 %" : `${tenths.format(value)} %`,
);
export const count = (value, one, many = `${one}s`) =>
  `${number(value)} ${value === 1 ? one : many}`;

/** `some` in percent of `all`. */
export const share = (some, all) => (all > 0 ? (100 * (some ?? 0)) / all : null);

export const milliseconds = known((value) =>
  value < 1000 ? `${rounded.format(value.toFixed(2))} ms` : `${rounded.format(value / 1000)} s`,
);

export const bytes = known((value) => {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${(scaled < 100 ? rounded : whole).format(scaled)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
});

export const duration = known((seconds) => {
  const [unit, length] = UNITS.find(([, length]) => seconds >= 2 * length) ?? UNITS.at(-1);
  return count(Math.round(seconds / length), unit);
});

/** The local time of day, from seconds since 1970. */
export const clock = known((time, withSeconds = true) =>
  new Date(1000 * time).toLocaleTimeString("en-GB", {
    timeStyle: withSeconds ? "medium" : "short",
  }),
);

export const date = known(
  (time) => `${new Date(1000 * time).toLocaleDateString("sv")} ${clock(time)}`,
);

export const day = (time, timeZone) =>
  new Date(1000 * time).toLocaleDateString("en-GB", { day: "numeric", month: "short", timeZone });

/** The time of day, with the day unless that is today. */
export const moment = (time) =>
  `${day(time) === day(Date.now() / 1000) ? "" : `${day(time)} `}${clock(time)}`;

export const fromNow = known((time) => {
  const seconds = time - Date.now() / 1000;
  const found = UNITS.slice(0, -1).find(([, length]) => Math.abs(seconds) >= length);
  return found
    ? relative.format(Math.round(seconds / found[1]), found[0])
    : seconds > 5
      ? "in seconds"
      : "just now";
});

export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** The first of many names. */
export const names = (all, max = 5) =>
  all.slice(0, max).join(", ") + (all.length > max ? ` and ${number(all.length - max)} more` : "");

/** The items of a field in which people separate them by spaces, commas or lines. */
export const words = (text) => text.split(/[\s,]+/).filter(Boolean);
