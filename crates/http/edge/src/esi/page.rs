//! The fragments of one page, and its limits.
//!
//! A fragment is read completely before any of it is sent, since `alt` or `onerror` may replace it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::future::{Either, ready};
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use http::{Method, StatusCode};
use model::fields::Common;
use model::limits::esi::{
    DEPTH_MAX, FRAGMENT_TIMEOUT, INCLUDES_MAX, PAGE_BYTES_MAX, PAGE_TIMEOUT, PARALLEL_MAX,
};
use model::{Moment, Tier};
use policy::esi::{Include, Part, Source, scan};
use ports::account::Fault;
use ports::{Account, BodyError};
use serve::{Parts, Response, within};

use super::{Context, Pieces, is_template};
use crate::describe::url_in;
use crate::execute::execute;
use crate::refusal::{Refusal, refuse};
use crate::request::{Kind, SentUrl};
use crate::subrequest::{Parent, subrequest};
use crate::{Edge, steps};

const CONTENT_ENCODING: Common = Common::named("content-encoding");

/// Why a page or a fragment is missing.
#[derive(Debug, thiserror::Error)]
pub(super) enum EsiError {
    #[error("an include does not name a URL of this site")]
    Source,
    #[error("a fragment includes itself, or includes are nested more than {DEPTH_MAX} deep")]
    Depth,
    #[error("the page has more than {INCLUDES_MAX} includes")]
    Count,
    #[error("the template and its fragments have more than {PAGE_BYTES_MAX} bytes")]
    Size,
    #[error("a fragment timed out")]
    Timeout,
    #[error("a fragment has the status {0}")]
    Status(StatusCode),
    #[error("the origin sent a template or fragment compressed, or only a part of it")]
    Unreadable,
    #[error("a purge covers a part of the page")]
    Purged,
    #[error(transparent)]
    Body(#[from] BodyError),
}

impl EsiError {
    /// The `detail` in the account of a fragment.
    fn detail(&self) -> &'static str {
        match self {
            EsiError::Source => "esi-source",
            EsiError::Depth | EsiError::Count | EsiError::Size => "esi-limit",
            EsiError::Timeout => "esi-timeout",
            EsiError::Status(_) | EsiError::Unreadable | EsiError::Purged | EsiError::Body(_) => {
                "esi-fragment"
            }
        }
    }
}

/// A page that is being assembled.
pub(super) struct Page {
    edge: Arc<Edge>,
    context: Context,
    began: Moment,
    includes: AtomicUsize,
    bytes: AtomicUsize,
    parts: Parts,
}

impl Page {
    pub(super) fn new(edge: Arc<Edge>, context: Context) -> Arc<Page> {
        let (includes, bytes, parts) = Default::default();
        Arc::new(Page { began: edge.world.host.now(), edge, context, includes, bytes, parts })
    }

    /// What stops the page.
    pub(super) fn parts(&self) -> &Parts {
        &self.parts
    }

    /// The content of a template or fragment. From now on, a purge of it stops the page.
    pub(super) async fn read(&self, mut response: Response) -> Result<Bytes, EsiError> {
        let reserve =
            |bytes| self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= PAGE_BYTES_MAX;
        let content = response.body.collect(reserve).await?.ok_or(EsiError::Size)?;
        response.delivery.join(&self.parts);
        Ok(content)
    }

    /// The pieces of `template`. `sources` has its URL last, after those that include it.
    pub(super) fn expand(self: &Arc<Self>, template: &Bytes, sources: Vec<Source>) -> Pieces {
        let (mut lead, mut includes) = (Vec::new(), Vec::<(Include, Vec<Bytes>)>::new());
        for part in scan(template) {
            match part {
                Part::Text(range) => {
                    let texts = includes.last_mut().map_or(&mut lead, |(_, after)| after);
                    texts.push(template.slice(range));
                }
                Part::Include(_) if includes.len() == INCLUDES_MAX => {
                    return stream::iter([Err(EsiError::Count)]).boxed();
                }
                Part::Include(include) => includes.push((include, Vec::new())),
            }
        }
        let (page, sources) = (self.clone(), Arc::<[Source]>::from(sources));
        let fragments = stream::iter(includes).map(move |(include, after)| {
            let (page, sources) = (page.clone(), sources.clone());
            async move {
                let mut pieces = page.include(&include, &sources).await?;
                pieces.extend(after);
                Ok(pieces)
            }
            .boxed()
        });
        stream::once(ready(Ok(lead))).chain(fragments.buffered(PARALLEL_MAX)).boxed()
    }

    async fn include(
        self: &Arc<Self>,
        include: &Include,
        sources: &[Source],
    ) -> Result<Vec<Bytes>, EsiError> {
        let mut outcome = self.fragment(&include.src, sources).await;
        if let (Err(_), Some(alt)) = (&outcome, &include.alt) {
            outcome = self.fragment(alt, sources).await;
        }
        let is_optional =
            include.is_optional || self.context.resolved.behavior().esi_continue_on_error;
        outcome.or_else(|error| if is_optional { Ok(Vec::new()) } else { Err(error) })
    }

    /// The fragment at `reference`. Only one that fails is in logs and metrics.
    async fn fragment(
        self: &Arc<Self>,
        reference: &str,
        sources: &[Source],
    ) -> Result<Vec<Bytes>, EsiError> {
        if self.includes.fetch_add(1, Ordering::Relaxed) >= INCLUDES_MAX {
            return Err(EsiError::Count);
        }
        let (host, now) = (&*self.edge.world.host, self.edge.world.host.now());
        let mut account = Account::open(now, Tier::Edge, Method::GET);
        let timeout = FRAGMENT_TIMEOUT.min(PAGE_TIMEOUT.saturating_sub(now.since(self.began)));
        let mut load = self.load(reference, sources, &mut account).boxed();
        // Most fragments are hits, which need no timer.
        let outcome = match (&mut load).now_or_never() {
            Some(outcome) => {
                drop(load);
                outcome
            }
            None => match within(host, timeout, load).await {
                Either::Left(outcome) => outcome,
                Either::Right(_) => Err(EsiError::Timeout),
            },
        };
        if let Err(error) = &outcome {
            self.record(account, error);
        }
        outcome
    }

    async fn load(
        self: &Arc<Self>,
        reference: &str,
        sources: &[Source],
        account: &mut Account,
    ) -> Result<Vec<Bytes>, EsiError> {
        let source = sources.last().and_then(|base| base.join(reference));
        let source = source.filter(|it| self.is_ours(it)).ok_or(EsiError::Source)?;
        if sources.len() > DEPTH_MAX || sources.contains(&source) {
            return Err(EsiError::Depth);
        }
        let answered = self.request(&source, account).await;
        let response = answered.unwrap_or_else(|it| refuse(&self.edge.world, &it, account));
        if !matches!(response.status, StatusCode::OK | StatusCode::NO_CONTENT) {
            return Err(EsiError::Status(response.status));
        }
        if response.headers.get(CONTENT_ENCODING).is_some() {
            return Err(EsiError::Unreadable);
        }
        let has_esi = account.target.as_ref().is_some_and(|target| target.behavior().esi);
        let is_nested = has_esi && is_template(&response);
        let content = self.read(response).await?;
        match is_nested {
            true => self.expand(&content, [sources, &[source]].concat()).try_concat().await,
            false => Ok(vec![content]),
        }
    }

    /// The response for a fragment. It takes the steps of a request, but not those of a response.
    async fn request(&self, source: &Source, account: &mut Account) -> Result<Response, Refusal> {
        let Context { resolved: page, parent } = &self.context;
        let Source { authority, path } = source;
        let signature = parent.url.signature.clone();
        let url = SentUrl { host: authority.to_string(), target: path.to_string(), signature };
        let parent = Parent { url, port: authority.port, ..parent.clone() };
        let resolved = url_in(&page.distribution, &authority.host, path.clone());
        account.note(&resolved);
        let mut request = subrequest(parent, Kind::Fragment, resolved);
        account.protocol = Some(request.version);
        let mut progress = steps::Progress::default();
        let mut context = steps::Context::new(&self.edge, &mut request, account, &mut progress);
        let decision = context.decide().await;
        let answered = execute(&self.edge, request, decision, account).await;
        match &mut progress.rules {
            Some(rules) => rules.judge(&self.edge.world, answered, account),
            None => answered,
        }
    }

    fn is_ours(&self, source: &Source) -> bool {
        let (asked, host) = (&self.context.resolved.requested_url, &source.authority.host);
        let state = || self.edge.world.ledger.state();
        *host == asked.host
            || state().distribution_for(host).is_some_and(|it| it.name == asked.distribution)
    }

    /// A fragment that was not requested is recorded with the URL of its page.
    fn record(&self, mut account: Account, error: &EsiError) {
        if account.path.is_none() {
            account.note(&self.context.resolved);
            account.hide_signature();
        }
        account.viewer = self.context.parent.viewer;
        account.scheme = Some(self.context.parent.scheme);
        let status = match error {
            EsiError::Status(status) => *status,
            _ => {
                account.fault = Some(Fault::Ours);
                StatusCode::BAD_GATEWAY
            }
        };
        account.detail = Some(error.detail());
        account.answered(self.edge.world.host.now(), status);
        account.took = account.time_to_head;
        self.edge.world.journal.record(Box::new(account));
    }
}
