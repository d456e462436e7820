//! Rules that no request reaches, and settings for challenges that nothing uses.

use model::distribution::Misfit;
use model::rule::{Conditions, Mode};
use model::wildcard::Wildcard;
use model::{CacheBehavior, Distribution, Host, Rule};

use crate::{Warnings, pattern};

/// How often a redirect must match its own rule to count as a loop.
const REDIRECTS_FOLLOWED: usize = 4;

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    for (at, rule) in site.rules.iter().enumerate() {
        let covers = |when: &Conditions| *when == rule.when || *when == Conditions::default();
        let enforced =
            site.rules[..at].iter().enumerate().filter(|(_, it)| it.mode == Mode::Enforce);
        let mut before_any_allow = enforced.take_while(|(_, it)| !it.allow);
        if let Some((block, _)) = before_any_allow.find(|(_, it)| it.block && covers(&it.when)) {
            let message =
                format!("has no effect, since rules[{block}] blocks these requests first");
            warnings.add(format!("rules[{at}]"), format!("{message}: change the order"));
        }
        if let Some([from, to]) = changed_origin(site, rule) {
            let message = format!(
                "leads from a behavior for the origin {from} to one for {to}: add origin = \"{from}\" \
                 to keep it, or origin = \"{to}\""
            );
            warnings.add(format!("rules[{at}].rewrite"), message);
        }
        if let Some(jwt) = rule.jwt.as_ref().filter(|jwt| jwt.issuer.is_none()) {
            let message = "has no issuer, so it accepts whatever these keys have signed, also for \
                another tenant: add issuer";
            // Providers sign for all their customers with the keys at one URL.
            warnings.add_as(jwt.jwks_url.is_some(), format!("rules[{at}].jwt"), message);
        }
        check_second_password(site, at, warnings);
        check_hosts(site, at, warnings);
        check_user_agents(rule, at, warnings);
        check_target(rule, at, warnings);
    }
    let has_challenge = site.has_challenge() || site.rules.iter().any(|rule| rule.challenge);
    if site.challenge.is_some() && !has_challenge {
        warnings.add("challenge", "has no effect, since no rule and no origin_budget challenges");
    }
    let asks = site.conditions().any(|when| when.verified_crawler.is_some());
    if !site.crawlers.is_empty() && !has_challenge && !asks && site.origin_budget.is_none() {
        let message = "has no effect without verified_crawler, a challenge or an origin_budget";
        warnings.add("crawlers", message);
    }
}

/// Refuses a hash with which its user could never log in.
pub(crate) fn check_passwords(site: &Distribution) -> Result<(), Misfit> {
    for (at, rule) in site.rules.iter().enumerate() {
        let mut users = rule.basic_auth.iter().flat_map(|basic| &basic.users);
        if let Some((user, _)) = users.find(|(_, hash)| !hash.is_possible()) {
            let problem =
                format!("the hash of {user:?} is damaged: set it again with `htpasswd -B`");
            return Err(Misfit { key: format!("rules[{at}].basic_auth"), problem });
        }
    }
    Ok(())
}

/// A request has one name and password, and must pass every rule that it meets.
fn check_second_password(site: &Distribution, at: usize, warnings: &mut Warnings) {
    let users = |rule: &Rule| {
        let users = rule.basic_auth.as_ref().filter(|_| rule.mode == Mode::Enforce)?.users.keys();
        Some(users.cloned().collect::<Vec<_>>())
    };
    let rule = &site.rules[at];
    let Some(own) = users(rule) else { return };
    for (earlier, other) in site.rules[..at].iter().enumerate() {
        let Some(others) = users(other).filter(|_| share_requests(&other.when, &rule.when)) else {
            continue;
        };
        let admitted = match own.iter().filter(|user| others.contains(user)).count() {
            0 => "nobody gets in, since they have no user in common",
            // A few of the users for a part of the paths is what such rules are good for.
            common if other.when != rule.when && common == own.len().min(others.len()) => continue,
            common if common == own.len().max(others.len()) => "a password must be right for both",
            _ => "only the users of both get in",
        };
        let message = format!(
            "rules[{earlier}] asks for a password for the same requests, so {admitted}: list all \
             users in one rule, or exclude these paths from the wider rule with when.not"
        );
        return warnings.add(format!("rules[{at}].basic_auth"), message);
    }
}

/// Whether some request surely meets both: their paths overlap, and other conditions do not differ.
fn share_requests(one: &Conditions, other: &Conditions) -> bool {
    let rest = |when: &Conditions| Conditions { path: Vec::new(), ..when.clone() };
    let is_open = |when: &Conditions| rest(when) == Conditions::default();
    let covers = |wide: &Conditions, narrow: &Conditions| {
        let covers = |path| wide.path.iter().any(|it| pattern::covers(it.canonical(), path));
        (rest(wide) == rest(narrow) || is_open(wide))
            && (wide.path.is_empty() || narrow.path.iter().any(|it| covers(it.canonical())))
    };
    covers(one, other) || covers(other, one)
}

/// A request for another host never reaches the site's rules.
fn check_hosts(site: &Distribution, at: usize, warnings: &mut Warnings) {
    let overlap = |one: &Host, other: &Host| {
        let matches =
            |pattern: &Host, host: &Host| Wildcard::Star.matches(pattern.as_str(), host.as_str());
        matches(one, other) || matches(other, one)
    };
    let is_served = |host: &&Host| site.aliases.iter().any(|alias| overlap(alias, host));
    if let Some(host) = site.rules[at].when.host.iter().find(|host| !is_served(host)) {
        let message = format!(
            "\"{host}\" never matches, since the site does not serve it: add it to domains"
        );
        let rule = &site.rules[at];
        let is_open = is_enforced_guard(rule) && !rule.when.host.iter().any(|it| is_served(&it));
        warnings.add_as(is_open, format!("rules[{at}].when.host"), message);
    }
}

/// One with a version is probably meant as the whole header.
fn check_user_agents(rule: &Rule, at: usize, warnings: &mut Warnings) {
    let headers = rule.when.and_negated().flat_map(|when| &when.header);
    let mut patterns =
        headers.filter(|(name, _)| name.as_str() == "user-agent").flat_map(|(_, it)| &it.0);
    if let Some(name) =
        patterns.find(|it| it.contains(char::is_alphabetic) && !it.contains(['*', '/']))
    {
        let message =
            format!("matches only a User-Agent that is exactly {name:?}: write \"*{name}*\"");
        let is_negated = rule.when.header.iter().all(|(_, it)| !it.0.contains(name));
        // Some programs send only their name, but no crawler does.
        let is_crawler = ["bot", "crawl", "spider", "gpt", "-ai", "external"]
            .iter()
            .any(|it| name.to_lowercase().contains(it));
        let is_open = is_enforced_guard(rule) && !is_negated && is_crawler;
        warnings.add_as(is_open, format!("rules[{at}].when.header"), message);
    }
}

fn is_enforced_guard(rule: &Rule) -> bool {
    rule.mode == Mode::Enforce && rule.is_guard()
}

fn check_target(rule: &Rule, at: usize, warnings: &mut Warnings) {
    let redirect = rule.redirect.as_ref().and_then(|it| it.to.as_ref());
    let Some(target) = redirect.filter(|target| target.is_path()) else { return };
    let Conditions { path, path_regex, host, scheme, .. } = rule.when.clone();
    let only_url = Conditions { path, path_regex, host, scheme, ..Conditions::default() };
    let follow = |from: &str| {
        let by_wildcard = rule.when.path.iter().find_map(|it| it.captures(from));
        let captures =
            by_wildcard.or_else(|| rule.when.path_regex.iter().find_map(|it| it.captures(from)))?;
        let to = target.expand(&[&[from], &captures[..]].concat(), None);
        Some(to.split(['?', '#']).next()?.to_owned())
    };
    // A request for the rule's own target is not redirected, so only a path that changes loops.
    let first = target.expand(&["x"; 10], None);
    let paths = std::iter::successors(Some(first), |from| follow(from).filter(|to| to != from));
    if rule.when == only_url && paths.take(REDIRECTS_FOLLOWED).count() == REDIRECTS_FOLLOWED {
        let message = format!(
            "matches this rule again, so viewers are redirected without end: add not = {{ path = \"{}*\" }} to when",
            target.as_str().split(['$', '?']).next().unwrap_or_default()
        );
        warnings.add(format!("rules[{at}].redirect.to"), message);
    }
}

/// The origins before and after a rewrite that leaves a behavior for the default one, as when it
/// strips the prefix of a second application.
fn changed_origin<'a>(site: &'a Distribution, rule: &Rule) -> Option<[&'a str; 2]> {
    let listed = |path: &str| {
        let covers = |it: &&CacheBehavior| {
            it.path_pattern.as_ref().is_some_and(|own| pattern::covers(own.as_str(), path))
        };
        site.cache_behaviors.iter().find(covers)
    };
    let target =
        rule.rewrite.as_ref().filter(|_| site.rules.iter().all(|it| it.origin.is_none()))?;
    let from =
        &rule.when.path.iter().find_map(|it| listed(&format!("{}x", it.start())))?.target_origin_id;
    let to = &site.default_cache_behavior.target_origin_id;
    (from != to && listed(&target.expand(&["x"; 10], None)).is_none()).then_some([from, to])
}

#[cfg(test)]
mod tests {
    #[test]
    fn rules_that_cannot_do_what_they_say_get_a_warning() {
        let redirect = |path, to| format!("when.path = '{path}'\nredirect.to = '{to}'");
        let block = |host| format!("when.host = '{host}'\nblock = true");
        let jwt = |more| format!("jwt.algorithm = 'HS256'\njwt.secret = '{:032}'\n{more}", 0);
        for (rule, expected) in [
            (redirect("/blog/*", "/blog/new/$1"), "rules[0].redirect.to: matches this rule again"),
            (redirect("/blog/*", "/news/*"), "rules[0].redirect.to: * is sent as text"),
            (block("www.a.example"), "rules[0].when.host: \"www.a.example\" never matches"),
            (redirect("/blog/*", "/news/$1"), ""),
            (redirect("/*", "/maintenance"), ""),
            (jwt(""), "rules[0].jwt: has no issuer"),
            (jwt("jwt.issuer = 'sso'"), ""),
            (block("*.example"), ""),
            (block("x.b.example"), ""),
        ] {
            let site = "name = 'a'\naliases = ['a.example', '*.b.example']\norigin = 'a'";
            let text = format!("{site}\n[[rules]]\n{rule}");
            let found = crate::inspect(&toml::from_str(&text).unwrap());
            let said: String = found.iter().map(ToString::to_string).collect();
            assert!(said.starts_with(expected) && said.is_empty() == expected.is_empty(), "{said}");
        }
    }

    #[test]
    fn second_password_for_the_same_requests_gets_a_warning() {
        let rule = |when: &str, users: &[&str]| {
            let hash = "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=";
            let users = users.iter().map(|user| format!("basic_auth.users.{user} = '{hash}'\n"));
            format!("[[rules]]\nwhen = {{ {when} }}\n{}", String::from_iter(users))
        };
        let staff = "path = '/staff/*'";
        for (first, users, expected) in [
            (staff, &["bob"][..], "nobody gets in"),
            ("", &["bob"], "nobody gets in"),
            ("path = '/staff/pay/*'", &["bob"], "nobody gets in"),
            (staff, &["ann", "bob"], "only the users of both"),
            ("", &["ann", "bob"], ""),
            (staff, &["ann"], "right for both"),
            ("path = '/shop/*'", &["bob"], ""),
            ("not.path = '/staff/*'", &["bob"], ""),
        ] {
            let rules = rule(first, users) + &rule(staff, &["ann"]);
            let text = format!("name = 'a'\norigin = 'a'\n{rules}");
            let found = crate::prepare(&mut toml::from_str(&text).unwrap()).unwrap();
            let said: String = found.iter().map(ToString::to_string).collect();
            assert!(said.contains(expected) && said.is_empty() == expected.is_empty(), "{said}");
        }
    }
}
