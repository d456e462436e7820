//! What versioned files change in a response to a viewer: offers, deltas, and their counts.

use std::sync::Arc;

use http::header::VARY;
use http::{HeaderMap, HeaderValue};
use policy::dictionary::USE_AS_DICTIONARY;
use ports::body::Cut;
use ports::{Account, Body, Entry};

use crate::cache_request::CacheRequest;
use crate::delivery::recall::Recall;
use crate::dictionary::{self, Plan};
use crate::lend;
use crate::representation::Representation;
use crate::respond::guard;
use crate::world::World;

/// Decides about dictionaries, and notes in `account` what is special about the response.
pub(super) fn plan(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: &Representation,
    account: &mut Account,
) -> Plan {
    let plan = dictionary::plan(world, request, representation);
    if representation.tags().is_kept() {
        account.detail = Some("kept");
        account.explain(|| "serves a versioned file that the origin no longer has".into());
        world.fills.versioned.count(request.site(), |counts| counts.kept += 1);
    } else if let Some(delta) = &plan.delta {
        account.detail = Some("delta");
        account.explain(|| {
            format!("sends a delta, which saves {} bytes", dictionary::saved_bytes(delta))
        });
    }
    plan
}

/// Changes the `headers` as planned, and returns the delta to send.
pub(super) fn apply(Plan { offer, delta }: Plan, headers: &mut HeaderMap) -> Option<Arc<Entry>> {
    headers.extend(offer.map(|offer| (USE_AS_DICTIONARY, offer)));
    if delta.is_some() {
        caching::add_vary(headers);
        headers.append(VARY, HeaderValue::from_static("Available-Dictionary"));
        caching::encode_fields_as(headers, "dcz");
    }
    delta
}

/// The body of `delta`, which a purge of `representation` stops.
pub(super) fn body(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    delta: &Arc<Entry>,
) -> (Body, Recall) {
    world.fills.versioned.count(request.site(), |counts| {
        counts.deltas += 1;
        counts.saved_bytes += dictionary::saved_bytes(delta);
    });
    let tags = representation.tags().clone();
    let version = representation.version();
    let body = lend::body(&world.host, delta, Cut::Whole);
    guard::guard(world, request, (&tags, version), representation.into_permit(), body)
}
