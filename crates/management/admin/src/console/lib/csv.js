// Saves rows as a CSV file for spreadsheets.

import { h } from "./dom.js";

/** A spreadsheet would run text that begins like a formula, also after its own delimiter. */
const cell = (value) =>
  typeof value === "string"
    ? `"${value.replace(/(^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g, "$1'").replaceAll('"', '""')}"`
    : (value ?? "");

export function saveCsv(name, rows) {
  const lines = rows.map((row) => `${row.map(cell).join(",")}\r\n`);
  const href = URL.createObjectURL(new Blob(["\ufeff", ...lines], { type: "text/csv" }));
  h("a", { href, download: `${name}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
