//! Fetches a response without a viewer's cookie: to compare it with the one that
//! [`crate::fetch::cookies`] has noted, or to refresh a copy that was found equal.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use http::header::COOKIE;
use model::CacheKey;
use model::fields::stored;
use model::limits::{COMPARISON_WAIT, COOKIE_COMPARISON_MEMORY};

use crate::cache::lookup::{self, Found};
use crate::cache_request::CacheRequest;
use crate::fetch::collapse::{self, Coalescing, Lead, Turn};
use crate::fetch::compare::bare;
use crate::fetch::{cookies, refresh};
use crate::fill::{Brings, Sharing};
use crate::limits::comparisons::{self, BACKGROUND_WAIT, ComparisonPermit, VIEWER_WAIT};
use crate::obtain::compare::read_to_end;
use crate::world::World;
use crate::world::cookies::{Content, CookieComparison, Expected, Sample};
use crate::world::fills::Credentials;

/// Starts or joins the fetch after which a copy may answer `request`, which cannot use what was
/// `found`. Returns how long the request waits for it.
pub(super) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    found: &Found,
) -> Option<(BoxFuture<'static, ()>, Duration)> {
    if !request.headers.contains_key(COOKIE) {
        return None;
    }
    let now = world.host.now();
    let fields = lookup::selectors(world, &request.key);
    let mut shard = world.fills.shard(&found.key);
    let known = shard.cookies.get(&found.key, now)?.clone();
    if request.directives().no_cache
        || !policy::beyond_the_key(request.behavior(), &request.headers).contains_key(COOKIE)
    {
        return None;
    }
    let timeout = match request.shared().is_for_subresource() {
        true => COMPARISON_WAIT,
        false => request.behavior().cache_policy.collapse_timeout().min(COMPARISON_WAIT),
    };
    let sample = match known {
        CookieComparison::Running(running) => return Some((running.boxed(), timeout)),
        CookieComparison::Due(sample) if sample.viewer != cookies::viewer(request) => Some(sample),
        CookieComparison::Same if found.copy.is_some() => None,
        CookieComparison::Due(_) | CookieComparison::Same | CookieComparison::Different => {
            return None;
        }
    };
    let anonymous = bare(request, &fields, &[stored::CONTEXT]);
    let running =
        run(world.clone(), anonymous, found.key, (sample, request.slice), VIEWER_WAIT).shared();
    let until = now.plus(COOKIE_COMPARISON_MEMORY);
    shard.cookies.set(found.key, CookieComparison::Running(running.clone()), until);
    drop(shard);
    world.host.spawn(running.clone().boxed());
    Some((running.boxed(), timeout))
}

/// Fetches `request`, and notes the result under `key`. Of a large object, it asks for `slice`.
fn run(
    world: Arc<World>,
    mut request: CacheRequest,
    key: CacheKey,
    (sample, slice): (Option<Sample>, Option<u64>),
    wait: Duration,
) -> BoxFuture<'static, ()> {
    let run = async move {
        let content = match &sample {
            Some(sample) => match sample.content.clone().await {
                Ok(content) => Some(content),
                Err(_) => return world.fills.shard(&key).cookies.clear(&key),
            },
            None => None,
        };
        request.slice = slice.filter(|_| !matches!(content, Some(Content::Whole(..))));
        let expected = Expected::new(content);
        let until = world.host.now().plus(COOKIE_COMPARISON_MEMORY);
        let note = |key, comparison, until| {
            world.fills.shard(&key).cookies.set(key, comparison, until);
        };
        let is_refused = sample.is_some() && comparisons::is_directory_refused(&world, &request);
        let permit =
            if is_refused { None } else { comparisons::permit(&world, &request, wait).await };
        let Some(permit) = permit else {
            if wait == VIEWER_WAIT {
                let alone =
                    run(world.clone(), request.clone(), key, (sample, slice), BACKGROUND_WAIT);
                return world.host.spawn(alone);
            }
            // It is left to a later viewer.
            return note(key, sample.map_or(CookieComparison::Same, CookieComparison::Due), until);
        };
        match fetch(&world, &request, &expected, permit).await {
            _ if expected.differs() => note(key, CookieComparison::Different, until),
            Some((variant, lifetime)) => {
                if variant != key {
                    world.fills.shard(&key).cookies.clear(&key);
                }
                note(variant, CookieComparison::Same, until.plus(lifetime));
                world.fills.shard(&key).uncacheable.clear(&(key, Credentials::Cookie));
            }
            None if expected.is_refresh() => note(key, CookieComparison::Same, until),
            None => world.fills.shard(&key).cookies.clear(&key),
        }
    };
    run.boxed()
}

/// Returns the key and the lifetime of the copy, if the response may be stored.
async fn fetch(
    world: &Arc<World>,
    request: &CacheRequest,
    expected: &Arc<Expected>,
    permit: ComparisonPermit<'_>,
) -> Option<(CacheKey, Duration)> {
    let found = lookup::find(world, request);
    let Turn::Lead(lead) = collapse::join(world, request, &found, &Coalescing::Alone, None) else {
        return None;
    };
    let lead = Lead { expected: Some(expected.clone()), ..lead };
    let reader = refresh::begin(world, request, lead, &found, None);
    let opening = reader.opening().await.ok()?;
    match opening.head.status.as_u16() {
        // Without a sample, nothing says that the viewer's own request would fare better.
        400 | 404 | 410 | 416 if expected.is_refresh() => drop(permit),
        _ => permit.answered(opening.head.status),
    }
    let Sharing::Variant(key) = opening.sharing else { return None };
    let lifetime = request.anonymous_terms(&opening.head).ok()?.lifetime;
    if expected.needs_body() {
        read_to_end(reader.boxed()).await;
        lookup::find(world, request).copy?;
    } else if let Brings::Slices(_, Some(download)) = opening.brings.clone() {
        // A download ends with its last reader, and the waiting requests have yet to find it.
        let pause = world.host.sleep(COMPARISON_WAIT);
        world.host.spawn(pause.map(move |()| drop(download)).boxed());
    }
    Some((key, lifetime))
}
