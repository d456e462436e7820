// Writes JSON values as TOML, so that forms are checked as files are.

const key = (name) => (/^[\w-]+$/.test(name) ? name : JSON.stringify(name));

const pairs = (table) =>
  Object.entries(table)
    .filter(([, one]) => one !== null && one !== undefined)
    .map(([name, one]) => `${key(name)} = ${value(one)}`);

/** One value, on one line. */
export function value(given) {
  if (Array.isArray(given)) return `[${given.map(value).join(", ")}]`;
  if (typeof given !== "object") return JSON.stringify(given);
  const inner = pairs(given);
  return inner.length > 0 ? `{ ${inner.join(", ")} }` : "{}";
}

/** A file with one table in the list `section`. */
export const file = (section, table) => [`[[${section}]]`, ...pairs(table), ""].join("\n");
