// The console's entry point: signs in, and shows the view of the URL.
//
// A view is a function from a `Page` to its elements. Views are in views/, what several of them
// show is in parts/, and lib/ knows nothing about Shoal but its API.

import { events, get, hasToken, setToken } from "./lib/api.js";
import { h, icon, replace } from "./lib/dom.js";
import { Page } from "./lib/page.js";
import { button, empty, heading, link, notice } from "./lib/widgets.js";
import { audit } from "./views/audit.js";
import { edit } from "./views/edit.js";
import { history } from "./views/history.js";
import { inspect } from "./views/inspect.js";
import { mesh } from "./views/mesh.js";
import { newSite } from "./views/new-site.js";
import { node } from "./views/node.js";
import { notifications } from "./views/notifications.js";
import { overview } from "./views/overview.js";
import { purge } from "./views/purge.js";
import { rollouts } from "./views/rollouts.js";
import { settings } from "./views/settings.js";
import { signIn } from "./views/sign-in.js";
import { site } from "./views/site.js";
import { siteCache } from "./views/site-cache.js";
import { siteHealth } from "./views/site-health.js";
import { sites } from "./views/sites.js";
import { tail } from "./views/tail.js";
import { tokens } from "./views/tokens.js";

/** The views. Those with an `icon` are in the navigation; the others name their entry there. */
const ROUTES = [
  { path: "/", view: overview, name: "Overview", icon: "chart", right: "read" },
  { path: "/mesh", view: mesh, name: "Mesh", icon: "mesh", right: "read", meshWide: true },
  { path: "/mesh/:name", view: node, name: "Mesh", right: "read", meshWide: true },
  { path: "/sites", view: sites, name: "Sites", icon: "globe", right: "read" },
  { path: "/sites/:name", view: site, name: "Sites", right: "read" },
  { path: "/sites/:name/cache", view: siteCache, name: "Sites", right: "read" },
  { path: "/sites/:name/health", view: siteHealth, name: "Sites", right: "read" },
  { path: "/sites/:name/settings", view: settings, name: "Sites", right: "write" },
  { path: "/new-site", view: newSite, name: "Sites", right: "write" },
  { path: "/new-site/toml", view: edit, name: "Sites", right: "write" },
  { path: "/resources/:kind/:name", view: edit, name: "Sites", right: "read" },
  { path: "/resources/:kind/:name/history", view: history, name: "Sites", right: "read" },
  { path: "/rollouts", view: rollouts, name: "Rollouts", icon: "stages", right: "read" },
  { path: "/purge", view: purge, name: "Purge", icon: "refresh", right: "purge" },
  { path: "/inspect", view: inspect, name: "Inspect", icon: "search", right: "read" },
  { path: "/tail", view: tail, name: "Live tail", icon: "list", right: "read" },
  { path: "/requests", view: tail, name: "Past requests", icon: "archive", right: "read" },
  {
    path: "/notifications",
    view: notifications,
    name: "Notifications",
    icon: "bell",
    right: "write",
    meshWide: true,
  },
  { path: "/tokens", view: tokens, name: "Tokens", icon: "key", right: "admin" },
  { path: "/audit", view: audit, name: "Audit trail", icon: "clock", right: "admin" },
];

const main = document.getElementById("main");
let caller = null;
let page = null;

function match(path) {
  const given = path.split("/");
  for (const route of ROUTES) {
    const parts = route.path.split("/");
    const fits = (part, at) =>
      part === given[at] || (part[0] === ":" && /^(?!\.+$)[\w.-]+$/.test(given[at]));
    if (parts.length === given.length && parts.every(fits)) {
      const named = parts.map((part, at) => [part.slice(1), given[at]]);
      return { route, params: Object.fromEntries(named) };
    }
  }
  return {};
}

function show() {
  const [path, query] = (location.hash.slice(1) || "/").split(/\?(.*)/);
  const { route, params } = match(path);
  page?.close();
  page = new Page(caller, path, params, new URLSearchParams(query));
  const mayOpen = (one) => page.can(one.right, one.meshWide);
  const entries = ROUTES.filter((one) => one.icon && mayOpen(one));
  if (caller && path === "/" && !mayOpen(route) && entries.length > 0) {
    return location.replace(`#${entries[0].path}`);
  }
  const entry = (one) =>
    h(
      "a",
      { href: `#${one.path}`, "aria-current": one.name === route?.name && "page" },
      icon(one.icon),
      one.name,
    );
  replace(document.getElementById("navigation"), entries.map(entry));
  replace(document.getElementById("account"), caller && account());
  document.body.classList.toggle("signed-out", !caller);
  const view = !caller
    ? () => signIn(start)
    : !route
      ? missing
      : mayOpen(route)
        ? route.view
        : () => refused(route);
  replace(main, page.banner, view(page));
  document.title = `${main.querySelector("h1").textContent} · Shoal`;
}

function account() {
  const scope = caller.distributions ? ` for ${caller.distributions.length} site(s)` : "";
  const signOut = () => {
    setToken(null);
    caller = null;
    show();
  };
  return [
    h("p", h("strong", caller.name), ` on ${caller.node}`),
    h("p", caller.can.includes("admin") ? "admin" : caller.can.join(", "), scope),
    button(hasToken() ? "Sign out" : "Use a token", signOut, "quiet"),
  ];
}

function missing() {
  return [
    heading("Not found"),
    empty("The console has no such page.", link("#/", "Go to the overview")),
  ];
}

function refused({ name, right, meshWide }) {
  const needed = [h("code", right), meshWide ? " for the whole mesh" : ""];
  return [
    heading(name),
    notice(
      "warning",
      "This page needs a token with the right ",
      needed,
      ". Ask an administrator for one.",
    ),
  ];
}

/** Finds out who the caller is. Throws if the node refuses the token, or does not answer. */
async function start() {
  const found = await get("/v1/caller");
  if (found.name === "loopback" && hasToken()) {
    setToken(null);
    throw new Error(
      "That is no token of the mesh, and this node has no token file. Reload to go on without one.",
    );
  }
  caller = found;
  show();
}

events.addEventListener("unauthorized", () => {
  setToken(null);
  if (caller) {
    caller = null;
    show();
  }
});
addEventListener("hashchange", () => {
  show();
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
});
document.getElementById("skip").onclick = () => main.focus();
start().catch((error) => {
  show();
  if (error.status !== 401) page.report(error);
});
