// What is wrong, in one sentence, with links to the sites and nodes that it names.

import { h, icon } from "../lib/dom.js";
import * as format from "../lib/format.js";
import { nodeLink, siteLink } from "./links.js";

const SHOWN_MAX = 5;

/** `troubles` are the likeliest cause first; `allIsWell` is shown if there are none, and `next` below. */
export function verdict(page, { troubles, distributions, nodes, silent }, allIsWell, next) {
  const sites = new Set([
    ...distributions.map(({ name }) => name),
    ...troubles.map(({ distribution }) => distribution),
  ]);
  const members = new Set([...nodes.map(({ name }) => name), ...silent]);
  const linked = (word, at, words) => {
    if (sites.has(word) && ["of", "for"].includes(words[at - 2])) return siteLink(word);
    if (members.has(word)) return nodeLink(page, word);
    return at === 0 ? format.capitalized(word) : word;
  };
  const sentence = ({ what, since }) => [
    what.split(/([ ,:])/).map(linked),
    since ? ` since ${format.clock(since)}.` : ".",
  ];
  const detail = (one) => one?.detail && h("p", `${one.detail}.`);
  const [first, ...rest] = troubles.slice(0, SHOWN_MAX);
  if (troubles.length > SHOWN_MAX)
    rest.push({ what: `and ${format.number(troubles.length - SHOWN_MAX)} more` });
  const tone = first ? "bad" : "good";
  return h(
    "div",
    { class: `verdict ${tone}` },
    icon(tone),
    h(
      "div",
      h("strong", first ? sentence(first) : allIsWell),
      detail(first),
      rest.length > 0 &&
        h(
          "ul",
          rest.map((one) => h("li", sentence(one), detail(one))),
        ),
      next && h("p", next),
    ),
  );
}
