//! Changes of settings that can be advised, and what a distribution is after one.

use std::time::Duration;

use model::evidence::{KeyPart, Obstacle};
use model::origin::ShieldChoice;
use model::policy::{KeyHeaders, Names, SetCookie};
use model::{CacheBehavior, CustomErrorResponse, Distribution};
use serde::{Deserialize, Serialize};

use crate::scope::Scope;

/// A change of settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// These parts leave the cache key.
    Ignore {
        /// Where.
        scope: Scope,
        /// Query strings, cookies and header fields.
        parts: Vec<KeyPart>,
        /// Whether all cookies leave it.
        cookies: bool,
    },
    /// Responses are fresh for at least this long.
    Lifetime {
        /// Where.
        scope: Scope,
        /// The time.
        time: Duration,
        /// Whether it is the minimum for all responses, and not the default for those without a TTL.
        is_stated: bool,
    },
    /// Responses are kept that are the same for all viewers.
    Share {
        /// Where.
        scope: Scope,
        /// What has prevented that.
        obstacle: Obstacle,
        /// For how long they are fresh, if the origin does not say.
        time: Option<Duration>,
    },
    /// The caches get so many times the memory, or room on disks.
    Room {
        /// How many times.
        times: u32,
        /// Whether it is for disks.
        is_disk: bool,
    },
    /// Old responses are served while the origin fails.
    StaleIfError {
        /// Where.
        scope: Scope,
        /// For how long.
        time: Duration,
    },
    /// An error is remembered, instead of asking the origin for each request.
    RememberError {
        /// Where.
        scope: Scope,
        /// The status.
        status: u16,
        /// For how long.
        time: Duration,
    },
    /// One shield asks the origin for all regions.
    Shield {
        /// Where.
        scope: Scope,
    },
}

impl Change {
    /// Where it applies; none if it is for whole nodes.
    pub fn scope(&self) -> Option<&Scope> {
        match self {
            Change::Ignore { scope, .. }
            | Change::Lifetime { scope, .. }
            | Change::Share { scope, .. }
            | Change::StaleIfError { scope, .. }
            | Change::RememberError { scope, .. }
            | Change::Shield { scope } => Some(scope),
            Change::Room { .. } => None,
        }
    }

    /// The distribution with this change; none if it is another one, or has changed meanwhile. Its
    /// named policies must be resolved.
    pub fn apply(&self, distribution: &Distribution) -> Option<Distribution> {
        let scope = self.scope().filter(|scope| scope.distribution == distribution.name)?;
        let mut changed = distribution.clone();
        if let Change::RememberError { status, time, .. } = self {
            remember(&mut changed.custom_error_responses, *status, seconds(*time));
            return Some(changed);
        }
        if let Change::Shield { .. } = self {
            let id = distribution.origin_of(scope.behavior(&mut changed)?)?.id.clone();
            let origin = changed.origins.iter_mut().find(|origin| origin.id == id)?;
            if origin.shield == Some(ShieldChoice::Off) {
                origin.shield = Some(ShieldChoice::Auto);
            }
            return Some(changed);
        }
        let behavior = scope.behavior(&mut changed)?;
        let before = behavior.clone();
        self.apply_to(behavior);
        // Others may use a named policy, so this behavior gets a copy of its own.
        if behavior.cache_policy != before.cache_policy {
            behavior.cache_policy.name = None;
        }
        if behavior.origin_request_policy != before.origin_request_policy {
            behavior.origin_request_policy.name = None;
        }
        Some(changed)
    }

    fn apply_to(&self, behavior: &mut CacheBehavior) {
        let policy = &mut behavior.cache_policy;
        match self {
            Change::Ignore { parts, cookies, .. } => {
                for part in parts {
                    match part {
                        KeyPart::Query(name) => leave_out(&mut policy.query_strings, name),
                        KeyPart::Cookie(name) => leave_out(&mut policy.cookies, name),
                        KeyPart::Header(name) => leave_out_field(&mut policy.headers, name),
                        KeyPart::Vary(_) | KeyPart::Rest => {}
                    }
                }
                if *cookies {
                    policy.cookies = Names::None;
                }
            }
            Change::Lifetime { time, is_stated, .. } => match is_stated {
                true => lengthen(&mut policy.min_ttl_seconds, *time),
                false => lengthen(&mut policy.default_ttl_seconds, *time),
            },
            Change::Share { obstacle, time, .. } => {
                match obstacle {
                    Obstacle::Private => policy.dangerously_cache_private = true,
                    Obstacle::Cookie => behavior.origin_request_policy.cookies = Names::None,
                    Obstacle::SetCookie => policy.set_cookie = SetCookie::Strip,
                    Obstacle::Other => {}
                }
                if let Some(time) = time {
                    lengthen(&mut policy.min_ttl_seconds, *time);
                }
            }
            Change::StaleIfError { time, .. } => policy.stale_if_error_seconds = seconds(*time),
            Change::RememberError { .. } | Change::Room { .. } | Change::Shield { .. } => {}
        }
    }
}

fn remember(responses: &mut Vec<CustomErrorResponse>, status: u16, seconds: u32) {
    match responses.iter_mut().find(|one| one.error_code == status) {
        Some(response) => response.error_caching_min_ttl_seconds = seconds,
        None => responses.push(CustomErrorResponse {
            error_code: status,
            response_page_path: None,
            response_code: None,
            error_caching_min_ttl_seconds: seconds,
        }),
    }
}

/// The replay takes `time` as a minimum, so no setting gets shorter.
fn lengthen(setting: &mut u32, time: Duration) {
    *setting = seconds(time).max(*setting);
}

fn seconds(time: Duration) -> u32 {
    u32::try_from(time.as_secs()).unwrap_or(u32::MAX)
}

fn leave_out(names: &mut Names, name: &str) {
    match names {
        Names::None => {}
        Names::All => *names = Names::AllExcept(vec![name.to_owned()]),
        Names::AllExcept(others) => others.push(name.to_owned()),
        Names::Whitelist(listed) => {
            listed.retain(|one| one != name);
            if listed.is_empty() {
                *names = Names::None;
            }
        }
    }
}

fn leave_out_field(headers: &mut KeyHeaders, name: &str) {
    if let KeyHeaders::Whitelist(listed) = headers {
        listed.retain(|one| one.as_str() != name);
        if listed.is_empty() {
            *headers = KeyHeaders::None;
        }
    }
}
