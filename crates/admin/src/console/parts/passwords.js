// How the Password form changes a site. A request must pass every rule that it meets, so all users
// of the same paths are in one rule.

const isForHttp = (rule) => rule.redirect && rule.when?.scheme === "http";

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

/** Adds the users of `rule` to the site's rule for the same paths. Returns whether there is one. */
export function addUsers(site, rule, hasCertificate) {
  const rules = site.rules ?? [];
  if (hasCertificate || rules.some(isForHttp)) redirectToHttps(site);
  const same = rules.find(
    (one) => one.basic_auth && one.mode !== "count" && conditions(one) === conditions(rule),
  );
  if (same) same.basic_auth.users = { ...same.basic_auth.users, ...rule.basic_auth.users };
  return Boolean(same);
}

/** The users that can be removed one by one: the last one goes with its rule. */
export function removableUsers(rule) {
  const users = Object.keys(rule.basic_auth?.users ?? {});
  return users.length > 1 ? users : [];
}
