// A text area with line numbers, in which the lines with an error or a warning are marked.

import { h, patch } from "../lib/dom.js";

export class CodeEditor {
  #lines = h("div", { class: "lines", "aria-hidden": "true" });
  #tones = new Map();
  #area;

  constructor({ label, oninput }) {
    this.#area = h("textarea", {
      "aria-label": label,
      wrap: "off",
      spellcheck: "false",
      autocapitalize: "off",
      readonly: true,
      oninput: () => {
        this.#render();
        oninput();
      },
    });
    this.element = h("div", { class: "editor" }, this.#lines, this.#area);
  }

  get value() {
    return this.#area.value;
  }

  set value(text) {
    this.#area.value = text;
    this.#render();
  }

  set isLocked(value) {
    this.#area.readOnly = value;
  }

  mark(error, warnings) {
    this.#tones = new Map(warnings.map(({ line }) => [line, "warning"]));
    if (error) this.#tones.set(error.line, "bad");
    this.#area.ariaInvalid = error ? "true" : null;
    this.#render();
  }

  /** Puts the cursor at a line and column, both counted from 1. */
  goTo({ line, column }) {
    const before = this.value.split("\n").slice(0, line - 1);
    const offset = before.reduce((sum, text) => sum + text.length + 1, column - 1);
    this.#area.focus({ preventScroll: true });
    this.#area.setSelectionRange(offset, offset);
    this.#lines.children[line - 1]?.scrollIntoView({ block: "center" });
  }

  #render() {
    patch(
      this.#lines,
      this.value.split("\n").map((_, at) => h("div", { class: this.#tones.get(at + 1) }, at + 1)),
    );
  }
}
