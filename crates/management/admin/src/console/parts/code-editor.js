// A text area with line numbers, in which the lines with an error or a warning are marked.
// While a key is typed, it offers those that fit; Tab takes the chosen one.

import { h, patch } from "../lib/dom.js";

const OFFERED_MAX = 8;

export class CodeEditor {
  #lines = h("div", { class: "lines", "aria-hidden": "true" });
  #tones = new Map();
  #area;
  #list = h("ul", {
    class: "completions",
    role: "listbox",
    id: "completions",
    "aria-label": "Keys",
    hidden: true,
  });
  #offer = { word: "", keys: [] };
  #chosen = 0;

  /** `complete` takes the text before the cursor, and returns its last `word` and the `keys`. */
  constructor({ label, oninput, complete }) {
    this.#area = h("textarea", {
      "aria-label": label,
      wrap: "off",
      spellcheck: "false",
      autocapitalize: "off",
      readonly: true,
      "aria-autocomplete": "list",
      oninput: () => {
        this.#render();
        this.#show(complete(this.value.slice(0, this.#area.selectionEnd)));
        oninput();
      },
      onkeydown: (event) => this.#onKey(event),
      onblur: () => this.#show(),
      onclick: () => this.#show(),
    });
    this.element = h("div", { class: "editor" }, this.#lines, this.#area, this.#list);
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

  #onKey(event) {
    const count = this.#offer.keys.length;
    const step = { ArrowDown: 1, ArrowUp: count - 1 }[event.key];
    if (count === 0) return;
    if (event.key === "Tab" && !event.shiftKey) this.#accept(this.#offer.keys[this.#chosen].key);
    else if (step !== undefined) this.#show(this.#offer, (this.#chosen + step) % count);
    else return this.#show();
    event.preventDefault();
  }

  #accept(key) {
    const end = this.#area.selectionEnd;
    this.#area.setRangeText(key, end - this.#offer.word.length, end, "end");
    this.#area.dispatchEvent(new Event("input"));
    this.#show();
  }

  #show({ word, keys } = { word: "", keys: [] }, chosen = 0) {
    this.#offer = { word, keys: keys.slice(0, OFFERED_MAX) };
    this.#chosen = chosen;
    const line = this.value.slice(0, this.#area.selectionEnd).split("\n").length;
    const option = ({ key, about }, at) =>
      h(
        "li",
        {
          role: "option",
          id: `completion-${at}`,
          "aria-selected": String(at === chosen),
          onmousedown: (event) => {
            // The text area keeps the focus.
            event.preventDefault();
            this.#accept(key);
          },
        },
        h("strong", key),
        h("span", about),
      );
    this.#list.replaceChildren(...this.#offer.keys.map(option));
    this.#list.hidden = keys.length === 0;
    this.#list.style.top = `calc(${line}lh + 12px)`;
    if (keys.length > 0) this.#area.setAttribute("aria-activedescendant", `completion-${chosen}`);
    else this.#area.removeAttribute("aria-activedescendant");
  }

  #render() {
    patch(
      this.#lines,
      this.value.split("\n").map((_, at) => h("div", { class: this.#tones.get(at + 1) }, at + 1)),
    );
  }
}
