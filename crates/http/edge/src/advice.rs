//! Fills in the [`Clue`] of a request whose URL is in the sample for advice on settings.

use std::mem;
use std::net::IpAddr;
use std::sync::Arc;

use caching::{Obstacles, Storability, Terms, Unstorable, Validators, Vary};
use http::header::{AUTHORIZATION, COOKIE, LOCATION, SET_COOKIE};
use model::evidence::{self, KeyPart, Obstacle, ShelfLife};
use model::object::Head;
use model::policy::SetCookie;
use model::{CacheKey, CachePolicy};
use ports::account::Verdict;
use ports::account::clue::{Clue, Content, Reading, hash};
use ports::{Account, Body};
use serve::UpstreamResponse;
use serve::viewer::{Representation, is_comparable};
use serve::{CacheRequest, World};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::request::ViewerRequest;

/// That of a response which is arriving. Without a strong `ETag`, it is only known if it `is_hashed`.
fn content_of(request: &CacheRequest, obtained: &mut Representation, is_hashed: bool) -> Content {
    match labelled(request, obtained.head()) {
        Some(content) => content,
        None if is_hashed => {
            let fields = told(request, obtained.head());
            obtained.read_along().map_or(Content::Unknown, |it| Content::Read(fields, it))
        }
        None => Content::Unknown,
    }
}

fn labelled(request: &CacheRequest, head: &Head) -> Option<Content> {
    let etag = Validators::strong(&head.headers).etag?;
    Some(Content::Labelled(hash(&[&told(request, head).to_le_bytes(), etag.as_bytes()])))
}

/// Begins one if the URL is in the sample. `viewer` is the result of [`viewer`].
pub(crate) fn begin(
    world: &World,
    request: &CacheRequest,
    viewer: u32,
    account: &mut Account,
) -> Option<Clue> {
    // What the function of a site has chosen, settings do not change.
    if request.resolved.detour().is_some() {
        return None;
    }
    let kept = &request.resolved.stored_url;
    let stem = *account.stem.insert(evidence::stem(&kept.host, &kept.path));
    let weight = world.journal.wants_clue(stem, &request.key, request.arrived_at)?;
    // A rehearsed change may give each of these requests a key of its own.
    let others = if account.observation.is_some() { 0 } else { weight.saturating_sub(1) };
    Some(Clue { stem, viewer, others, ..Clue::default() })
}

/// Adds what was asked, and what was `obtained` for it. Returns nothing if another hit stands
/// for this one.
pub(crate) fn complete(
    mut clue: Clue,
    world: &World,
    request: &CacheRequest,
    account: &Account,
    obtained: Option<&mut Representation>,
) -> Option<Box<Clue>> {
    match account.verdict {
        Verdict::Hit if !is_chosen(world, &clue) => return None,
        Verdict::Hit => {}
        Verdict::None | Verdict::Stale | Verdict::Revalidated(_) | Verdict::Forwarded(_) => {
            clue.others = 0;
        }
    }
    ask(&mut clue, request);
    let Some(obtained) = obtained else { return Some(Box::new(clue)) };
    if let Some(terms) = obtained.cached_terms() {
        let head = obtained.partial_head();
        add(&mut clue, request, &head, obtained.body_bytes());
        let policy = &request.behavior().cache_policy;
        clue.shelf_life = life(terms, caching::states_lifetime(&head.headers, policy));
        clue.age = head.age_at(world.host.now());
        return Some(Box::new(clue));
    }
    let storability = obtained.storability(request);
    let head = obtained.head();
    let terms = match request.terms_by(&storability) {
        // Credentials are only an obstacle once a comparison has sent requests to the pass path.
        Err(_) if is_comparable(request, head) => storability.anonymous,
        terms => terms,
    };
    add(&mut clue, request, head, obtained.body_bytes());
    clue.shelf_life = match terms {
        Ok(terms) if storability.anonymous.is_ok() => life(terms, storability.states_lifetime),
        terms => shelf_life(request, head, terms),
    };
    clue.age = head.age_at(world.host.now());
    // Those who only joined a fetch add nothing to what is known of the origin.
    if !account.collapsed {
        // A private URL is worth hashing once it is requested again, which takes the pass path.
        let is_private = matches!(terms, Err(Unstorable::Private | Unstorable::NoStore));
        clue.content = content_of(request, obtained, !is_private);
    }
    Some(Box::new(clue))
}

/// Adds what was asked, and the `answer` that it got on the pass path. Returns nothing if another
/// request stands for this one.
pub(crate) fn passed(
    mut clue: Clue,
    world: &World,
    request: &CacheRequest,
    answer: &mut UpstreamResponse,
) -> Option<Box<Clue>> {
    if !is_chosen(world, &clue) {
        return None;
    }
    ask(&mut clue, request);
    add(&mut clue, request, &answer.head, answer.body_bytes);
    clue.shelf_life = shelf_life(request, &answer.head, request.terms(&answer.head));
    clue.content = labelled(request, &answer.head).unwrap_or_else(|| {
        let reading = Arc::new(Reading::default());
        let along = reading.clone();
        let body = mem::replace(&mut answer.body, Body::Empty);
        answer.body = body.inspect(move |data| along.add(data));
        Content::Read(told(request, &answer.head), reading)
    });
    Some(Box::new(clue))
}

/// Whether this is the one of several equal requests that stands for all.
fn is_chosen(world: &World, clue: &Clue) -> bool {
    clue.others == 0 || (world.host.dice() as u64).is_multiple_of(u64::from(clue.others) + 1)
}

/// Adds what is in the key of the request.
fn ask(clue: &mut Clue, request: &CacheRequest) {
    let parts = policy::parts(request.behavior(), &request.resolved.stored_url, &request.headers);
    let parts = parts.into_iter().map(|(part, value)| (part, hash(&[value]) as u32));
    clue.parts.extend(parts);
}

/// Adds what the response is.
fn add(clue: &mut Clue, request: &CacheRequest, head: &Head, bytes: Option<u64>) {
    if let Vary::Fields(fields) = caching::vary(&head.headers) {
        let none = CacheKey::of(&[]);
        clue.parts.extend(fields.iter().map(|name| {
            let value = caching::variant_key(&none, std::slice::from_ref(name), &request.headers);
            let part = KeyPart::named(KeyPart::Vary, name.as_str().as_bytes());
            (part, value.ring_point() as u32)
        }));
    }
    clue.bytes = bytes.unwrap_or_default();
}

/// Of a response without a body, such as a redirect, these fields are the content.
/// A cookie that is all that keeps a response out of the cache is not, since it can be stripped.
fn told(request: &CacheRequest, head: &Head) -> u64 {
    let is_obstacle =
        head.headers.contains_key(SET_COOKIE) && request.terms(head) == Err(Unstorable::SetCookie);
    let status = head.status.as_u16().to_le_bytes();
    let lines = |name| {
        let mut lines = Vec::new();
        for value in head.headers.get_all(name) {
            lines.extend_from_slice(value.as_bytes());
            lines.push(b'\n');
        }
        lines
    };
    let cookies = if is_obstacle { Vec::new() } else { lines(SET_COOKIE) };
    hash(&[&status, &cookies, &lines(LOCATION)])
}

/// What tells the viewer of `request` from others: 0 without credentials, and nothing if this node
/// has made the request.
pub(crate) fn viewer(request: &ViewerRequest) -> Option<u32> {
    let address = request.viewer?.address();
    let mut hash = None;
    for name in [COOKIE, AUTHORIZATION].iter().filter(|name| request.headers.may_have(name)) {
        for value in request.headers.get_all(name) {
            let seed = hash.unwrap_or_else(|| match address {
                IpAddr::V4(address) => address.to_bits().into(),
                IpAddr::V6(address) => xxh3_64(&address.octets()),
            });
            hash = Some(xxh3_64_with_seed(value.as_bytes(), seed));
        }
    }
    Some(hash.map_or(0, |hash| (hash as u32).max(1)))
}

/// How long a response may be served from a cache on these `terms`.
fn life(terms: Terms, is_stated: bool) -> ShelfLife {
    match terms.no_cache {
        true => ShelfLife { obstacle: Some(Obstacle::Other), ..ShelfLife::default() },
        false => ShelfLife {
            fresh_ms: evidence::milliseconds(terms.lifetime),
            stale_ms: evidence::milliseconds(terms.stale_while_revalidate.unwrap_or_default()),
            is_stated,
            obstacle: None,
        },
    }
}

/// The same for the response with `head`. If it may not be stored, this is how long it could be
/// served if only the obstacle were gone.
fn shelf_life(request: &CacheRequest, head: &Head, terms: Result<Terms, Unstorable>) -> ShelfLife {
    let rules = request.rules(head.status, &head.headers);
    let is_stated =
        rules.default_ttl.is_some() || caching::states_lifetime(&head.headers, rules.policy);
    let obstacle = match terms {
        Ok(terms) => return life(terms, is_stated),
        Err(Unstorable::NeverFresh) => return ShelfLife { is_stated, ..ShelfLife::default() },
        Err(Unstorable::Private | Unstorable::NoStore) => Some(Obstacle::Private),
        Err(Unstorable::Cookie) => Some(Obstacle::Cookie),
        Err(Unstorable::SetCookie) => Some(Obstacle::SetCookie),
        Err(_) => Some(Obstacle::Other),
    };
    let asked = || Obstacles { cookie: false, ..request.obstacles() };
    let mut willing = CachePolicy { dangerously_cache_private: true, ..rules.policy.clone() };
    if obstacle == Some(Obstacle::SetCookie) {
        willing.set_cookie = SetCookie::Strip;
    }
    let rules = caching::Rules { policy: &willing, ..rules };
    match Storability::of(head.status, &head.headers, &rules).terms(asked) {
        Ok(terms) if terms.no_cache => life(terms, is_stated),
        Ok(terms) => ShelfLife { obstacle, ..life(terms, is_stated) },
        Err(Unstorable::NeverFresh) => ShelfLife { is_stated, obstacle, ..ShelfLife::default() },
        Err(_) => ShelfLife { obstacle: Some(Obstacle::Other), ..ShelfLife::default() },
    }
}
