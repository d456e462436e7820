// Shows an error of the API at the field that caused it, without the keys that the user never saw.

import { h } from "./dom.js";
import * as format from "./format.js";

/** The keys before a message, the innermost first, and the rest. */
function parse(message) {
  const plain = message.replace(/^(body: |document\.)/, "").replace(/ at line \d+ column \d+$/, "");
  const [, path = "", text = plain] = plain.match(/^([a-z][\w.[\]-]*): (.*)$/s) ?? [];
  return { keys: path.split(/[.[\]]+/).reverse(), text, plain };
}

/** A control is found by its name, by its `data-keys`, or by a value that the message quotes. */
function controlFor(form, { keys, text }) {
  const controls = [...form.querySelectorAll(".field > [name]")];
  const hasKey = (key) => (one) =>
    [one.name, ...format.words(one.dataset.keys ?? "")].includes(key);
  const isQuoted = ({ value }) =>
    [value.trim(), ...format.words(value)].some(
      (word) => word && text.toLowerCase().includes(`"${word.toLowerCase()}"`),
    );
  const named = keys.flatMap((key) => controls.filter(hasKey(key)));
  return named.find(isQuoted) ?? named[0] ?? controls.find(isQuoted);
}

export function clearErrors(form) {
  for (const error of form.querySelectorAll(".field > .error")) error.remove();
  for (const control of form.elements) control.ariaInvalid = null;
}

/** Returns the message if it belongs to no field. */
export function showAtField(form, message) {
  const error = parse(message);
  const control = controlFor(form, error);
  if (!control) return error.plain;
  control.ariaInvalid = "true";
  control.after(h("small", { class: "error bad", role: "alert" }, format.capitalized(error.text)));
  control.closest("details")?.setAttribute("open", "");
  control.focus();
  return null;
}
