//! Says how requests for a URL are handled, without asking the origin.

use std::net::{IpAddr, Ipv4Addr};

use http::{HeaderMap, Method};
use model::address_set::BLOCKED;
use model::evidence::{self, Area, KeyPart};
use model::{Attributes, Distribution, Host, Path, Url, Viewer};
use policy::Scheme;
use policy::rules::Request;

use super::rules::{self, Known};
use crate::error::Error;
use crate::session::Session;
use crate::view::Handling;

/// Stands for a viewer who is in no list (RFC 5737).
const ANYBODY: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 0));

impl Session {
    /// The rules, the behavior and the cache key of a request, and the advice that covers it.
    pub async fn handling(
        &self,
        (method, url): (&Method, &str),
        headers: &HeaderMap,
        address: Option<IpAddr>,
    ) -> Result<Handling, Error> {
        let (url, state) = (Url::parse(url)?, self.state());
        let host = &url.authority.host;
        self.require_host(host)?;
        let distribution = state.distribution_for(host);
        let distribution =
            distribution.ok_or_else(|| Error::Invalid(format!("no distribution is for {host}")))?;
        let path = &policy::asked(distribution, Path::parse(&url.target)?);
        let scheme = if url.is_https == Some(false) { Scheme::Http } else { Scheme::Https };
        let (port, viewer) = (url.authority.port, Viewer::at(address.unwrap_or(ANYBODY)));
        let request = Request { distribution, method, scheme, host, port, path, headers, viewer };
        let (rules, rewritten) = rules::explain(&request, &Known(&state, &*self.process));
        let (area, handling) =
            judge(distribution, host.clone(), rewritten.as_ref().unwrap_or(path), headers);
        let (whole, now) = (self.log.state(), self.process.date().as_secs());
        let blocked_by = address.and_then(|_| whole.find_address(BLOCKED, viewer.address(), now));
        let handling = Handling {
            blocked_by: blocked_by.map(|prefix| prefix.to_string()),
            rules,
            rewritten_url: rewritten.map(|path| request.origin() + path.as_str()),
            ..handling
        };
        let (report, ..) = self.replay().await;
        let covering = report
            .advice
            .iter()
            .filter(|advice| advice.change.scope().is_some_and(|scope| scope.covers(&area)));
        let advice = covering.map(|one| format!("{}: {}", one.gain, one.change)).collect();
        Ok(Handling { advice, ..handling })
    }
}

fn judge(
    distribution: &Distribution,
    host: Host,
    path: &Path,
    fields: &HeaderMap,
) -> (Area, Handling) {
    let path = policy::asked(distribution, path.clone());
    let resource = policy::resource(distribution, &path);
    let behavior = distribution.behavior_at(policy::place(distribution, &resource));
    let pattern = behavior.path_pattern.clone();
    let kept = policy::kept_path(&behavior.cache_policy, &resource).unwrap_or(resource);
    let kept = Attributes { distribution: distribution.name.clone(), host, path: kept };
    let beyond = policy::parts(behavior, &kept, fields).into_iter().map(|(part, value)| {
        let value = String::from_utf8_lossy(value);
        match part {
            KeyPart::Query(name) => format!("query {name}={value}"),
            KeyPart::Cookie(name) => format!("cookie {name}={value}"),
            KeyPart::Header(name) | KeyPart::Vary(name) => format!("header {name}={value}"),
            KeyPart::Rest => format!("codings {value}"),
        }
    });
    let key = ["host", "path"].map(str::to_owned).into_iter().chain(beyond).collect();
    let handling = Handling {
        distribution: distribution.name.to_string(),
        behavior: pattern.as_ref().map_or("*", |pattern| pattern.as_str()).to_owned(),
        key,
        ..Handling::default()
    };
    let directory = evidence::directory(&path).to_owned();
    (Area { distribution: distribution.name.clone(), pattern, directory }, handling)
}
