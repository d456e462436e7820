//! Says which rules a request meets, and what they do with it.

use model::Tag;
use model::explanation::MatchedRule;
use model::rule::{Action, Auth, Client, HeaderChanges, Mode, RateLimit};
use policy::rules::{Destination, Match, Request};
use ports::account::Record;

/// Adds the `matches` of `request` to `record`, before they are carried out.
pub(super) fn record(request: &Request<'_>, matches: &[Match], record: &mut Record) {
    for Match { index, destination, needs_response } in matches {
        let rule = &request.distribution.rules[*index];
        let Some(action) = rule.action() else { continue };
        let is_enforced = rule.mode == Mode::Enforce;
        let mut effect = match destination {
            Some(Destination::Error(status)) => format!("answers with {}", status.as_u16()),
            Some(Destination::Redirect(status, to)) => {
                format!("redirects with {} to {to}", status.as_u16())
            }
            Some(Destination::Rewrite(None)) => "refuses with 400, since the path is unsafe".into(),
            Some(Destination::Rewrite(Some(path))) => {
                if is_enforced {
                    record.rewritten_to.get_or_insert_with(|| path.clone());
                }
                format!("serves {path}")
            }
            None => describe(action, request),
        };
        if let Some(origin) = rule.origin.as_ref().filter(|_| rule.rewrite.is_some()) {
            effect += &format!(" from the origin {origin}");
        }
        if *needs_response && rule.purge_tags.is_empty() {
            effect += ", if the response meets its conditions";
        }
        if is_enforced && rule.auth().is_some() && record.guards.is_empty() {
            record.guards.push("credentials");
        }
        let name = rule.label(*index).into_owned();
        let mode = if is_enforced { "" } else { " (only counted)" };
        record.add(format!("{name}: {effect}{mode}"));
        record.rules.push(MatchedRule { name, action: action.key().into(), effect, is_enforced });
    }
}

fn describe(action: Action<'_>, request: &Request<'_>) -> String {
    match action {
        Action::Allow => "exempts from later blocks, rate limits and challenges".into(),
        Action::Block => "refuses with 403".into(),
        Action::RequestHeaders(changes) => format!("changes the request's {}", names(changes)),
        Action::ResponseHeaders(changes) => format!("changes the response's {}", names(changes)),
        Action::BypassCache => "bypasses the cache".into(),
        Action::RateLimit(limit) => rate_limit(limit, request),
        Action::Authenticate(Auth::Basic(_)) => "requires a password".into(),
        Action::Authenticate(Auth::Jwt(_)) => "requires a JWT".into(),
        Action::Authenticate(Auth::Forward(server)) => format!("asks {}", server.url),
        Action::Authenticate(Auth::Certificate(_)) => "requires a client certificate".into(),
        Action::Origin(id) => format!("chooses the origin {id}"),
        Action::Respond(respond) => match &respond.page {
            Some(page) => format!("answers with {} and {page}", respond.status),
            None => format!("answers with {}", respond.status),
        },
        Action::BandwidthLimit(limit) => {
            format!("limits the body to {} bytes per second", limit.bytes_per_second)
        }
        Action::Challenge => "requires a pass, or else challenges".into(),
        Action::PurgeTags(tags) => {
            let tags: Vec<_> = tags.iter().map(Tag::as_str).collect();
            format!("bypasses the cache, and may purge the tags {}", tags.join(", "))
        }
        Action::Redirect(_) | Action::RedirectList(_) | Action::Rewrite(_) => String::new(),
    }
}

fn rate_limit(limit: &RateLimit, request: &Request<'_>) -> String {
    let RateLimit { requests, per, by, only_misses, statuses } = limit;
    let what = if *only_misses { "misses" } else { "requests" };
    let statuses: Vec<_> = statuses.iter().map(u16::to_string).collect();
    let with = if statuses.is_empty() {
        String::new()
    } else {
        format!(" with {}", statuses.join(" or "))
    };
    let client = match (by, request.client(by)) {
        (Client::Header(name), client) if client.starts_with('=') => format!("this {name}"),
        (Client::Cookie(name), client) if client.starts_with('=') => format!("this cookie {name}"),
        (_, address) => address,
    };
    format!("allows {requests} {what}{with} per {per} for {client}")
}

fn names(changes: &HeaderChanges) -> String {
    let names = changes.set.keys().chain(&changes.remove).map(|name| name.as_str());
    names.collect::<Vec<_>>().join(", ")
}
