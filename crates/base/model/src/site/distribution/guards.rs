//! The settings by which a site keeps some viewers from its content, and the servers behind it.

use std::collections::BTreeSet;

use super::Distribution;
use crate::behavior::ViewerProtocolPolicy;
use crate::origin::{Origin, Server};
use crate::rule::{Conditions, Mode, Rule, ServiceUrl};

impl Rule {
    /// Whether it refuses the requests that it matches, or asks for something first.
    pub fn is_guard(&self) -> bool {
        let is_error = self.respond.as_ref().is_some_and(|it| it.status >= 400);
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

    /// Its guards and its HTTPS, each as a phrase that says what it covers. None has a secret.
    pub fn guards(&self) -> BTreeSet<String> {
        let mut guards = BTreeSet::new();
        for rule in self.rules.iter().filter(|rule| rule.mode == Mode::Enforce) {
            let is_guard = rule.is_guard() || rule.rate_limit.is_some();
            let Some(action) = rule.action().filter(|_| is_guard) else { continue };
            let requests = match rule.when == Conditions::default() {
                true => "all requests".to_owned(),
                false => serde_json::to_string(&rule.when).unwrap_or_default(),
            };
            guards.insert(format!("{} for {requests}", action.key()));
        }
        for (_, it) in self.behaviors() {
            let paths = it.path_pattern.as_ref().map_or("*", |pattern| pattern.as_str());
            let refuses = it.fixed_response.as_ref().is_some_and(|it| it.response_code >= 400);
            let keys = [
                ("trusted_key_groups", !it.trusted_key_groups.is_empty()),
                ("required HTTPS", it.viewer_protocol_policy != ViewerProtocolPolicy::AllowAll),
                ("fixed_response", refuses),
                ("functions.viewer_request", it.request_function().is_some()),
                ("field_level_encryption", it.field_level_encryption.is_some()),
            ];
            let set = keys.into_iter().filter(|(_, is_set)| *is_set);
            guards.extend(set.map(|(key, _)| format!("{key} for {paths}")));
        }
        let countries = self.geo_restriction.iter().filter_map(|it| serde_json::to_string(it).ok());
        guards.extend(countries.map(|it| format!("geo_restriction {it}")));
        guards.extend((!self.enabled).then(|| "enabled = false".to_owned()));
        guards.extend(self.orders_certificates().then(|| "ordered certificates".to_owned()));
        guards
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
