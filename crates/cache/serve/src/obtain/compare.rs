//! Finds out whether a viewer's credentials or its own headers make a difference to a response.
//! The node that has a [`Sample`] fetches the response once without them. If that is the
//! same, it serves all viewers. A sample itself is never shared.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use http::header::{ACCEPT_ENCODING, ORIGIN};
use http::{HeaderName, Method};
use model::CacheKey;
use model::fields::stored::{self, CONTEXT};
use model::limits::{COMPARISON_WAIT, COOKIE_COMPARISON_MEMORY, HIT_FOR_MISS, OBJECT_BYTES_MAX};
use ports::{Account, CachedResponse, Entry};

use super::collapse;
use crate::buffer::reader::discard;
use crate::buffer::{Brings, Sharing};
use crate::cache::keep;
use crate::cache::lookup::{self, Found};
use crate::cache_request::CacheRequest;
use crate::fill::{Resources, sample};
use crate::limits::comparisons::{self, BACKGROUND_WAIT, ComparisonPermit, VIEWER_WAIT};
use crate::world::World;
use crate::world::comparison::{Comparison, Digest, Expected, Sample, Subject};
use crate::world::marks::Credentials;

/// Starts or joins the comparison after which a copy may answer `request`, which cannot use what
/// was `found`. Returns how long the request waits for it.
pub(super) fn begin(
    world: &Arc<World>,
    request: &CacheRequest,
    found: &Found,
) -> Option<(BoxFuture<'static, ()>, Duration)> {
    let for_credentials = request.has_credentials().then_some((found.key, Subject::Credentials));
    let for_headers = (found.signpost.is_some() && found.copy.is_none())
        .then_some((request.key, Subject::Headers));
    for_credentials.into_iter().chain(for_headers).find_map(|key| {
        let result = join_or_start(world, request, found, key)?;
        let timeout = match key.1 == Subject::Headers || request.shared().is_for_subresource() {
            true => COMPARISON_WAIT,
            false => request.behavior().cache_policy.collapse_timeout().min(COMPARISON_WAIT),
        };
        Some((result, timeout))
    })
}

fn join_or_start(
    world: &Arc<World>,
    request: &CacheRequest,
    found: &Found,
    key @ (_, subject): (CacheKey, Subject),
) -> Option<BoxFuture<'static, ()>> {
    let mut result = None;
    let start = |known: Option<&Comparison>| {
        let (sample, running) = match known.filter(|_| !request.directives().no_cache)?.clone() {
            Comparison::Due(sample) => (Some(sample), None),
            Comparison::Running(sample, running) => (sample, Some(running)),
            Comparison::Same if found.copy.is_some() => (None, None),
            Comparison::Same | Comparison::Different => return None,
        };
        let fields = lookup::selectors(world, &request.key);
        let mut request = match (subject, sample.as_deref()) {
            (Subject::Headers, own) => without_headers(request, found, &fields, own?)?,
            (Subject::Credentials, own) => {
                without_credentials(request, &fields, own.filter(|_| running.is_none()))?
            }
        };
        request.headers.metadata.pool_member = sample.as_ref().and_then(|it| it.pool_member);
        if let Some(sample) = sample.as_ref().filter(|_| request.has_slots(&fields)) {
            request.headers.set(ACCEPT_ENCODING, sample.accept_encoding.clone());
        }
        result = running;
        result.is_none().then(|| {
            let job = Job { world: world.clone(), request, key, sample: sample.clone() };
            Comparison::Running(sample, result.insert(job.run(VIEWER_WAIT).shared()).clone())
        })
    };
    if world.fills.marks.comparisons.update(key, world.host.now(), ttl(subject), start) {
        world.host.spawn(result.clone()?.boxed());
    }
    Some(result?.boxed())
}

/// The request to compare with, unless `request` is by the viewer of `sample`.
fn without_credentials(
    request: &CacheRequest,
    fields: &[HeaderName],
    sample: Option<&Sample>,
) -> Option<CacheRequest> {
    let is_other = sample.is_none_or(|it| it.viewer != sample::viewer(request))
        && request.obstacles().has_credentials();
    let slice = request.slice;
    is_other.then(|| CacheRequest { slice, ..sample::anonymous(request, fields, &[CONTEXT]) })
}

/// The same, if `request` would get a third copy beside that of `sample` and the anonymous one.
fn without_headers(
    request: &CacheRequest,
    found: &Found,
    fields: &[HeaderName],
    sample: &Sample,
) -> Option<CacheRequest> {
    let is_new = |name: &HeaderName| !fields.contains(name) && name != ORIGIN;
    let is_third = ![sample.viewer, sample.anonymous_key].contains(&found.key)
        || sample.names != [CONTEXT] && request.shared().selecting().iter().any(is_new);
    let anonymous = is_third.then(|| sample::anonymous(request, fields, &sample.names));
    anonymous.filter(|it| it.variant_by(fields, &it.headers) == sample.anonymous_key)
}

/// How long a result is remembered.
fn ttl(subject: Subject) -> Duration {
    match subject {
        Subject::Credentials => COOKIE_COMPARISON_MEMORY,
        Subject::Headers => HIT_FOR_MISS,
    }
}

/// One comparison, or without a sample the refresh of a copy that was found the same.
struct Job {
    world: Arc<World>,
    /// Without what may make a difference.
    request: CacheRequest,
    key: (CacheKey, Subject),
    sample: Option<Arc<Sample>>,
}

impl Job {
    /// Waits for at most `wait` for the other comparisons under the viewer's address.
    fn run(mut self, wait: Duration) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if self.key.1 == Subject::Headers {
                let is_same = self.share_for_all_values().await.is_some();
                return self.note((!is_same).then_some(Comparison::Different));
            }
            let mut digest = None;
            if let Some(sample) = &self.sample {
                let Some(known) = sample.digest.clone().await else { return self.note(None) };
                digest = Some(known);
            }
            self.request.slice.take_if(|_| matches!(digest, Some(Digest::Whole(..))));
            if let Some(permit) = self.permit(wait).await {
                return self.share_despite_credentials(Expected::new(digest), permit).await;
            }
            match wait {
                VIEWER_WAIT => self.world.host.clone().spawn(self.run(BACKGROUND_WAIT)),
                // It is left to a later viewer.
                _ => self.note(Some(self.sample.clone().map_or(Comparison::Same, Comparison::Due))),
            }
        })
    }

    async fn permit(&self, wait: Duration) -> Option<ComparisonPermit<'_>> {
        let Job { world, request, sample, .. } = self;
        let is_refused = sample.is_some() && comparisons::is_directory_refused(world, request);
        if is_refused { None } else { comparisons::permit(world, request, wait).await }
    }

    async fn share_despite_credentials(
        &self,
        expected: Arc<Expected>,
        permit: ComparisonPermit<'_>,
    ) {
        match self.store_if_expected(&expected, permit).await {
            _ if expected.differs() => self.note(Some(Comparison::Different)),
            Some((variant, lifetime)) => {
                let marks = &self.world.fills.marks;
                let ttl = ttl(Subject::Credentials).saturating_add(lifetime);
                self.note(None);
                let now = self.world.host.now();
                marks.comparisons.set((variant, Subject::Credentials), Comparison::Same, now, ttl);
                for credentials in [Credentials::Cookie, Credentials::Authorization] {
                    marks.uncacheable.clear((self.key.0, credentials));
                }
            }
            None => self.note(expected.is_refresh().then_some(Comparison::Same)),
        }
    }

    /// Any copy would answer viewers with credentials, so the fill checks the response before it stores
    /// it. Returns the key and the lifetime of the copy.
    async fn store_if_expected(
        &self,
        expected: &Arc<Expected>,
        mut permit: ComparisonPermit<'_>,
    ) -> Option<(CacheKey, Duration)> {
        let Job { world, request, .. } = self;
        let found = lookup::find(world, request);
        let lead = collapse::wanted(world, request, &found).lead_alone(world);
        let own = Box::new(request.clone());
        let reader =
            collapse::start(world, own, lead, &found, Some(expected.clone()), Resources::default());
        let fill_head = reader.head().await.ok()??;
        match fill_head.head.status.as_u16() {
            // Without a sample, nothing says that the viewer's own request would fare better.
            400 | 404 | 410 | 416 if expected.is_refresh() => {}
            _ => permit.answered(fill_head.head.status),
        }
        drop(permit);
        let Sharing::Variant(key) = fill_head.sharing else { return None };
        let lifetime = request.anonymous_terms(&fill_head.head).ok()?.lifetime;
        if expected.needs_body() {
            discard(reader.boxed(), OBJECT_BYTES_MAX).await;
            lookup::find(world, request).copy?;
        } else if let Brings::Slices(_, Some(download)) = fill_head.brings.clone() {
            // A download ends with its last reader, and the waiting requests have yet to find it.
            let pause = world.host.sleep(COMPARISON_WAIT);
            world.host.spawn(pause.map(move |()| drop(download)).boxed());
        }
        Some((key, lifetime))
    }

    /// The response without the headers is an ordinary variant, which may be cached already. If it
    /// is the expected one, they no longer select it.
    async fn share_for_all_values(&self) -> Option<()> {
        let mut permit = self.permit(VIEWER_WAIT).await?;
        let Job { world, request, sample: Some(sample), .. } = self else { return None };
        let mut account = Account::open(world.host.now(), request.tier, Method::GET);
        let response = super::run(world, request, false, &mut account).await.ok()?;
        permit.answered(response.head().status);
        drop(permit);
        let body = response.is_shared().then(|| response.into_body(world))?;
        discard(body.into_stream(), OBJECT_BYTES_MAX).await;
        let expected = sample.digest.clone().await?;
        let is_same = |entry: &Arc<Entry>| Digest::of_entry(entry) == Some(expected);
        let entry = lookup::find(world, request).copy.filter(is_same)?;
        let CachedResponse { object, terms, born_at, .. } = entry.copy()?;
        let mut head = object.head.unpacked();
        let mut implicit = caching::implicit_vary(&head.headers);
        implicit.retain(|name| !sample.names.contains(name));
        stored::set_implicit_vary(&mut head.headers, &implicit);
        let shared = entry.under(&head, object.tags.clone(), *terms, *born_at);
        keep::or_drop(world, request, request.variant(&head), shared);
        let fields = caching::selectors(&head.headers).into_fields();
        if !fields.is_empty() {
            keep::signpost(world, request, fields);
        }
        Some(())
    }

    fn note(&self, result: Option<Comparison>) {
        let marks = &self.world.fills.marks.comparisons;
        let ttl = match (&result, &self.sample) {
            (Some(Comparison::Different), Some(sample)) => sample.memory,
            _ => ttl(self.key.1),
        };
        match result {
            Some(result) => marks.set(self.key, result, self.world.host.now(), ttl),
            None => marks.clear(self.key),
        }
    }
}
