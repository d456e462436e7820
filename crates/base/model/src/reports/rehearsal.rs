//! What a rehearsal finds: how a change would treat live requests differently.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::evidence::{Sample, ShelfLife};
use crate::limits::rollouts::{EXAMPLES_MAX, FINDINGS_MAX};
use crate::name::{DistributionName, Invalid};

/// Names a rehearsal. It is random, and whoever knows it may read the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RehearsalId(pub u128);

impl RehearsalId {
    /// These bits are the same for all rehearsals of the tokens that share a quota.
    pub const QUOTA_BITS: u128 = !(u128::MAX >> 32);

    /// Whether both count against the same quota.
    pub fn has_quota_of(self, other: RehearsalId) -> bool {
        (self.0 ^ other.0) & RehearsalId::QUOTA_BITS == 0
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])+ $kind:ident $name:literal,)+) => {
        /// A kind of difference.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        pub enum FindingKind {
            $($(#[$doc])+ #[serde(rename = $name)] $kind,)+
        }

        impl FindingKind {
            /// Its name in flags and JSON.
            pub const fn as_str(self) -> &'static str {
                match self { $(FindingKind::$kind => $name,)+ }
            }
        }

        impl FromStr for FindingKind {
            type Err = Invalid;

            fn from_str(given: &str) -> Result<FindingKind, Invalid> {
                match given {
                    $($name => Ok(FindingKind::$kind),)+
                    _ => Err(Invalid::new("kind", given, concat!("one of", $(" ", $name),+))),
                }
            }
        }
    };
}

kinds! {
    /// Pages with different content would share a cache key.
    SharedKey "shared-key",
    /// Requests would no longer need a signature, or credentials.
    Unprotected "unprotected",
    /// Responses that are private or set cookies would be cached.
    PrivateStored "private-stored",
    /// Requests that are refused would not be.
    NewlyOpen "newly-open",
    /// Requests would be refused.
    NewlyRefused "newly-refused",
    /// A function would fail.
    NewlyFailing "newly-failing",
    /// A redirect would begin, end or change.
    Redirected "redirected",
    /// A fixed response or that of a function would begin, end or change.
    OtherResponse "other-response",
    /// Requests would go to another origin.
    OtherOrigin "other-origin",
    /// The origin would be asked for another path.
    OtherPath "other-path",
    /// Responses would be cached that are not.
    NewlyStored "newly-stored",
    /// Responses would no longer be cached.
    NoLongerStored "no-longer-stored",
    /// The hit ratio would fall by more than 5 points.
    HitRatio "hit-ratio",
    /// The cache key would have other parts.
    OtherKey "other-key",
    /// Responses would be fresh for another time.
    OtherLifetime "other-lifetime",
    /// Another cache behavior would apply.
    OtherBehavior "other-behavior",
    /// The origin would no longer get some cookies, headers or query parameters.
    NotForwarded "not-forwarded",
}

/// How much a difference matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Viewers could get what is not meant for them.
    Danger,
    /// Viewers or origins would notice.
    Warning,
    /// Only caches would.
    Note,
}

/// One way in which requests would be treated differently.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    /// How much it matters.
    pub severity: Severity,
    /// What differs.
    pub kind: FindingKind,
    /// The same in words, without values from requests.
    pub detail: String,
}

/// The requests of one directory with the same difference.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Group {
    /// What they have in common.
    pub difference: Difference,
    /// Their site.
    pub distribution: DistributionName,
    /// A path pattern, such as `/api/*`.
    pub paths: String,
}

/// How often a group occurs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrences {
    /// Estimated from the sample.
    pub requests: u64,
    /// URLs without their queries.
    pub examples: BTreeSet<String>,
}

/// What one edge, or all, have found so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    /// Requests that were judged under both versions.
    pub judged: u64,
    /// Requests for which the sample stands.
    pub represented: u64,
    /// Requests that were left out, or judged only up to a server for authentication.
    pub skipped: u64,
    /// All requests for the affected sites.
    pub requests: u64,
    /// Those that were answered from the edge's cache.
    pub hits: u64,
    /// The most severe first.
    pub groups: BTreeMap<Group, Occurrences>,
}

/// A request for the forecast of the hit ratio.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RehearsedSample {
    /// The request under the current version. Its only value is a hash of its cache key.
    pub current: Sample,
    /// The hash of its cache key under the candidate.
    pub key: u32,
    /// For how long the candidate would cache the response.
    pub shelf_life: ShelfLife,
}

impl Findings {
    /// Counts `occurrences` of `group`.
    pub fn note(&mut self, mut group: Group, occurrences: Occurrences) {
        if self.groups.len() >= FINDINGS_MAX && !self.groups.contains_key(&group) {
            group.paths = "*".into();
            group.difference.detail =
                format!("more of the kind {}", group.difference.kind.as_str());
        }
        let known = self.groups.entry(group).or_default();
        known.requests = known.requests.saturating_add(occurrences.requests);
        for example in occurrences.examples {
            if known.examples.len() < EXAMPLES_MAX {
                known.examples.insert(example);
            }
        }
    }

    /// Adds those of another edge.
    pub fn add(&mut self, other: Findings) {
        for (own, more) in [
            (&mut self.judged, other.judged),
            (&mut self.represented, other.represented),
            (&mut self.skipped, other.skipped),
            (&mut self.requests, other.requests),
            (&mut self.hits, other.hits),
        ] {
            *own = own.saturating_add(more);
        }
        other.groups.into_iter().for_each(|(group, occurrences)| self.note(group, occurrences));
    }
}

impl fmt::Display for RehearsalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl FromStr for RehearsalId {
    type Err = Invalid;

    fn from_str(given: &str) -> Result<RehearsalId, Invalid> {
        let id = u128::from_str_radix(given, 16).map(RehearsalId);
        id.map_err(|_| Invalid::new("rehearsal", given, "32 hexadecimal digits"))
    }
}
