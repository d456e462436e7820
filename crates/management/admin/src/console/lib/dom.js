// Builds and updates elements. Strings only ever become text nodes and attribute values.

const SVG = "http://www.w3.org/2000/svg";
const ICONS = {
  chart: "M4 20V11M10 20V4M16 20v-7M21 20H3",
  mesh: "M10 4h4v4h-4zM3 16h4v4H3zM17 16h4v4h-4zM11 8l-5 8M13 8l5 8M7 18h10",
  globe: "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18c-5 5-5 13 0 18c5-5 5-13 0-18M3 12h18",
  stages: "M3 19h6v-6h6V7h6",
  refresh: "M20 12a8 8 0 1 1-3-6.2M18 2v5h-5",
  search: "M10 4a6 6 0 1 0 0 12a6 6 0 0 0 0-12M15 15l5 5",
  list: "M4 6h16M4 12h16M4 18h10",
  archive: "M3 5h18v4H3zM5 9v10h14V9M10 13h4",
  bell: "M6 17v-6a6 6 0 0 1 12 0v6l2 1H4zM10 21h4",
  key: "M8 11a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9M11 12l9-8M16 8l3 3",
  clock: "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18M12 7v5l3 2",
  good: "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18M8 12l3 3l5-6",
  bad: "M12 4L2.5 20h19zM12 10v5M12 17.5v.1",
};

const isShown = (value) => value !== null && value !== undefined && value !== false;
const flatten = (children) => children.flat(Infinity).filter(isShown);

function build(element, rest) {
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  for (const [name, value] of Object.entries(attributes).filter(([, one]) => isShown(one))) {
    if (name.startsWith("on")) element[name] = value;
    // The content security policy forbids the attribute, but not the property.
    else if (name === "style") element.style.cssText = value;
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...flatten(rest));
  return element;
}

/** An HTML element: its name, attributes if it has any, and children. */
export const h = (name, ...rest) => build(document.createElement(name), rest);

/** The same for SVG. */
export const svg = (name, ...rest) => build(document.createElementNS(SVG, name), rest);

export const icon = (name) =>
  svg(
    "svg",
    { class: "icon", viewBox: "0 0 24 24", "aria-hidden": "true" },
    svg("path", { d: ICONS[name] }),
  );

export const replace = (parent, ...children) => parent.replaceChildren(...flatten(children));

/** Like `replace`, but keeps the nodes that are alike, and so the focus and selected text. */
export function patch(parent, ...children) {
  const wanted = flatten(children).map((one) => (one instanceof Node ? one : new Text(one)));
  const present = [...parent.childNodes];
  for (const extra of present.slice(wanted.length)) extra.remove();
  wanted.forEach((node, at) => {
    if (!present[at]) parent.append(node);
    else if (present[at].nodeName !== node.nodeName) present[at].replaceWith(node);
    else update(present[at], node);
  });
}

function update(present, wanted) {
  if (present instanceof Text) {
    if (present.data !== wanted.data) present.data = wanted.data;
    return;
  }
  for (const name of present.getAttributeNames()) {
    // The user opens `details`.
    if (!wanted.hasAttribute(name) && name !== "open") present.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (name === "style") present.style.cssText = value;
    else if (present.getAttribute(name) !== value) present.setAttribute(name, value);
  }
  present.onclick = wanted.onclick;
  patch(present, [...wanted.childNodes]);
}
