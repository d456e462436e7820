//! The effects of a change that a rehearsal cannot show, since it ends before the cache, asks no
//! origin, and sends no response.

use std::collections::BTreeSet;

use control::{Change, State};
use model::classification::BlindSpot;
use model::resource::{Key, Kind};

/// One sentence for each.
pub(super) fn of(before: &State, after: &State, changes: &[Change]) -> Vec<String> {
    let keys: BTreeSet<Key> = changes.iter().map(Change::key).collect();
    let has_functions = keys.iter().any(|key| key.kind() == Kind::Function);
    let names = after.users_of(&keys).filter_map(|site| Some(&site.as_distribution()?.name));
    let mut found = BTreeSet::new();
    for (old, new) in names.filter_map(|it| before.distribution(it).zip(after.distribution(it))) {
        found.extend(old.blind_spots(new).into_iter().map(sentence));
        if has_functions && new.behaviors().any(|(_, it)| it.response_function().is_some()) {
            found.insert(sentence(BlindSpot::ResponseFunctions));
        }
    }
    found.into_iter().map(str::to_owned).collect()
}

fn sentence(spot: BlindSpot) -> &'static str {
    match spot {
        BlindSpot::Origins => {
            "what origins answer under the new settings, and whether they answer at all"
        }
        BlindSpot::Responses => "response headers, compression, ESI and error pages",
        BlindSpot::ResponseFunctions => "viewer-response functions",
        BlindSpot::ExternalAuth => {
            "requests that need forward_auth or a jwks_url, beyond that rule"
        }
        BlindSpot::RateLimits => {
            "rate limits over several edges, or by status: each edge counts alone"
        }
        BlindSpot::Connections => "TLS, HTTP versions and the routing of viewers",
        BlindSpot::Operations => {
            "purging, cache shares, the origin's budget, logs and field-level encryption"
        }
    }
}
