// The keys that may stand at the cursor of a site's file, by its JSON Schema.

const TOKENS = /"""[\s\S]*?"""|'''[\s\S]*?'''|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|#.*|[\w.-]+|\n|\S/g;

/** The keys of the table that `node` describes, or of each table in its list. */
function properties(schema, node) {
  if (!node) return {};
  const target = node.$ref && schema.$defs[node.$ref.split("/").at(-1)];
  const inner = [target, node.items, ...(node.oneOf ?? [])];
  return Object.assign({}, ...inner.map((one) => properties(schema, one)), node.properties);
}

/** The path of the table in which a key begins after `text`; null if no key may begin there. */
function tableAfter(text) {
  const open = [];
  let table = [];
  let key = [];
  let state = "key";
  for (const [token] of text.matchAll(TOKENS)) {
    if (token === "\n" && open.length === 0) state = "key";
    else if (token === "\n") continue;
    else if (token[0] === "#" && text.endsWith(token)) return null;
    else if (token[0] === "#") continue;
    else if (state === "header") table = /\w/.test(token) ? token.split(".") : table;
    else if (state === "key" && token === "[" && open.length === 0) state = "header";
    else if (state === "key" && token === "=") state = "value";
    else if (token === "{" || token === "[") {
      open.push({ token, key });
      key = [];
      state = token === "{" ? "key" : "value";
    } else if (token === "}" || token === "]") {
      open.pop();
      key = [];
      state = "value";
    } else if (token === "," && open.at(-1)?.token === "{") state = "key";
    else if (state === "key") key = token.split(".");
    else if (token === '"' || token === "'") return null;
  }
  if (state === "header") return /\[\s*$/.test(text) ? [] : null;
  return state === "key" ? [...table, ...open.flatMap((one) => one.key)] : null;
}

/** The word that ends `before`, and the keys that begin with it, each with its description. */
export function complete(schema, before) {
  const dotted = before.slice(-200).match(/[\w.]*$/)[0];
  const table = dotted && tableAfter(before.slice(0, -dotted.length));
  const path = [...(table || []), ...dotted.split(".")];
  const word = path.pop();
  if (!table) return { word, keys: [] };
  const node = path.reduce((outer, key) => properties(schema, outer)[key], schema);
  const keys = Object.entries(properties(schema, node))
    .filter(([key]) => key.startsWith(word) && key !== word)
    .map(([key, { description = "" }]) => ({ key, about: description.split(/(?<=\.)\s/)[0] }));
  return { word, keys };
}
