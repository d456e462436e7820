// The URLs of views, and links to them.

import { segments, withQuery } from "../lib/api.js";
import { link } from "../lib/widgets.js";

export const siteUrl = (name) => segments`#/sites/${name}`;
export const settingsUrl = (name) => `${siteUrl(name)}/settings`;
export const nodeUrl = (name) => segments`#/mesh/${name}`;
export const resourceUrl = (kind, name) => segments`#/resources/${kind}/${name}`;

/** `(others)` stands for the sites that a node does not count one by one. */
export const siteLink = (name) => (name.startsWith("(") ? name : link(siteUrl(name), name));
export const urlLink = (url, text = url) => link(withQuery("#/inspect", { url }), text);

export const nodeLink = (page, name) => (page.can("read", true) ? link(nodeUrl(name), name) : name);
