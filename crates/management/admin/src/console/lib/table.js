// A table that can be sorted and filtered, and that shows a long list a part at a time.

import { h, patch } from "./dom.js";
import * as format from "./format.js";
import { button, empty, input, loading, muted, row } from "./widgets.js";

const collator = new Intl.Collator("en", { numeric: true });

/** A column of figures: `value` is what it sorts by, and `write` formats that. */
export const numeric = (title, value, write = format.number) => ({
  title,
  value,
  cell: (one) => write(value(one)),
  class: "number",
});

/** A column of text. */
export const text = (title, value, cell = value, className) => ({
  title,
  value,
  cell,
  class: className,
});

export class Table {
  #options;
  #rows = null;
  #order = null;
  #filter = "";
  #shown;
  element = h("div", loading());

  /** `columns` have a `title`, a `cell` and, to be sorted and filtered by, a `value`. */
  constructor(options) {
    this.#options = { pageSize: 25, ...options };
    this.#shown = this.#options.pageSize;
  }

  update(rows) {
    this.#rows = rows;
    this.#render();
    return this;
  }

  /** An input that leaves only the rows with its text, and keeps that in the URL. */
  filter(page, label) {
    this.#filter = page.query.get("filter") ?? "";
    const oninput = ({ target }) => {
      this.#filter = target.value;
      page.setQuery({ filter: target.value });
      if (this.#rows) this.#render();
    };
    return input({
      type: "search",
      "aria-label": label,
      placeholder: label,
      value: this.#filter,
      oninput,
    });
  }

  #selected() {
    const wanted = this.#filter.trim().toLowerCase();
    const texts = this.#options.columns.filter(
      (column) => column.value && column.class !== "number",
    );
    const matches = (one) =>
      texts.some(({ value }) => `${value(one)}`.toLowerCase().includes(wanted));
    const rows = this.#rows.filter((one) => !wanted || matches(one));
    if (!this.#order) return rows;
    const {
      column: { value, class: kind },
      sign,
    } = this.#order;
    const compare = kind === "number" ? (a, b) => (a ?? -1) - (b ?? -1) : collator.compare;
    return rows.sort((a, b) => sign * compare(value(a), value(b)));
  }

  #header(column) {
    const sign = this.#order?.column === column ? this.#order.sign : 0;
    const sort = () => {
      this.#order = { column, sign: -sign || (column.class === "number" ? -1 : 1) };
      this.#render();
    };
    const order = sign !== 0 && (sign > 0 ? "ascending" : "descending");
    const isSortable = column.value && this.#rows.length > 1;
    return h(
      "th",
      { scope: "col", class: column.class, "aria-sort": order },
      isSortable ? button(column.title, sort) : column.title,
    );
  }

  #render() {
    const { label, columns, pageSize } = this.#options;
    if (this.#rows.length === 0) return patch(this.element, this.#options.empty?.());
    const rows = this.#selected();
    if (rows.length === 0)
      return patch(this.element, empty("Nothing matches", "Try a shorter filter."));
    const line = (one) =>
      h(
        "tr",
        columns.map((column) => h("td", { class: column.class }, [column.cell(one)])),
      );
    const head = h(
      "thead",
      h(
        "tr",
        columns.map((column) => this.#header(column)),
      ),
    );
    const table = h("table", head, h("tbody", rows.slice(0, this.#shown).map(line)));
    const more = () => {
      this.#shown += 4 * pageSize;
      this.#render();
    };
    patch(
      this.element,
      h("div", { class: "scroll", role: "group", tabindex: 0, "aria-label": label }, table),
      rows.length > this.#shown &&
        row(
          muted(`${format.number(this.#shown)} of ${format.number(rows.length)}`),
          button("Show more", more, "quiet"),
        ),
    );
  }
}
