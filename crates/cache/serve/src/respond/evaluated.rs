//! The steps of a response on a map of its headers.

use std::mem;
use std::sync::Arc;

use caching::{ByteRange, Coding, Condition, Encoding, Multipart, Part, Ranged};
use http::header::{
    ACCEPT_RANGES, AGE, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, SET_COOKIE,
    VARY,
};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::fields::stored;
use model::{CacheKey, Moment};
use policy::dictionary::USE_AS_DICTIONARY;
use ports::body::Cut;
use ports::{Account, Body, Entry};

use super::partial::{self, Narrowed};
use super::{encode, guard};
use crate::cache_request::CacheRequest;
use crate::cache_status;
use crate::delivery::Delivery;
use crate::message::Response;
use crate::representation::Representation;
use crate::world::World;
use crate::{derived, dictionary, lend, manifest};

/// A response while the steps work on it.
pub(super) struct Evaluated<'a> {
    world: &'a Arc<World>,
    request: &'a CacheRequest,
    account: &'a mut Account,
    representation: Representation,
    now: Moment,
    /// If so, conditions, ranges and codings are about its page, and are left to ESI.
    is_template: bool,
    /// Whether it is a versioned file that anybody may have.
    is_public_file: bool,
    encoding: Option<Encoding>,
    dictionaries: Option<dictionary::Plan>,
    narrowed: Narrowed,
    status: StatusCode,
    headers: HeaderMap,
    payload: Payload,
}

/// What is sent as the body.
enum Payload {
    Nothing,
    Plain(Cut),
    Compressing(Coding),
    Compressed(Arc<Entry>),
    Delta(Arc<Entry>),
}

impl<'a> Evaluated<'a> {
    /// Finds all that depends on the headers as they are stored, and then takes them.
    #[inline]
    pub(super) fn new(
        world: &'a Arc<World>,
        request: &'a CacheRequest,
        mut representation: Representation,
        account: &'a mut Account,
    ) -> Evaluated<'a> {
        let head = representation.head();
        let is_template = policy::esi::is_template(request.behavior(), &head.headers);
        let encoding = encode::decide(world, request, &representation).filter(|_| !is_template);
        let is_versioned = request.resolved.distribution.versioned_files.is_on() && !is_template;
        Evaluated {
            world,
            request,
            account,
            now: world.host.now(),
            is_template,
            is_public_file: is_versioned && dictionary::is_public_file(request, &representation),
            encoding,
            dictionaries: is_versioned.then(|| dictionary::plan(world, request, &representation)),
            narrowed: partial::narrow(request, &representation),
            status: head.status,
            headers: match encoding {
                // They are still needed, to find the compressed body in the cache.
                Some(Encoding::As(_)) => head.headers.clone(),
                Some(Encoding::Plain | Encoding::Never(_)) | None => representation.take_headers(),
            },
            payload: Payload::Plain(Cut::Whole),
            representation,
        }
    }

    pub(super) fn internal(&mut self) {
        if !self.request.resolved.distribution.origin_groups.is_empty() && !self.account.collapsed {
            let may_be_stored =
                self.representation.is_shared() && manifest::may_have_slices(&self.headers);
            self.account.pool_member =
                stored::pool_member(&self.headers).filter(|_| !may_be_stored);
        }
        stored::remove_internal(&mut self.headers);
        if self.is_template {
            stored::set_template(&mut self.headers);
        }
    }

    pub(super) fn tags(&mut self) {
        super::hide_tags(&self.request.resolved.distribution, &mut self.headers);
    }

    pub(super) fn age(&mut self) {
        if !self.is_private() {
            self.headers.insert(AGE, self.representation.head().age_at(self.now).as_secs().into());
        }
    }

    pub(super) fn browser_ttl(&mut self) {
        let seconds = self.request.resolved.origin_rules().browser_ttl(self.status, &self.headers);
        if let Some(seconds) = seconds.filter(|_| self.representation.is_shared()) {
            caching::set_browser_ttl(&mut self.headers, seconds);
        } else if self.is_public_file {
            caching::kept::ensure_browser_ttl(&mut self.headers, self.world.host.corrected_wall());
        }
    }

    pub(super) fn compression(&mut self) {
        if let Some(coding) = super::negotiated(self.encoding, &mut self.headers) {
            let key = encode::key(self.request, &self.representation, coding);
            let stored = derived::find(self.world, self.request, &key);
            self.payload = stored.map_or(Payload::Compressing(coding), Payload::Compressed);
        }
    }

    /// Offers the response as a dictionary, and sends a delta instead.
    pub(super) fn versioned(&mut self) {
        let Some(dictionary::Plan { offer, delta }) = self.dictionaries.take() else { return };
        let Evaluated { account, headers, .. } = self;
        headers.extend(offer.map(|offer| (USE_AS_DICTIONARY, offer)));
        if let Some(delta) = delta {
            account.detail = Some("delta");
            let saved_bytes = dictionary::saved_bytes(&delta);
            account.explain(|| format!("sends a delta, which saves {saved_bytes} bytes"));
            caching::add_vary(headers);
            headers.append(VARY, HeaderValue::from_static("Available-Dictionary"));
            caching::encode_fields_as(headers, "dcz");
            self.payload = Payload::Delta(delta);
        }
        if self.representation.tags().is_kept() {
            account.detail = Some("kept");
            account.explain(|| "serves a versioned file that the origin no longer has".into());
            self.world
                .fills
                .versioned
                .counts
                .add(self.request.site(), |counts| counts.kept_responses += 1);
        }
    }

    pub(super) fn conditions(&mut self) {
        let CacheRequest { method, headers, .. } = self.request;
        // What the origin has done for this request alone, such as a 201, is not replaced by a 304.
        let is_content = matches!(self.status, StatusCode::OK | StatusCode::PARTIAL_CONTENT);
        if self.is_template || self.is_private() && !is_content {
            return;
        }
        match caching::evaluate(method, headers, self.status, &self.headers) {
            Condition::Proceed => return,
            Condition::NotModified => {
                self.status = StatusCode::NOT_MODIFIED;
                self.headers = not_modified(mem::take(&mut self.headers), &self.representation);
            }
            Condition::PreconditionFailed => {
                self.status = StatusCode::PRECONDITION_FAILED;
                self.headers = own_cookies(&self.headers, &self.representation);
            }
        }
        self.payload = Payload::Nothing;
    }

    pub(super) fn cache_status(&mut self) {
        let Evaluated { world, request, account, representation, .. } = self;
        let trail = cache_status::trail(world, request, representation, account, self.now);
        cache_status::add_to(world, &mut self.headers, account, self.status, &trail);
    }

    /// Selects the bytes to send, and states their length if it is known.
    pub(super) fn ranges(&mut self) {
        if let Payload::Compressed(entry) | Payload::Delta(entry) = &self.payload {
            self.headers.insert(CONTENT_LENGTH, entry.content_bytes().into());
        }
        let is_plain = matches!(self.payload, Payload::Plain(_)) && !self.is_template;
        let Some((ranged, part)) = is_plain.then(|| self.ranged()).flatten() else { return };
        if self.status == StatusCode::OK && !self.is_private() {
            self.headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        }
        let headers = &mut self.headers;
        (self.status, self.payload) = match ranged {
            Ranged::Whole if self.status == StatusCode::NO_CONTENT => return,
            Ranged::Whole => return caching::set_length(headers, part.length),
            Ranged::Part(range) => {
                headers.insert(CONTENT_RANGE, caching::content_range(range, part.length));
                headers.insert(CONTENT_LENGTH, range.bytes().into());
                (StatusCode::PARTIAL_CONTENT, Payload::Plain(Cut::Part(part.locate(range))))
            }
            Ranged::Parts(ranges) => (StatusCode::PARTIAL_CONTENT, self.multipart(ranges, part)),
            Ranged::Unsatisfiable => {
                headers.insert(CONTENT_RANGE, caching::unsatisfied_range(part.length));
                for of_the_content in [CONTENT_LENGTH, CONTENT_TYPE, CONTENT_ENCODING] {
                    headers.remove(of_the_content);
                }
                (StatusCode::RANGE_NOT_SATISFIABLE, Payload::Nothing)
            }
        };
    }

    /// Adds the body, which a purge of the representation stops.
    #[inline]
    pub(super) fn into_response(self) -> Response {
        let Evaluated { world, request, representation, status, headers, .. } = self;
        let payload = if request.method == Method::HEAD { Payload::Nothing } else { self.payload };
        if let Payload::Delta(delta) = &payload {
            world.fills.versioned.counts.add(request.site(), |counts| {
                counts.delta_responses += 1;
                counts.saved_bytes += dictionary::saved_bytes(delta);
            });
        }
        let tags = representation.tags().clone();
        let content = (&tags, representation.version());
        let (body, recall) = match payload {
            Payload::Nothing => return Response::new(status, headers, Body::Empty),
            Payload::Plain(cut) => super::guarded(world, request, representation, cut),
            Payload::Compressing(coding) => {
                let (body, permit) = encode::begin(world, request, representation, coding);
                guard::guard(world, request, content, permit, body)
            }
            Payload::Compressed(entry) | Payload::Delta(entry) => {
                let body = lend::body(&world.host, &entry, Cut::Whole);
                guard::guard(world, request, content, representation.permit, body)
            }
        };
        Response { status, headers: headers.into(), body, delivery: Delivery::of(recall) }
    }

    fn is_private(&self) -> bool {
        self.representation.permit.is_private()
    }

    /// What to send, and which part of the whole the body is; `None` if its length is unknown.
    fn ranged(&mut self) -> Option<(Ranged, Part)> {
        if let Narrowed::To(ranged, part) = mem::replace(&mut self.narrowed, Narrowed::AsItIs) {
            return Some((ranged, part));
        }
        let bytes = self.representation.body_bytes()?;
        let ranged = match self.request.ranged(self.status, &self.headers, bytes) {
            // The origin has ignored the range, and a 416 would lose its response.
            Ranged::Unsatisfiable if self.is_private() => Ranged::Whole,
            ranged => ranged,
        };
        Some((ranged, Part::whole(bytes)))
    }

    /// Each part has its own `Content-Range`, and the response has none (RFC 9110 §15.3.7.2).
    fn multipart(&mut self, mut ranges: Vec<ByteRange>, part: Part) -> Payload {
        if self.representation.is_arriving() {
            // A body that is only streamed can only be sent in its own order.
            ranges.sort_unstable();
        }
        let headers = &mut self.headers;
        let boundary = boundary(self.request, self.now);
        let mut frame = Multipart::new(&ranges, headers.get(CONTENT_TYPE), part.length, &boundary);
        frame.parts.iter_mut().for_each(|(_, range)| *range = part.locate(*range));
        headers.remove(CONTENT_RANGE);
        headers.insert(CONTENT_TYPE, frame.content_type.clone());
        headers.insert(CONTENT_LENGTH, frame.bytes.into());
        Payload::Plain(Cut::Parts(frame))
    }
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
    let lines = headers.get_all(SET_COOKIE).iter().filter(|_| representation.cached().is_none());
    lines.map(|line| (SET_COOKIE, line.clone())).collect()
}

/// 128 bits that authors of content cannot predict.
fn boundary(request: &CacheRequest, now: Moment) -> String {
    let nanos = now.since_start().as_nanos().to_le_bytes();
    let hash = CacheKey::of(&[b"boundary", request.key.as_bytes(), &nanos]);
    let [half, _] = hash.as_bytes().as_chunks::<16>().0 else { unreachable!("a key has 32 bytes") };
    format!("{:032x}", u128::from_le_bytes(*half))
}
