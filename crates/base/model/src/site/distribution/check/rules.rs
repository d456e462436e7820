//! Checks of rules, and of the settings for challenges.

use std::collections::BTreeSet;

use super::{OURS, count, misfit, unknown_origin, within};
use crate::distribution::Distribution;
use crate::field::FieldName;
use crate::limits::FIXED_BODY_BYTES_MAX;
use crate::limits::rules::{
    BANDWIDTH_LIMIT_MIN, ORIGIN_BUDGET_MAX, RATE_LIMIT_REQUESTS_MAX, REGEXES_MAX, RULE_VALUES_MAX,
    RULES_MAX, USERS_MAX,
};
use crate::misfit::Misfit;
use crate::rule::{
    Action, Auth, BasicAuth, Conditions, HeaderChanges, REDIRECT_STATUSES, RateLimit, Redirect,
    Respond, Rule, Target, Variable,
};

/// Request headers that describe the connection, or that the cache itself sets or obeys.
const NOT_FOR_ORIGINS: [&str; 13] = [
    "accept-encoding",
    "cdn-loop",
    "expect",
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "range",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
];
const ACTIONS: &str = "allow, block, redirect, redirect_list, rewrite, origin, respond, \
    bandwidth_limit, request_headers, response_headers, bypass_cache, rate_limit, basic_auth, jwt, \
    forward_auth, client_certificate, challenge or purge_tags";

pub(super) fn all(site: &Distribution) -> Result<(), Misfit> {
    count("rules", site.rules.len(), RULES_MAX)?;
    let mut labels = BTreeSet::new();
    for (index, one) in site.rules.iter().enumerate() {
        let at = format!("rules[{index}]");
        if !labels.insert(one.label(index)) {
            return misfit(format!("{at}.name"), format!("\"{}\" is used twice", one.label(index)));
        }
        conditions(&format!("{at}.when"), site, &one.when)?;
        action(&at, one)?;
        if let Some(id) = one.origin.as_ref().filter(|id| !site.origin_ids().any(|it| it == *id)) {
            return unknown_origin(format!("{at}.origin"), site, id);
        }
        if one.client_certificate.is_some() && site.client_roots.is_none() {
            let problem = "no CA is known: add client_ca_file to the site";
            return misfit(format!("{at}.client_certificate"), problem);
        }
    }
    if site.client_roots.is_some() && site.http_version.is_some_and(|it| it.has_http3()) {
        let problem = "HTTP/3 cannot ask for the client certificates of one site: write \"http2\"";
        return misfit("http_version", problem);
    }
    let regexes: usize = site.conditions().map(|it| it.path_regex.len()).sum();
    if regexes > REGEXES_MAX {
        return misfit("rules", format!("{regexes} regular expressions, expected at most 100"));
    }
    count("crawlers", site.crawlers.len(), RULE_VALUES_MAX)?;
    let is_text = |text: &str| (1..=200).contains(&text.len()) && !text.contains('*');
    if let Some(at) = site.crawlers.iter().position(|it| !is_text(&it.user_agent)) {
        let problem = "expected a text without wildcards, such as Googlebot";
        return misfit(format!("crawlers[{at}].user_agent"), problem);
    }
    if let Some(budget) = &site.origin_budget {
        let key = "origin_budget.requests_per_second";
        within(key, budget.requests_per_second, 1, ORIGIN_BUDGET_MAX)?;
    }
    let Some(challenge) = &site.challenge else { return Ok(()) };
    within("challenge.difficulty_bits", challenge.difficulty_bits, 1, 24)?;
    within("challenge.pass_seconds", challenge.pass_seconds, 60, 30 * 86_400)
}

fn conditions(at: &str, site: &Distribution, when: &Conditions) -> Result<(), Misfit> {
    let headers = when.header.len() + when.response_header.len();
    count(at, when.query.len() + headers + when.cookie.len(), RULE_VALUES_MAX)?;
    if let Some(country) = when.country.iter().find(|country| !country.is_assigned()) {
        let problem = format!("\"{country}\" is no country's code (ISO 3166-1)");
        return misfit(format!("{at}.country"), problem);
    }
    if let Some(name) = when.query.keys().chain(when.cookie.keys()).find(|it| it.contains('*')) {
        return misfit(at, format!("\"{name}\": only values can have a *, not names"));
    }
    let is_removed = |name: &&FieldName| {
        ["host", "connection", "upgrade", "te", "transfer-encoding"].contains(&name.as_str())
    };
    if let Some(name) = when.header.keys().find(is_removed) {
        return misfit(format!("{at}.header"), format!("rules do not see the header \"{name}\""));
    }
    if when.verified_crawler.is_some() && site.crawlers.is_empty() {
        let problem = "no crawler is known: add [[distribution.crawlers]]";
        return misfit(format!("{at}.verified_crawler"), problem);
    }
    let at = format!("{at}.not");
    match when.not.as_deref() {
        Some(not) if not.not.is_some() => misfit(at, "cannot have another `not`"),
        Some(not) if *not == Conditions::default() => misfit(at, "expected a condition in it"),
        Some(not) => conditions(&at, site, not),
        None => Ok(()),
    }
}

fn action(at: &str, rule: &Rule) -> Result<(), Misfit> {
    let action = match rule.actions().collect::<Vec<_>>()[..] {
        [] => return misfit(at, format!("has no action, expected one of {ACTIONS}")),
        [action] => action,
        [one, other, ..] => {
            let problem = format!("is a second action beside {}: write two rules", one.key());
            return misfit(format!("{at}.{}", other.key()), problem);
        }
    };
    let can_wait = matches!(
        action,
        Action::ResponseHeaders(_)
            | Action::Redirect(_)
            | Action::RedirectList(_)
            | Action::Respond(_)
            | Action::BandwidthLimit(_)
            | Action::PurgeTags(_)
    );
    if rule.when.needs_response() && !can_wait {
        let problem = format!(
            "{} comes before the response: `status` and `response_header` work with \
             response_headers, redirect, redirect_list, respond, bandwidth_limit and purge_tags",
            action.key()
        );
        return misfit(format!("{at}.when"), problem);
    }
    let at = &format!("{at}.{}", action.key());
    match action {
        Action::PurgeTags(_) if !rule.when.needs_response() => {
            let problem = "needs `status` or `response_header` in `when`, or anybody's request \
                would purge: name what the origin answers once it has saved something";
            misfit(at, problem)
        }
        Action::Redirect(given) => redirect(at, given, &rule.when),
        Action::Rewrite(to) if !to.is_path() || to.as_str().contains('#') => {
            misfit(at, "expected a path such as /new/$1: only a redirect leads to another host")
        }
        Action::Rewrite(to) if Variable::all_in(to.as_str()).next().is_some() => {
            misfit(at, "only $0 to $9 are replaced in a rewrite: write %24 for a $ itself")
        }
        Action::Rewrite(to) => captures(at, to, &rule.when),
        Action::Respond(given) => respond(at, given),
        Action::BandwidthLimit(limit) => {
            let key = format!("{at}.bytes_per_second");
            within(&key, limit.bytes_per_second, BANDWIDTH_LIMIT_MIN, u32::MAX)
        }
        Action::RequestHeaders(changes) => {
            headers(at, changes)?;
            for_origin(at, changes.set.keys().chain(&changes.remove))
        }
        Action::ResponseHeaders(changes) => headers(at, changes),
        Action::RateLimit(limit) => rate_limit(at, limit),
        Action::Authenticate(auth) => authentication(at, auth),
        Action::Allow
        | Action::Block
        | Action::RedirectList(_)
        | Action::Origin(_)
        | Action::BypassCache
        | Action::Challenge
        | Action::PurgeTags(_) => Ok(()),
    }
}

fn redirect(at: &str, given: &Redirect, when: &Conditions) -> Result<(), Misfit> {
    if !REDIRECT_STATUSES.contains(&given.status) {
        let problem = format!(
            "{} given, expected 301, 302, 303, 307 or 308; for others, use `respond`",
            given.status
        );
        return misfit(format!("{at}.status"), problem);
    }
    match (&given.host, &given.to) {
        (Some(to), None) if to.host.as_str().contains('*') => {
            misfit(format!("{at}.host"), "expected a host without a *")
        }
        (Some(_), None) => Ok(()),
        (None, Some(to)) => captures(&format!("{at}.to"), to, when),
        _ => misfit(at, "expected either `host`, or `to` with a URL or a path"),
    }
}

fn captures(at: &str, target: &Target, when: &Conditions) -> Result<(), Misfit> {
    let captures = when.captures();
    target.references().try_for_each(|reference| match reference.as_bytes() {
        [_, digit @ b'0'..=b'9', ..] if usize::from(digit - b'0') > captures => {
            let given = &reference[..2];
            misfit(at, format!("{given} given, but the path of `when` has {captures} captures"))
        }
        [_, b'a'..=b'z' | b'A'..=b'Z' | b'{', ..] if Variable::leading(reference).is_none() => {
            let names = Variable::ALL.map(Variable::as_str).join(", ");
            let problem = format!(
                "only $0 to $9 are replaced, and in a redirect {names}: $0 is the path, and %24 a \
                 $ itself"
            );
            misfit(at, problem)
        }
        _ => Ok(()),
    })
}

fn respond(at: &str, Respond { status, body, content_type, page }: &Respond) -> Result<(), Misfit> {
    within(&format!("{at}.status"), (*status).into(), 200, 599)?;
    if REDIRECT_STATUSES.contains(status) {
        misfit(format!("{at}.status"), "a redirect needs a location: use the action `redirect`")
    } else if body.len() > FIXED_BODY_BYTES_MAX {
        misfit(format!("{at}.body"), format!("{} bytes, expected at most 8 KiB", body.len()))
    } else if matches!(status, 204 | 205 | 304) && (!body.is_empty() || page.is_some()) {
        misfit(at, format!("a {status} has no body"))
    } else if content_type.is_some() && body.is_empty() {
        misfit(format!("{at}.content_type"), "has no effect without `body`")
    } else {
        Ok(())
    }
}

fn headers(at: &str, changes: &HeaderChanges) -> Result<(), Misfit> {
    let names: Vec<_> = changes.set.keys().chain(&changes.remove).collect();
    count(at, names.len(), RULE_VALUES_MAX)?;
    match names.iter().find(|name| OURS.contains(&name.as_str())) {
        Some(name) => misfit(at, format!("\"{name}\" cannot be set or removed")),
        None if names.is_empty() => misfit(at, "does nothing: expected `set` or `remove`"),
        None => Ok(()),
    }
}

pub(super) fn for_origin<'a>(
    at: &str,
    names: impl IntoIterator<Item = &'a FieldName>,
) -> Result<(), Misfit> {
    let is_ours = |name: &str| {
        OURS.contains(&name) || NOT_FOR_ORIGINS.contains(&name) || name.starts_with("shoal-")
    };
    match names.into_iter().find(|name| is_ours(name.as_str())) {
        Some(name) => misfit(at, format!("\"{name}\" cannot be set or removed")),
        None => Ok(()),
    }
}

fn rate_limit(at: &str, limit: &RateLimit) -> Result<(), Misfit> {
    within(&format!("{at}.requests"), limit.requests, 1, RATE_LIMIT_REQUESTS_MAX)?;
    let key = format!("{at}.statuses");
    count(&key, limit.statuses.len(), RULE_VALUES_MAX)?;
    limit.statuses.iter().try_for_each(|status| within(&key, (*status).into(), 200, 599))
}

fn authentication(at: &str, auth: Auth<'_>) -> Result<(), Misfit> {
    let names = auth.identity_headers();
    count(at, names.len(), RULE_VALUES_MAX)?;
    if names.iter().any(|name| name.as_str() == "cookie") {
        return misfit(at, "\"cookie\" cannot be an identity header");
    }
    for_origin(at, names)?;
    match auth {
        Auth::Basic(given) => basic(at, given),
        Auth::Jwt(given) => super::jwt::check(at, given),
        Auth::Forward(given)
            if given.sign_in_url.as_ref().is_some_and(Target::has_variable_host) =>
        {
            misfit(format!("{at}.sign_in_url"), "expected no variable: a path keeps the host")
        }
        Auth::Forward(_) | Auth::Certificate(_) => Ok(()),
    }
}

fn basic(at: &str, given: &BasicAuth) -> Result<(), Misfit> {
    if given.realm.as_ref().is_some_and(|realm| realm.as_str().contains(['"', '\\'])) {
        return misfit(format!("{at}.realm"), "expected no quotes or backslashes");
    }
    let is_bad =
        |name: &&String| name.is_empty() || name.contains(|it: char| it.is_control() || it == ':');
    match given.users.keys().find(is_bad) {
        Some(name) => misfit(at, format!("{name:?} cannot be the name of a user")),
        None if given.users.is_empty() => misfit(at, "has no user: add one with `htpasswd -B`"),
        None => count(&format!("{at}.users"), given.users.len(), USERS_MAX),
    }
}
