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
use http::header::{ACCEPT, SET_COOKIE};
use model::fields::{remove_where, stored};
use model::limits::{COMPARISON_WAIT, COOKIE_COMPARISON_MEMORY};
use model::object::Head;
use model::tag::CREDENTIALED;
use ports::Body;
use wire::exchange::Privacy;

use super::{FillTask, sample};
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
        if answer.head.status == StatusCode::NOT_MODIFIED {
            if request.has_credentials() {
                Box::pin(self.confirm_copy(answer)).await;
            }
            return;
        }
        let Head { status, headers, .. } = &answer.head;
        let storability =
            *answer.storability.get_or_insert_with(|| request.storability(*status, headers));
        if storability.is_guessed {
            self.restrict(&mut answer.head, &storability);
        } else if storability.is_public && is_confirmable(request, &answer.head, &storability) {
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
        if is_page || !head.status.is_success() {
            let mut names = caching::implicit_vary(&head.headers);
            names.push(ACCEPT);
            stored::set_implicit_vary(&mut head.headers, &names);
        }
        let is_asset = !is_page && self.request.shared().is_for_subresource();
        let is_compared = self.expected().is_some_and(|it| !it.is_refresh());
        let is_anonymous = || !self.request.obstacles().has_credentials();
        if head.status.is_success() && !is_asset && !is_compared && is_anonymous() {
            stored::set_anonymous(&mut head.headers);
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

    /// The same for the stale copy, which `answer` has confirmed for credentials.
    async fn confirm_copy(&mut self, answer: &mut UpstreamResponse) {
        let FillTask { world, request, .. } = *self;
        let Some(copy) = self.stale().and_then(|entry| entry.copy()) else { return };
        let old = copy.object.head.unpacked();
        let new = caching::freshen(&old, &answer.head);
        let storability = request.storability(new.status, &new.headers);
        let is_unconfirmed = copy.object.tags.is_unconfirmed();
        let is_due = (storability.is_public || is_unconfirmed)
            && caching::matches(&old.headers, &answer.head.headers)
            && is_confirmable(request, &new, &storability);
        if !is_due {
            return;
        }
        if !is_unconfirmed && storability.anonymous.is_ok_and(|it| !it.serves_unvalidated()) {
            // Every viewer has the origin confirm this copy for itself.
            remove_where(&mut answer.head.headers, |name| !confirm::is_impersonal(name));
        } else if let Some((head, theirs)) = confirmed(world, request, &old, &answer.head).await {
            answer.head.as_of = head.as_of.min(answer.head.as_of);
            answer.head.headers = theirs.head.headers;
            answer.head.headers.remove(SET_COOKIE);
        } else {
            return;
        }
        answer.storability = None;
        answer.privacy = Privacy::Shared;
    }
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
    let timeout = last.received_at.since(last.requested_at) * 2 + CONFIRMATION_SLACK;
    let mut validators = Validators::of(&held.headers);
    validators.last_modified.take_if(|_| validators.etag.is_some());
    for known in [Known::Copy(&validators), Known::Body] {
        let asked = origin::ask(world, &anonymous, known, None).boxed();
        let Either::Left(Ok(answer)) =
            within(&*world.host, timeout.min(COMPARISON_WAIT), asked).await
        else {
            return None;
        };
        let Head { status, headers, as_of, .. } = &answer.head;
        // These say nothing about credentials.
        if status.is_server_error() || matches!(status.as_u16(), 405 | 429) {
            return None;
        }
        permit.answered(*status);
        match confirm::confirm(&held.headers, *status, headers) {
            Confirmation::Same(headers) => {
                let head = Head { as_of: held.as_of.min(*as_of), ..held.with(headers) };
                return anonymous.terms(&head).is_ok().then_some((head, answer));
            }
            Confirmation::Incomplete => {}
            Confirmation::Different => {
                let memory = sample::memory(request, held).unwrap_or(COOKIE_COMPARISON_MEMORY);
                sample::note(world, key, Comparison::Different, memory);
                return None;
            }
        }
    }
    None
}
