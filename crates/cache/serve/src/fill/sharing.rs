//! Decides who else may get a response of the origin.
//!
//! A public file that it has sent for credentials is held, until it has confirmed that for a request
//! without them. A response whose lifetime is a guess only answers requests like its own.

use std::mem;
use std::time::Duration;

use caching::confirm::{self, Confirmation};
use caching::{Storability, Unstorable, Validators};
use futures_util::FutureExt;
use futures_util::future::Either;
use http::StatusCode;
use http::header::{ACCEPT, CONTENT_TYPE, SET_COOKIE};
use model::fields::remove_where;
use model::fields::stored::{self, Anonymous};
use model::limits::origins::RELOAD_TIMEOUT;
use model::limits::{COMPARISON_WAIT, COOKIE_COMPARISON_MEMORY};
use model::object::Head;
use model::tag::CREDENTIALED;
use ports::Body;
use wire::exchange::Privacy;

use super::{FillTask, sample};
use crate::cache::lookup;
use crate::cache_request::CacheRequest;
use crate::limits::comparisons;
use crate::origin::{self, Known};
use crate::race::within;
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::world::comparison::{Comparison, Subject};

/// How much longer than the file itself its confirmation may take. An origin that has one worker
/// does not answer while the file is held.
const CONFIRMATION_SLACK: Duration = Duration::from_secs(1);

impl FillTask<'_> {
    pub(super) async fn decide_sharing(&mut self, answer: &mut UpstreamResponse) {
        let request = self.request;
        // A folder says itself that credentials make no difference.
        let needs_proof = answer.privacy != Privacy::Shared;
        if answer.head.status == StatusCode::NOT_MODIFIED {
            let copy = self.stale().and_then(|entry| entry.copy());
            let is_unconfirmed = copy.is_some_and(|it| it.object.tags.is_unconfirmed());
            if needs_proof && request.has_credentials() || is_unconfirmed {
                let is_shared = Box::pin(self.confirm_copy(answer)).await.is_some();
                // Not even this viewer may get a copy that was perhaps made for another.
                self.revalidation.take_if(|_| is_unconfirmed && !is_shared);
            }
            return;
        }
        let Head { status, headers, .. } = &answer.head;
        let storability =
            *answer.storability.get_or_insert_with(|| request.storability(*status, headers));
        if storability.is_guessed {
            self.restrict(&mut answer.head, &storability);
        } else if needs_proof
            && storability.is_public
            && is_confirmable(request, &answer.head, &storability)
        {
            Box::pin(self.confirm_file(answer)).await;
        }
    }

    /// Lets the origin's response with `head` only answer requests like this one, if its lifetime is
    /// a guess: nobody has said that it is the same for others.
    pub(super) fn restrict(&self, head: &mut Head, storability: &Storability) {
        if !storability.is_guessed || storability.anonymous.is_err() {
            return;
        }
        let is_page = confirm::is_page(&head.headers);
        let is_asset = !is_page && self.request.shared().is_for_subresource();
        // Text, or any type at the URL of a page, may be the answer to another `Accept`.
        let is_negotiated = || {
            head.headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/"))
                || lookup::selectors(self.world, &self.request.key).contains(&ACCEPT)
        };
        if is_page || !head.status.is_success() || !is_asset && is_negotiated() {
            let mut names = caching::implicit_vary(&head.headers);
            names.push(ACCEPT);
            stored::set_implicit_vary(&mut head.headers, &names);
        }
        let is_compared = self.expected().is_some_and(|it| !it.is_refresh());
        let kind = if is_compared { Anonymous::Compared } else { Anonymous::Uncompared };
        if head.status.is_success() && !is_asset && !self.request.obstacles().has_credentials() {
            stored::set_anonymous(&mut head.headers, kind);
        }
    }

    /// Makes `held` a shared response, with the headers that a stranger gets, if it is the same file.
    async fn confirm_file(&mut self, held: &mut UpstreamResponse) {
        let FillTask { world, request, .. } = *self;
        // Its place at the origin is free for the confirmation then.
        if let Some(bytes @ ..=sample::READ_AHEAD_BYTES) = held.body_bytes
            && let Body::Stream { .. } = held.body
        {
            let body = mem::replace(&mut held.body, Body::Empty).into_stream();
            let stream = sample::read_ahead(body, bytes).await;
            held.body = Body::Stream { stream, bytes: Some(bytes) };
        }
        let Some((mut head, answer)) = confirmed(world, request, &held.head, &held.head).await
        else {
            return;
        };
        stored::set_implicit_vary(&mut head.headers, &caching::implicit_vary(&answer.head.headers));
        caching::remove_tag(&mut head.headers, CREDENTIALED);
        held.head = head;
        held.storability = None;
        held.privacy = Privacy::Shared;
    }

    /// The same for the stale copy, which `answer` has confirmed for this request.
    async fn confirm_copy(&mut self, answer: &mut UpstreamResponse) -> Option<()> {
        let FillTask { world, request, .. } = *self;
        let copy = self.stale()?.copy()?;
        let old = copy.object.head.unpacked();
        let new = caching::freshen(&old, &answer.head);
        let storability = request.storability(new.status, &new.headers);
        let is_unconfirmed = copy.object.tags.is_unconfirmed();
        let is_due = (storability.is_public || is_unconfirmed)
            && is_confirmable(request, &new, &storability);
        if !caching::matches(&old.headers, &answer.head.headers) {
            return None;
        } else if is_unconfirmed && request.terms_by(&storability).is_ok() {
            Box::pin(complete(world, request, &old, &mut answer.head)).await?;
        } else if !is_due {
            return None;
        } else if !is_unconfirmed && storability.anonymous.is_ok_and(|it| !it.serves_unvalidated())
        {
            // Every viewer has the origin confirm this copy for itself.
            remove_where(&mut answer.head.headers, |name| !confirm::is_impersonal(name));
        } else {
            let (_, theirs) = confirmed(world, request, &old, &answer.head).await?;
            take_headers(&mut answer.head, theirs.head);
        }
        answer.storability = None;
        answer.privacy = Privacy::Shared;
        Some(())
    }
}

/// Gives `answer`, a 304 that is for everybody, all headers that the copy with `old` may keep.
async fn complete(
    world: &World,
    request: &CacheRequest,
    old: &Head,
    answer: &mut Head,
) -> Option<()> {
    let is_same = |head: &Head| {
        let found = confirm::confirm(&old.headers, head.status, &head.headers, true);
        matches!(found, Confirmation::Same(_))
    };
    confirm::is_file(old.status, &old.headers).then_some(())?;
    if !is_same(answer) {
        let whole = CacheRequest { slice: None, interim: None, ..request.clone() };
        let theirs = ask_again(world, &whole, Known::Body, answer).await?;
        take_headers(answer, Some(theirs.head).filter(is_same)?);
    }
    Some(())
}

/// Replaces the headers of the 304 `own`. The viewer's session must not become a stranger's.
fn take_headers(own: &mut Head, theirs: Head) {
    own.as_of = own.as_of.min(theirs.as_of);
    own.headers = theirs.headers;
    own.headers.remove(SET_COOKIE);
}

/// Whether `head` is that of a file which only the request's credentials keep from being stored.
fn is_confirmable(request: &CacheRequest, head: &Head, storability: &Storability) -> bool {
    matches!(request.terms_by(storability), Err(Unstorable::Cookie | Unstorable::Authorization))
        && (head.status == StatusCode::OK || request.slice.is_some())
        && confirm::is_file(head.status, &head.headers)
        && !head.headers.contains_key(SET_COOKIE)
        && storability.anonymous.is_ok()
}

/// Asks for the file `held` without credentials. If it is the same, returns its head for everybody,
/// and the answer. The origin has just sent `last`, which tells how long it takes.
async fn confirmed(
    world: &World,
    request: &CacheRequest,
    held: &Head,
    last: &Head,
) -> Option<(Head, Box<UpstreamResponse>)> {
    let key = (sample::variant(world, request, held), Subject::Credentials);
    let marks = &world.fills.marks.comparisons;
    if let Some(Comparison::Different) = marks.get(key, world.host.now()) {
        return None;
    }
    let anonymous = CacheRequest { slice: None, interim: None, ..request.clone() };
    let anonymous = anonymous.without_credentials().at_member_of(&last.headers);
    let mut permit = comparisons::permit_for_file(world, &anonymous).await?;
    let mut validators = Validators::of(&held.headers);
    validators.last_modified.take_if(|_| validators.etag.is_some());
    for known in [Known::Copy(&validators), Known::Body] {
        let follows_304 = matches!(known, Known::Body);
        let answer = ask_again(world, &anonymous, known, last).await?;
        let Head { status, headers, as_of, .. } = &answer.head;
        // These say nothing about credentials.
        if status.is_server_error() || matches!(status.as_u16(), 405 | 429) {
            return None;
        }
        permit.answered(*status);
        match confirm::confirm(&held.headers, *status, headers, follows_304) {
            Confirmation::Same(headers) => {
                let head = Head { as_of: held.as_of.min(*as_of), ..held.with(headers) };
                return anonymous.terms(&head).is_ok().then_some((head, answer));
            }
            Confirmation::Incomplete => {}
            Confirmation::Unproven => return None,
            Confirmation::Different => {
                let memory = sample::memory(request, held).unwrap_or(COOKIE_COMPARISON_MEMORY);
                sample::note(world, key, Comparison::Different, memory);
                return None;
            }
        }
    }
    None
}

/// Sends `request` to the origin, whose `last` response tells how long that takes.
async fn ask_again(
    world: &World,
    request: &CacheRequest,
    known: Known<'_>,
    last: &Head,
) -> Option<Box<UpstreamResponse>> {
    let mut timeout = last.received_at.since(last.requested_at) * 2 + CONFIRMATION_SLACK;
    let directives = request.directives();
    // A reload must have its response before it settles for the old copy.
    if directives.no_cache || directives.max_age.is_some() {
        let waited = world.host.now().since(request.arrived_at) + CONFIRMATION_SLACK;
        timeout = timeout.min(RELOAD_TIMEOUT.checked_sub(waited)?);
    }
    let asked = origin::ask(world, request, known, None).boxed();
    match within(&*world.host, timeout.min(COMPARISON_WAIT), asked).await {
        Either::Left(answer) => answer.ok(),
        Either::Right(_) => None,
    }
}
