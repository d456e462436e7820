// The small elements of all views.

import { h } from "./dom.js";
import { clearErrors, showAtField } from "./form-errors.js";
import * as format from "./format.js";

export const link = (href, ...text) => h("a", { href }, text);
export const badge = (tone, text) => h("span", { class: `badge ${tone}` }, text);
export const notice = (tone, ...text) => h("div", { class: `notice ${tone}` }, text);
export const muted = (...text) => h("span", { class: "muted" }, text);
export const command = (text) => h("code", { class: "command" }, text);
export const row = (...children) => h("div", { class: "row" }, children);
export const columns = (...cards) => h("div", { class: "columns" }, cards);

export const button = (text, onclick, kind = "") =>
  h("button", { type: "button", class: kind, onclick }, text);

export const time = (seconds) =>
  seconds ? h("time", { title: format.date(seconds) }, format.fromNow(seconds)) : "–";

/** The title of a view, with a sentence below it and controls beside it. */
export const heading = (title, about, ...controls) =>
  h("div", { class: "heading" }, h("div", h("h1", title), about && h("p", about)), row(controls));

/** `title` may be a list: the title itself, and controls. */
export function card(title, ...children) {
  const [text, ...controls] = [title].flat();
  return h("section", { class: "card" }, h("header", h("h2", text), row(controls)), children);
}

/** Stands in place of data, and says what to do next. */
export const empty = (title, ...next) =>
  h("div", { class: "empty" }, h("strong", title), h("p", next));

/** What only some want to see, behind one line. */
export const folded = (summary, ...children) => h("details", h("summary", summary), children);

export const loading = () => h("p", { class: "muted" }, "Loading…");

export const tile = (label, value, note, tone = "") =>
  h("div", { class: `tile ${tone}` }, h("span", label), h("strong", value), h("span", note));

/** Pairs of a name and its value; a pair may be left out with `false`. */
export const facts = (...pairs) =>
  h(
    "dl",
    { class: "facts" },
    pairs.filter(Boolean).map(([name, ...value]) => [h("dt", name), h("dd", value)]),
  );

export const meter = (value, max) =>
  h(
    "span",
    { class: "meter" },
    h("span", { style: `width: ${Math.min(100, format.share(value, max))}%` }),
  );

export const field = (label, control, hint) =>
  h("label", { class: "field" }, h("span", label), control, hint && h("small", hint));

export const fields = (...children) => h("div", { class: "fields" }, children);

export const input = (attributes) =>
  h("input", {
    type: "text",
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    ...attributes,
  });

export const checkbox = (name, label, checked = false) =>
  h("label", { class: "check" }, h("input", { type: "checkbox", name, checked }), label);

/** `options` maps values to their labels. */
export const select = (attributes, options, chosen) =>
  h(
    "select",
    attributes,
    Object.entries(options).map(([value, label]) =>
      h("option", { value, selected: value === chosen }, label),
    ),
  );

/** Radio buttons that look like a row of buttons. */
export function segmented(label, name, options, chosen, onchoose) {
  const option = ([value, text]) =>
    h(
      "label",
      h("input", { type: "radio", name, value, checked: value === chosen }),
      h("span", text),
    );
  const onchange = (event) => onchoose(event.target.value);
  return h(
    "div",
    { class: "segmented", role: "radiogroup", "aria-label": label, onchange },
    Object.entries(options).map(option),
  );
}

/** A form that calls `onsubmit` with its values, and shows the error that this throws. */
export function form(onsubmit, ...children) {
  const error = h("div", { role: "alert" });
  const element = h("form", children, error);
  element.onsubmit = async (event) => {
    event.preventDefault();
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    error.replaceChildren();
    clearErrors(element);
    try {
      await onsubmit(Object.fromEntries(new FormData(element)), event.submitter?.value);
    } catch (failure) {
      const general = showAtField(element, failure.message);
      if (general) error.append(notice("bad", general));
    }
    element.ariaBusy = null;
  };
  return element;
}

export const submit = (text, kind = "primary", value) =>
  h("button", { type: "submit", class: kind, value }, text);

/** Names the nodes whose figures are missing. */
export const silent = (nodes) =>
  nodes.length > 0 &&
  notice("warning", `No answer from ${format.names(nodes)}: their figures are missing.`);
