//! The settings by which a site keeps some viewers from its content, and the servers behind it.

use super::Distribution;
use crate::origin::{Origin, Server};
use crate::rule::{Conditions, Mode, Rule, ServiceUrl};

impl Rule {
    /// Whether it refuses the requests that it matches, or asks for something first.
    pub fn is_guard(&self) -> bool {
        let is_error = self.respond.as_ref().is_some_and(|it| it.status >= 400 && it.status != 410);
        self.block
            || self.challenge
            || self.auth().is_some()
            || is_error && !self.when.needs_response()
    }
}

impl Distribution {
    /// Whether it refuses some viewers what its origins would give them.
    pub fn restricts_viewers(&self) -> bool {
        self.has_restricted_behavior()
            || self.geo_restriction.is_some()
            || self.rules.iter().any(|rule| rule.mode == Mode::Enforce && rule.is_guard())
            || self.behaviors().any(|(_, behavior)| {
                behavior.fixed_response.as_ref().is_some_and(|it| it.response_code >= 400)
            })
    }

    /// Whether every viewer must prove something.
    pub fn admits_no_stranger(&self) -> bool {
        let is_for_all =
            |rule: &&Rule| rule.mode == Mode::Enforce && rule.when == Conditions::default();
        self.rules.iter().filter(is_for_all).any(|rule| rule.block || rule.auth().is_some())
            || self.behaviors().all(|(_, behavior)| !behavior.trusted_key_groups.is_empty())
    }

    /// The servers of its origins, of the targets of their redirects, and of its rules.
    pub fn contacted_servers(&self) -> Vec<Server> {
        let mut all = Vec::from_iter(self.origins.iter().flat_map(Origin::servers));
        for target in self.origins.iter().flat_map(|origin| &origin.follow_redirects) {
            let ports = target.port.map_or([80, 443], |port| [port; 2]);
            all.extend(ports.map(|port| Server::new(target.host.as_str(), port)));
        }
        for rule in self.rules.iter() {
            let auth = rule.forward_auth.iter().map(|it| it.url.clone());
            let keys = rule.jwt.iter().filter_map(|it| it.jwks_url.clone());
            let discovered = rule.jwt.iter().filter(|it| it.uses_discovery());
            let issuers = discovered.flat_map(|it| &it.issuer).flat_map(|it| it.as_slice());
            let urls = auth.chain(keys).chain(issuers.filter_map(|it| ServiceUrl::parse(it).ok()));
            urls.for_each(|url| all.extend(url.origin.servers()));
        }
        all
    }
}
