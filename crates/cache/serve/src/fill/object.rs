//! The fill of an object: where it asks, what an answer is, and who may read it.

use std::borrow::Cow;
use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use caching::{Storability, Terms, Unstorable};
use http::StatusCode;
use model::fields::stored;
use model::limits::{CROWD_MIN, CROWD_PAUSE};
use model::object::Head;
use model::{CacheKey, Guessed, Object, Tags};
use ports::account::Source;
use ports::resolved::Resolved;
use ports::{Body, CachedResponse, Entry};
use wire::exchange::{AcceptStale, Privacy};

use super::collapse::{Lead, Listing};
use super::sources::{FillSource, Resize, Sources};
use super::stream::EntryParts;
use super::{FillTask, Resources, Step, Target, crowd, sample, uncacheable};
use crate::buffer::reader::Reader;
use crate::buffer::server_error::ServerError;
use crate::buffer::{Brings, FillHead, Sharing};
use crate::cache::lookup::{self, Found};
use crate::cache::{keep, unconfirmed};
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::manifest;
use crate::route::Route;
use crate::upstream::UpstreamResponse;
use crate::versioned::{self, Replacement, VersionedFile};
use crate::world::World;
use crate::world::comparison::Expected;

const LARGE_IMAGE_BYTES: u64 = 100_000;

/// Starts the fill that replaces what was `found`.
pub(crate) fn start(
    world: &Arc<World>,
    mut request: Box<CacheRequest>,
    lead: Lead,
    found: &Found,
    expected: Option<Arc<Expected>>,
    resize: Option<Resize>,
    resources: Resources,
) -> Reader {
    let has_own = found.facts_for_serving(found.judged_at).is_some_and(caching::may_serve_on_error);
    request.accept_stale = match request.accept_stale {
        AcceptStale::Never => AcceptStale::Never,
        _ if request.purpose.is_for_cache() => AcceptStale::Never,
        _ if has_own => AcceptStale::WhileRevalidating,
        _ => AcceptStale::AlsoOnError,
    };
    request.bypass = lead.writer.fill().bypass;
    // A 304 would leave nothing to compare.
    let stale = found.copy.clone().filter(|_| expected.as_ref().is_none_or(|it| it.is_refresh()));
    // What is stored whole is small, and is fetched whole again.
    request.slice.take_if(|_| matches!(stale.as_deref(), Some(Entry::Object(_))));
    if let Some(Entry::Manifest(copy)) = stale.as_deref()
        && let Some(member) = stored::pool_member(&copy.object.head.headers.unpack())
        && !request.is_spare_member(member.mark)
    {
        request.headers.metadata.pool_member.get_or_insert(member.mark);
    }
    let route = route(world, &request, &lead.listing).hedged_as(request.hedge_id);
    let target = Target::Object { stale, expected };
    super::start(world, request, lead, target, Sources::on(route, resize), resources)
}

/// A fill that others can join only asks tiers above the one in which they find it, even if an
/// owner has come back since: else its own question could wait for it.
pub(super) fn route(world: &World, request: &CacheRequest, listing: &Listing) -> Route {
    match request.bypass {
        CacheBypass::All => Route::straight(world, request),
        _ if listing.is_shared => Route::above(world, request, listing.key.tier),
        _ => Route::plan(world, request).alone(),
    }
}

impl<'a> FillTask<'a> {
    pub(super) fn stale(&self) -> Option<&'a Arc<Entry>> {
        if let Target::Object { stale, .. } = self.target { stale.as_ref() } else { None }
    }

    pub(super) fn expected(&self) -> Option<&'a Expected> {
        if let Target::Object { expected, .. } = self.target { expected.as_deref() } else { None }
    }

    pub(super) fn file(&self) -> VersionedFile<'a> {
        let FillTask { world, request, .. } = *self;
        VersionedFile { world, request, key: self.listing.key.key, stale: self.stale() }
    }

    pub(super) async fn classify_object(&mut self, mut answer: Box<UpstreamResponse>) -> Step {
        if matches!(self.source, Some(FillSource::Server(rules)) if rules.is_of_site) {
            self.decide_sharing(&mut answer).await;
        }
        if answer.head.status == StatusCode::NOT_MODIFIED {
            return self.classify_not_modified(answer);
        }
        let file = self.file();
        if file.is_lost(&answer) {
            match Box::pin(file.replace(&mut answer, self.may_search())).await {
                Some(Replacement::Renewed(entry, proof)) => {
                    if let Some(copy) = self.renewed(&entry, proof, &answer) {
                        return Step::Freshen(answer, copy);
                    }
                }
                Some(Replacement::Moved) => return Step::Moved,
                None => {}
            }
        }
        if let Some(slices) = self.slices_of(&mut answer) {
            return Step::Split(answer, slices);
        }
        if self.writer.readers() >= CROWD_MIN
            && let Body::Stream { stream, bytes } = answer.body
        {
            let stream = crowd::gather(stream, self.world.host.sleep(CROWD_PAUSE)).await;
            answer.body = Body::Stream { stream, bytes };
        }
        self.classify_whole(*answer)
    }

    /// Takes a response as it is.
    fn classify_whole(&mut self, mut answer: UpstreamResponse) -> Step {
        let FillTask { world, request, .. } = *self;
        let body = mem::replace(&mut answer.body, Body::Empty);
        let Head { status, headers, .. } = &answer.head;
        let storability =
            *answer.storability.get_or_insert_with(|| request.storability(*status, headers));
        let mut terms = self.terms(&answer.head, &storability, answer.privacy);
        if *status == StatusCode::PARTIAL_CONTENT {
            // A part that is no slice marks its URL only if the whole is uncacheable too.
            terms = terms.and(Err(Unstorable::Partial));
        }
        if status.is_server_error() {
            let error =
                ServerError::new(request, &answer.head, self.writer.readers().saturating_sub(1));
            self.writer.fill().server_error.get_or_init(|| error);
        }
        let tags = self.tags(&answer.head, storability.states_lifetime || terms.is_err());
        let comparable = self.mark(&answer, terms);
        let mut fill_head = self.fill_head(answer, tags, terms, None);
        fill_head.is_stored = self.will_store(&fill_head);
        if let Some(key) = comparable {
            let body =
                sample::with_credentials(world, request, key, &fill_head, body.into_stream());
            return self.open(fill_head, body, None);
        }
        self.take_body(fill_head, body, terms.ok().map(EntryParts::Object))
    }

    /// Counts a large image, for the advice to switch `images` on.
    fn count_convertible(&self, answer: &UpstreamResponse) {
        let site = &self.request.resolved.distribution;
        if let Some(bytes @ LARGE_IMAGE_BYTES..) = answer.body_bytes
            && site.images.is_off()
            && policy::image::is_convertible(&answer.head.headers)
            && !caching::forbids_transform(&answer.head.headers)
            && policy::image::is_image(
                &Default::default(),
                &self.request.resolved.requested_url.path,
            )
        {
            self.world.fills.images.counts.add(&site.name, |it| it.convertible_bytes += bytes);
        }
    }

    /// The tags that the origin gave a response, and its marks unless it `states_lifetime`.
    pub(super) fn tags(&self, head: &Head, states_lifetime: bool) -> Tags {
        let state = self.world.ledger.state();
        let Resolved { requested_url, stored_url, .. } = &self.request.resolved;
        let tags =
            caching::tags(state.secret(), &requested_url.host, &head.headers).unwrap_or_default();
        let has_pattern = self.request.behavior().path_pattern.is_some();
        let tags = if has_pattern { tags.by_pattern() } else { tags };
        match states_lifetime {
            true => tags,
            false => tags.union(&Tags::from_marks(Guessed::marks_of(state.secret(), stored_url))),
        }
    }

    /// Whether a response may be stored, and on what terms. A copy that a higher tier shares does
    /// not depend on the credentials of this request.
    pub(super) fn terms(
        &self,
        head: &Head,
        storability: &Storability,
        privacy: Privacy,
    ) -> Result<Terms, Unstorable> {
        if self.expected().is_some_and(|it| !sample::has_head(it, self.request, head)) {
            return Err(Unstorable::Cookie);
        }
        match privacy {
            Privacy::Private => self.request.terms_by(storability).and(Err(Unstorable::Partial)),
            Privacy::Shared | Privacy::Stale => self.request.shared_terms(storability),
            Privacy::Unshared => self.request.terms_by(storability),
        }
    }

    /// Notes whether the resource is cacheable, before anybody reads `answer`. Returns its key if it
    /// is the origin's, and may be the same without the request's credentials.
    pub(super) fn mark(
        &self,
        answer: &UpstreamResponse,
        terms: Result<Terms, Unstorable>,
    ) -> Option<CacheKey> {
        let FillTask { world, request, .. } = *self;
        if let Err(reason @ (Unstorable::Cookie | Unstorable::Authorization)) = terms
            && let Some(memory) = sample::memory(request, &answer.head)
        {
            let key = sample::variant(world, request, &answer.head);
            uncacheable::note_comparable(world, request, key, reason, memory);
            return (answer.source == Source::Origin).then_some(key);
        }
        if self.expected().is_none() {
            uncacheable::note(world, request, self.listing.key.key, answer.head.status, terms);
            self.drop_withdrawn(answer.head.status, terms);
        }
        None
    }

    /// Drops the expired copy if strangers now get a response that cannot replace it, such as a
    /// login. Otherwise the origin's next failure would bring the copy back.
    fn drop_withdrawn(&self, status: StatusCode, terms: Result<Terms, Unstorable>) {
        let FillTask { world, request, .. } = *self;
        let Some((entry, copy)) = self.stale().and_then(|it| Some((it, it.copy()?))) else {
            return;
        };
        let is_about_resource = matches!(status.as_u16(), 200..=205 | 300..=303 | 307 | 308)
            || matches!(status.as_u16(), 401..=404 | 410 | 451);
        let is_expired = !copy.terms.is_fresh_at(copy.object.head.age_at(world.host.now()));
        let is_withdrawal = |reason| match reason {
            Unstorable::MissingFile => false,
            Unstorable::SetCookie => !status.is_success(),
            _ => true,
        };
        if terms.is_err_and(is_withdrawal)
            && is_about_resource
            && is_expired
            && copy.terms.stale_if_error.is_some()
            && request.obstacles() == caching::Obstacles::default()
        {
            world.store.drop_if(&self.listing.key.key, entry);
        }
    }

    /// What the readers learn of `answer`, which may be a new head for the entry `freshened`.
    pub(super) fn fill_head(
        &mut self,
        answer: UpstreamResponse,
        tags: Tags,
        terms: Result<Terms, Unstorable>,
        freshened: Option<&Arc<Entry>>,
    ) -> FillHead {
        let is_confirmed = self.stale().zip(freshened).is_some_and(|(it, to)| Arc::ptr_eq(it, to));
        // Each image counts once: where it enters the mesh, and not again when it is confirmed.
        if terms.is_ok() && answer.source == Source::Origin && !is_confirmed {
            self.count_convertible(&answer);
        }
        let sharing = match (terms, answer.privacy) {
            (Ok(terms), _) => Sharing::Variant(self.share_variant(&answer, terms, is_confirmed)),
            (Err(reason), Privacy::Private) => Sharing::Private(reason.as_str()),
            (Err(reason), _) => Sharing::Nobody(reason.as_str()),
        };
        let UpstreamResponse {
            head, body_bytes, trail, source, bypass, privacy, storability, ..
        } = answer;
        let tags = match source {
            Source::Peer(..) if terms.is_ok() => unconfirmed::from_peer(self.world, tags),
            _ => tags,
        };
        FillHead {
            head,
            tags,
            bypass,
            body_bytes,
            trail,
            source,
            sharing,
            is_stored: true,
            revalidated: false,
            is_stale: privacy == Privacy::Stale,
            storability,
            brings: Brings::Whole,
        }
    }

    /// Lets requests for the variant in `answer` find the fill, and returns its key.
    fn share_variant(
        &mut self,
        answer: &UpstreamResponse,
        terms: Terms,
        is_confirmed: bool,
    ) -> CacheKey {
        let FillTask { world, request, .. } = *self;
        let fields = caching::selectors(&answer.head.headers).into_fields();
        // A copy that was only confirmed stays where it is, and so do its slices.
        let stays = is_confirmed && request.variants(&fields).any(|it| it == self.listing.key.key);
        let key =
            if stays { self.listing.key.key } else { request.variant_with(&fields, &answer.head) };
        if !fields.is_empty() {
            if answer.source == Source::Origin {
                sample::with_headers(world, request, key, &answer.head, terms, self.writer.fill());
            }
            versioned::before_signpost(world, request);
            keep::signpost(world, request, fields);
        }
        let is_open_now = match self.expected() {
            Some(expected) => !expected.needs_body(),
            // Under the other two keys, they find it already.
            None => self.listing.is_shared && key != request.key && key != self.listing.key.key,
        };
        if is_open_now {
            self.listing.add_alias(world, key, self.writer.fill());
        }
        key
    }

    /// Drops the copies that look-ups could prefer to the newer `entry` under `key`.
    pub(super) fn drop_replaced(&self, key: CacheKey, entry: &Arc<Entry>) {
        let FillTask { world, request, .. } = *self;
        let is_stored = || world.store.find(&key).is_some_and(|it| Arc::ptr_eq(&it, entry));
        // Without an older copy, or under the key of one, `entry` leaves nothing behind.
        if self.stale().is_none()
            || key == self.listing.key.key
            || key == request.key
            || !is_stored()
        {
            return;
        }
        let fields = lookup::selectors(world, &request.key);
        let is_fresh =
            |it: &CachedResponse| it.terms.is_fresh_at(it.object.head.age_at(world.host.now()));
        let reloaded = self
            .stale()
            .and_then(|it| it.copy())
            .is_some_and(is_fresh)
            .then_some(self.listing.key.key);
        for earlier in request.variants(&fields).take_while(|it| *it != key).chain(reloaded) {
            if let Some(old) = world.store.find(&earlier).filter(|it| !it.is_keepable()) {
                world.store.drop_if(&earlier, &old);
            }
        }
    }

    /// Whether a response for which there is memory is going to be stored. Of one whose length is
    /// unknown, the last one tells.
    fn will_store(&self, fill_head: &FillHead) -> bool {
        let FillTask { world, request, .. } = *self;
        let Sharing::Variant(key) = fill_head.sharing else { return false };
        let is_too_large = fill_head.body_bytes.is_none()
            && world.fills.marks.too_large.has(key, world.host.now());
        !is_too_large && !keep::is_worse(world, request, fill_head.head.status)
    }

    /// The response as it is stored.
    pub(super) fn copy(
        &self,
        fill_head: &FillHead,
        head: &Head,
        terms: Terms,
        body: Vec<Bytes>,
    ) -> CachedResponse {
        let url = self.request.resolved.stored_url.clone();
        let head = self.stored_head(fill_head, head);
        CachedResponse::new(Object::new(url, fill_head.tags.clone(), &head, body), terms)
    }

    /// `head` without the fields that must not be reused.
    pub(super) fn stored_head<'h>(&self, fill_head: &FillHead, head: &'h Head) -> Cow<'h, Head> {
        let resolved = &self.request.resolved;
        let may_withhold = fill_head.storability.is_none_or(|it| it.may_withhold);
        let mut head = match may_withhold.then(|| self.request.reusable(head)).flatten() {
            Some(headers) => Cow::Owned(head.with(headers)),
            None => Cow::Borrowed(head),
        };
        if !resolved.distribution.origin_groups.is_empty()
            && !manifest::may_have_slices(&head.headers)
        {
            stored::take_pool_member(&mut head.to_mut().headers);
        }
        if resolved.viewer_path().is_some() {
            let paths = Vec::from_iter(resolved.earlier_paths());
            stored::set_rewritten_from(&mut head.to_mut().headers, &paths);
        }
        head
    }
}
