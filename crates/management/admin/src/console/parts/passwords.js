// How the Password form changes a site. A request must pass every rule that it meets, so all users
// of the same paths are in one rule.

const isForAllHttp = ({ mode, redirect, when }) =>
  !mode && redirect && when?.scheme === "http" && !when.host;

/** Conditions as text, whatever their order, and whether one value is written as a list. */
const conditions = ({ when = {} }) =>
  JSON.stringify(
    Object.entries(when)
      .map(([key, value]) => [key, [value].flat().sort()])
      .sort(),
  );

/** The redirect of a behavior comes before any rule asks for a password. */
export function redirectToHttps(site) {
  for (const behavior of [site.default_cache_behavior, ...(site.cache_behaviors ?? [])]) {
    if (behavior.viewer_protocol_policy !== "https-only")
      behavior.viewer_protocol_policy = "redirect-to-https";
  }
}

/** Keeps the password of `rule` off plain HTTP at the `hosts` that have a certificate. */
export function requireHttps(site, rule, hosts) {
  if (hosts.length === site.aliases.length || site.rules.some(isForAllHttp)) {
    redirectToHttps(site);
  } else if (hosts.length > 0) {
    const when = { ...rule.when, scheme: "http", host: hosts };
    const first = { when, redirect: { to: `https://\${host}$0`, status: 308 } };
    const isSame = (one) => one.redirect && conditions(one) === conditions(first);
    site.rules = [first, ...site.rules.filter((one) => !isSame(one))];
  }
}

/** Adds the users of `rule` to the site's rules for the same paths. Returns whether it has any. */
export function addUsers(site, rule) {
  const same = (site.rules ?? []).filter(
    (one) => one.basic_auth && !one.mode && conditions(one) === conditions(rule),
  );
  for (const one of same) Object.assign(one.basic_auth.users, rule.basic_auth.users);
  if (same.length > 0 && rule.name) same[0].name = rule.name;
  return same.length > 0;
}

/** The users that can be removed one by one: the last one goes with its rule. */
export function removableUsers(rule) {
  const users = Object.keys(rule.basic_auth?.users ?? {});
  return users.length > 1 ? users : [];
}
