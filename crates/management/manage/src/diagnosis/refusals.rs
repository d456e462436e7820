//! Requests that Shoal itself refuses in numbers. Most have a status below 500, so they are not
//! among the errors.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use model::traffic::RefusalCause;

use super::{Figures, ONE_IN, REQUESTS_MIN, Trouble};

/// The `detail` of a response that a geo restriction refuses.
const GEO_BLOCKED: &str = "ClientGeoBlocked";

/// The `detail` of a purge that is not understood. One is enough to leave old pages online, and
/// most purge clients do not report it.
const BAD_PURGE: &str = "bad-purge";

/// Many requests that were refused for one cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The cause.
    pub cause: RefusalCause,
    /// Their number.
    pub count: u64,
    /// All requests for their distribution in that time; for all, if they have none.
    pub requests: u64,
}

/// The causes of many refusals that do not follow from `known` troubles, the most frequent first.
pub(super) fn many(nodes: &[Figures<'_>], known: &[Trouble]) -> Vec<Refused> {
    let (mut requests, mut causes) = (BTreeMap::<_, u64>::new(), BTreeMap::<_, u64>::new());
    for refusals in nodes.iter().filter_map(|node| node.refusals) {
        *requests.entry(None).or_default() += refusals.requests;
        for (distribution, count) in &refusals.distributions {
            *requests.entry(Some(distribution)).or_default() += count;
        }
        for (cause, count) in &refusals.causes {
            *causes.entry(cause).or_default() += count;
        }
    }
    let refused = causes.into_iter().map(|(cause, count)| {
        let requests = requests.get(&cause.distribution.as_ref()).copied().unwrap_or_default();
        Refused { cause: cause.clone(), count, requests: requests.max(count) }
    });
    let mut many: Vec<_> = refused
        .filter(|one| {
            let are_many = one.count >= REQUESTS_MIN && one.count * ONE_IN > one.requests;
            are_many || one.cause.detail == BAD_PURGE
        })
        .filter(|one| !known.iter().any(|trouble| explains(trouble, &one.cause)))
        .collect();
    many.sort_by_key(|one| Reverse(one.count));
    many
}

fn explains(trouble: &Trouble, cause: &RefusalCause) -> bool {
    let is_error = cause.status >= 500;
    if let Trouble::Origin(outage, _) = trouble {
        return is_error && cause.distribution.as_ref() == Some(&outage.distribution);
    }
    (matches!(trouble, Trouble::Overload { .. }) && is_error)
        || (matches!(trouble, Trouble::NoCountries { .. }) && cause.detail == GEO_BLOCKED)
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Refused { cause: RefusalCause { distribution, status, detail }, count, requests } =
            self;
        let site = distribution.as_ref().map_or_else(String::new, |name| format!(" for {name}"));
        write!(f, "Shoal refused {count} of the last {requests} requests{site}: {status} {detail}")
    }
}
