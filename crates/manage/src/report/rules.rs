//! Says which rules a request meets, and what they do with it.

use std::net::IpAddr;

use control::State;
use model::rule::{Action, Auth, Client, HeaderChanges, Mode, RateLimit};
use model::{Country, DefinitionName, Path, RedirectList};
use policy::rules::{Destination, Lookups, Match, Request};

use crate::ports::Process;
use crate::view::MatchedRule;

/// What this node knows.
pub(super) struct Known<'a>(pub(super) &'a State, pub(super) &'a dyn Process);

/// The rules that `request` meets, and the path that one of them rewrites it to.
pub(super) fn explain(
    request: &Request<'_>,
    known: &Known<'_>,
) -> (Vec<MatchedRule>, Option<Path>) {
    let (mut all, mut rewritten) = (Vec::new(), None);
    for Match { index, destination } in request.matches(known) {
        let rule = &request.distribution.rules[index];
        let (Some(action), is_enforced) = (rule.action(), rule.mode == Mode::Enforce) else {
            continue;
        };
        let effect = match destination {
            Some(Destination::Redirect(status, to)) => {
                format!("redirects with {} to {to}", status.as_u16())
            }
            Some(Destination::Rewrite(None)) => "refuses with 400, since the path is unsafe".into(),
            Some(Destination::Rewrite(Some(path))) => {
                rewritten = rewritten.or(is_enforced.then(|| path.clone()));
                format!("serves {path}")
            }
            None => describe(action, request),
        };
        let (name, action) = (rule.label(index).into_owned(), action.key().to_owned());
        all.push(MatchedRule { name, action, effect, is_enforced });
    }
    (all, rewritten)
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
        Action::Challenge => "requires a pass, or else challenges".into(),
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

impl Lookups for Known<'_> {
    fn has_address(&self, name: &DefinitionName, address: IpAddr) -> bool {
        self.0.find_address(name.as_str(), address, self.1.date().as_secs()).is_some()
    }

    fn country(&self, address: IpAddr) -> Option<Country> {
        self.1.country(address)
    }

    fn redirect_list(&self, name: &DefinitionName) -> Option<&RedirectList> {
        self.0.redirect_list(name.as_str())
    }
}
