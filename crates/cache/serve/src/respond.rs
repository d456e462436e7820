//! Respond: turns a representation into a response to a viewer or to a peer.
//!
//! Only this module evaluates conditions and ranges, against the response that would be sent.
//! `Cache-Status` says in every response what each tier did (RFC 9211), in addition to `Age`, `Via`
//! and CloudFront's `X-Cache`.

pub(crate) mod guard;
pub mod cache_status;
mod prepared;
mod steady;
mod versioned;
pub(crate) mod partial;
pub mod passed;
mod peer;
pub mod encode;
pub mod fixed;
pub(crate) mod canary;

use std::sync::Arc;

use caching::{ByteRange, Coding, Condition, Encoding, Multipart, Part, Ranged};
use http::header::{
    ACCEPT_RANGES, AGE, ALLOW, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE,
    RETRY_AFTER, SET_COOKIE,
};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::fields::stored;
use model::{CacheKey, Distribution, Moment};
use policy::{Denied, NoAccess};
use ports::body::Cut;
use ports::{Account, Body};
use wire::exchange::Failure;

use crate::cache_request::CacheRequest;
use crate::delivery::Delivery;
use crate::delivery::recall::Recall;
use crate::lend;
use crate::message::{Headers, Response};
use crate::refusal::{ALLOWED, Refusal};
use crate::representation::Representation;
use crate::respond::partial::Narrowed;
use crate::respond::steady::Steady;
use crate::slice::assemble;
use crate::world::World;

pub(crate) use peer::to_peer;

/// The response to a viewer.
pub(crate) fn to_viewer(
    world: &Arc<World>,
    method: &Method,
    request: &CacheRequest,
    representation: Representation,
    account: &mut Account,
) -> Response {
    let Some((status, head)) = prepared::head(world, request, &representation, account) else {
        return evaluated(world, method, request, representation, account);
    };
    let body = match status {
        StatusCode::OK => whole(world, method, request, representation),
        _ => (Body::Empty, Recall::default()),
    };
    sending(status, Headers::Patched(head), body)
}

/// The response to a viewer, with all that its conditions, ranges and codings may change.
fn evaluated(
    world: &Arc<World>,
    method: &Method,
    request: &CacheRequest,
    mut representation: Representation,
    account: &mut Account,
) -> Response {
    let now = world.host.now();
    let status = representation.head().status;
    let is_template = policy::esi::is_template(request.behavior(), &representation.head().headers);
    let encoding = encode::decide(world, request, &representation).filter(|_| !is_template);
    let narrowed = partial::narrow(request, &representation);
    let is_private = representation.permit().is_private();
    let plan = (request.resolved.distribution.versioned_files.is_on() && !is_template)
        .then(|| versioned::plan(world, request, &representation, account));
    let mut headers = match encoding {
        // These fields are still needed, to find the compressed body in the cache.
        Some(Encoding::As(_)) => representation.head().headers.clone(),
        Some(Encoding::Plain | Encoding::Never(_)) | None => representation.take_headers(),
    };
    hide_tags(&request.resolved.distribution, &mut headers);
    stored::remove_internal(&mut headers);
    if is_template {
        stored::set_template(&mut headers);
    }
    if !is_private {
        headers.insert(AGE, HeaderValue::from(representation.head().age_at(now).as_secs()));
    }
    if let Some(seconds) = request.resolved.origin_rules().browser_ttl(status, &headers)
        && representation.is_shared()
    {
        caching::set_browser_ttl(&mut headers, seconds);
    }
    let trail = cache_status::trail(world, request, &representation, account, now);
    if is_template {
        // Conditions, ranges and codings are about its page.
        cache_status::add_to(world, &mut headers, account, status, &trail);
        return sending(status, headers, whole(world, method, request, representation));
    }
    let coding = negotiated(encoding, &mut headers);
    let delta = plan.and_then(|plan| versioned::apply(plan, &mut headers));
    // What the origin has done for this request alone, such as a 201, is not replaced by a 304.
    let is_final = is_private && !matches!(status, StatusCode::OK | StatusCode::PARTIAL_CONTENT);
    match caching::evaluate(method, &request.headers, status, &headers) {
        _ if is_final => {}
        Condition::Proceed => {}
        Condition::NotModified => {
            let mut headers = not_modified(headers, &representation);
            cache_status::add_to(world, &mut headers, account, status, &trail);
            return Response::new(StatusCode::NOT_MODIFIED, headers, Body::Empty);
        }
        Condition::PreconditionFailed => {
            let (status, mut headers) =
                (StatusCode::PRECONDITION_FAILED, own_cookies(&headers, &representation));
            cache_status::add_to(world, &mut headers, account, status, &trail);
            return Response::new(status, headers, Body::Empty);
        }
    }
    cache_status::add_to(world, &mut headers, account, status, &trail);
    if let Some(delta) = delta {
        headers.insert(CONTENT_LENGTH, HeaderValue::from(delta.content_bytes()));
        return match *method {
            Method::HEAD => Response::new(status, headers, Body::Empty),
            _ => sending(status, headers, versioned::body(world, request, representation, &delta)),
        };
    }
    if let Some(coding) = coding {
        if let Some(entry) =
            crate::derived::find(world, request, &encode::key(request, &representation, coding))
        {
            headers.insert(CONTENT_LENGTH, HeaderValue::from(entry.content_bytes()));
        }
        return match *method {
            Method::HEAD => Response::new(status, headers, Body::Empty),
            _ => sending(status, headers, encoded(world, request, representation, coding)),
        };
    }
    let Some((ranged, part)) = ranged(request, &representation, narrowed, &headers) else {
        return sending(status, headers, whole(world, method, request, representation));
    };
    if status == StatusCode::OK && !is_private {
        headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    }
    ranges(world, request, (status, headers), representation, (ranged, part))
}

/// What to send of a representation with `headers`, and which part of the whole its body is; `None`
/// if its length is unknown.
fn ranged(
    request: &CacheRequest,
    representation: &Representation,
    narrowed: Narrowed,
    headers: &HeaderMap,
) -> Option<(Ranged, Part)> {
    if let Narrowed::To(ranged, part) = narrowed {
        return Some((ranged, part));
    }
    let (status, bytes) = (representation.head().status, representation.body_bytes()?);
    let ranged = match caching::resolve(&request.asked, &request.headers, status, headers, bytes) {
        // The origin has ignored the range, and a 416 would lose its response.
        Ranged::Unsatisfiable if representation.permit().is_private() => Ranged::Whole,
        ranged => ranged,
    };
    Some((ranged, Part::whole(bytes)))
}

/// The header fields of a 304 in place of a response with `headers`. What the origin has just sent
/// for this viewer, such as a cookie, is not lost.
fn not_modified(mut headers: HeaderMap, representation: &Representation) -> HeaderMap {
    if !representation.is_shared() {
        [CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, CONTENT_ENCODING]
            .iter()
            .for_each(|name| drop(headers.remove(name)));
        return headers;
    }
    let mut fields = caching::not_modified_fields(&headers);
    fields.extend(headers.get(AGE).map(|age| (AGE, age.clone())));
    fields.extend(own_cookies(&headers, representation));
    fields
}

/// The `Set-Cookie` lines in `headers`, unless the representation is from the cache.
fn own_cookies(headers: &HeaderMap, representation: &Representation) -> HeaderMap {
    let lines = headers.get_all(SET_COOKIE).iter().filter(|_| representation.kept().is_none());
    lines.map(|line| (SET_COOKIE, line.clone())).collect()
}

/// The response with what is `ranged` of a representation, whose body is this `part` of the whole.
fn ranges(
    world: &Arc<World>,
    request: &CacheRequest,
    (status, mut headers): (StatusCode, HeaderMap),
    representation: Representation,
    (ranged, part): (Ranged, Part),
) -> Response {
    let (method, bytes) = (&request.asked, part.length);
    match ranged {
        Ranged::Whole => {
            if status != StatusCode::NO_CONTENT {
                caching::set_length(&mut headers, bytes);
            }
            sending(status, headers, whole(world, method, request, representation))
        }
        Ranged::Part(range) => {
            headers.insert(CONTENT_RANGE, caching::content_range(range, bytes));
            headers.insert(CONTENT_LENGTH, HeaderValue::from(range.bytes()));
            let cut = Cut::Part(part.locate(range));
            sending(
                StatusCode::PARTIAL_CONTENT,
                headers,
                guarded(world, request, representation, cut),
            )
        }
        Ranged::Parts(ranges) => parts(world, request, headers, representation, (ranges, part)),
        Ranged::Unsatisfiable => {
            headers.insert(CONTENT_RANGE, caching::unsatisfied_range(bytes));
            for of_the_content in [CONTENT_LENGTH, CONTENT_TYPE, CONTENT_ENCODING] {
                headers.remove(of_the_content);
            }
            Response::new(StatusCode::RANGE_NOT_SATISFIABLE, headers, Body::Empty)
        }
    }
}

/// The coding in which the body is sent, if it is compressed here. Sets the header fields for it.
fn negotiated(encoding: Option<Encoding>, headers: &mut HeaderMap) -> Option<Coding> {
    let coding = match encoding {
        None | Some(Encoding::Never(_)) => return None,
        Some(Encoding::Plain) => None,
        Some(Encoding::As(coding)) => Some(coding),
    };
    caching::add_vary(headers);
    if let Some(coding) = coding {
        caching::encode_fields(headers, coding);
    }
    coding
}

/// Several ranges: a `multipart/byteranges` response. Each part has its own `Content-Range`, and
/// the response has none (RFC 9110 §15.3.7.2).
fn parts(
    world: &Arc<World>,
    request: &CacheRequest,
    mut headers: HeaderMap,
    representation: Representation,
    (mut ranges, part): (Vec<ByteRange>, Part),
) -> Response {
    if representation.is_arriving() {
        // A body that is only streamed can only be sent in its own order.
        ranges.sort_unstable();
    }
    let boundary = boundary(request, world.host.now());
    let mut frame = Multipart::new(&ranges, headers.get(CONTENT_TYPE), part.length, &boundary);
    frame.parts.iter_mut().for_each(|(_, range)| *range = part.locate(*range));
    headers.remove(CONTENT_RANGE);
    headers.insert(CONTENT_TYPE, frame.content_type.clone());
    headers.insert(CONTENT_LENGTH, HeaderValue::from(frame.bytes));
    let parts = guarded(world, request, representation, Cut::Parts(frame));
    sending(StatusCode::PARTIAL_CONTENT, headers, parts)
}

/// 128 bits that authors of content cannot predict.
fn boundary(request: &CacheRequest, now: Moment) -> String {
    let nanos = now.since_start().as_nanos().to_le_bytes();
    let hash = CacheKey::of(&[b"boundary", request.key.as_bytes(), &nanos]);
    let [half, _] = hash.as_bytes().as_chunks::<16>().0 else { unreachable!("a key has 32 bytes") };
    format!("{:032x}", u128::from_le_bytes(*half))
}

/// A response whose body a purge can stop.
fn sending(
    status: StatusCode,
    headers: impl Into<Headers>,
    (body, recall): (Body, Recall),
) -> Response {
    Response { status, headers: headers.into(), body, delivery: Delivery::of(recall) }
}

fn whole(
    world: &Arc<World>,
    method: &Method,
    request: &CacheRequest,
    representation: Representation,
) -> (Body, Recall) {
    match *method {
        Method::HEAD => (Body::Empty, Recall::default()),
        _ => guarded(world, request, representation, Cut::Whole),
    }
}

/// The part of the body that the viewer gets. It is stopped when a purge covers it.
fn guarded(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    cut: Cut,
) -> (Body, Recall) {
    let (tags, version) = (representation.tags().clone(), representation.version());
    let steady = Steady::of(&representation, &cut);
    let (body, permit) = assemble::body(world, request, representation, cut);
    let body = match steady {
        Some(steady) => steady.hold(world, request, body),
        None => body,
    };
    guard::guard(world, request, (&tags, version), permit, body)
}

/// Like [`guarded`], but compressed.
fn encoded(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    coding: Coding,
) -> (Body, Recall) {
    let (tags, version) = (representation.tags().clone(), representation.version());
    let (body, permit) = match crate::derived::find(
        world,
        request,
        &encode::key(request, &representation, coding),
    ) {
        Some(entry) => (lend::body(&world.host, &entry, Cut::Whole), representation.into_permit()),
        None => encode::begin(world, request, representation, coding),
    };
    guard::guard(world, request, (&tags, version), permit, body)
}

/// Removes the tag fields, which are only for the CDN, unless the distribution exposes them.
pub fn hide_tags(distribution: &Distribution, headers: &mut HeaderMap) {
    if !distribution.purging.expose_tags && headers.keys().any(caching::is_tag_field) {
        caching::TAG_FIELDS.iter().for_each(|name| drop(headers.remove(*name)));
    }
}

/// The response to a viewer whose request is refused.
pub fn refuse(world: &World, refusal: &Refusal, account: &mut Account) -> Response {
    let status = refusal.status();
    refusal.record(account);
    let mut headers = HeaderMap::new();
    let (content_type, text) = match refusal {
        Refusal::NoAccess(reason) => ("text/xml", no_access(*reason).into()),
        Refusal::Rule(answer) => ("text/plain", answer.body.clone()),
        refusal => ("text/plain; charset=utf-8", format!("{} {refusal}\n", status.as_u16()).into()),
    };
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    if let Some(own) = refusal.rule_headers() {
        headers.extend(own);
        account.hide_signature();
    }
    if matches!(
        refusal,
        Refusal::Fenced | Refusal::Failed(Failure::Overloaded | Failure::OverBudget)
    ) {
        headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if *refusal == Refusal::Method {
        headers.insert(ALLOW, ALLOWED);
    }
    if let Refusal::Denied(denied) = refusal {
        explain(world, *denied, &mut headers, account);
        account.hide_signature();
    }
    cache_status::add(world, &mut headers, account, status);
    if let Refusal::Function(_) = refusal {
        headers.insert(cache_status::X_CACHE, cache_status::by_function(refusal.detail()));
    }
    let body = match account.method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(text),
    };
    Response::new(status, headers, body)
}

/// The error of a signature, as CloudFront writes it.
fn no_access(reason: NoAccess) -> String {
    let (code, message) = reason.terms();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\
         <Error><Code>{code}</Code><Message>{message}</Message></Error>"
    )
}

/// Adds fields that say what would be accepted instead.
fn explain(world: &World, denied: Denied, headers: &mut HeaderMap, account: &Account) {
    match (denied, &account.host, &account.path) {
        (Denied::Method(allowed), ..) => {
            let allowed = HeaderValue::try_from(allowed.names().join(", "));
            let allowed = allowed.expect("names of methods are tokens");
            headers.insert(http::header::ALLOW, allowed);
        }
        (Denied::Redirect(_), Some(host), Some(path)) => {
            let location = policy::https_url(host, world.https_port, path);
            if let Ok(location) = HeaderValue::try_from(location) {
                headers.insert(http::header::LOCATION, location);
            }
        }
        (Denied::Redirect(_) | Denied::HttpsOnly | Denied::LikeCloudFront, ..) => {}
    }
}
