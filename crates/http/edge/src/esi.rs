//! Assembles a page from its template and fragments, at the viewer's edge (ESI).
//!
//! The tiers above hold templates and fragments as ordinary objects. Fragments are requested in
//! parallel, and the page is sent in order as they arrive. A page that is complete at once is sent
//! with its length, and becomes a 502 if a fragment fails; later, a failure breaks it off.

mod page;

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use caching::Coding;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use http::header::CONTENT_ENCODING;
use http::{HeaderMap, Method, StatusCode};
use model::Authority;
use model::fields::stored;
use model::limits::CHUNK_BYTES_MAX;
use policy::esi::Source;
use ports::resolved::Resolved;
use ports::{Account, Body, BodyError, BodyStream, Chunk, body};
use serve::respond::encode;
use serve::{Delivery, Headers, Parts, Response, World};

use crate::Edge;
use crate::refusal::Refusal;
use crate::subrequest::Parent;

use page::{EsiError, Page};

/// What the fragments of a page are requested with.
pub(crate) struct Context {
    pub(crate) resolved: Resolved,
    pub(crate) parent: Parent,
}

/// The next pieces of a page.
type Pieces = BoxStream<'static, Result<Vec<Bytes>, EsiError>>;

impl Context {
    /// The page for `response`, which [is a template](is_template).
    pub(crate) async fn assemble(
        self,
        edge: &Arc<Edge>,
        mut response: Response,
        account: &Account,
    ) -> Result<Response, Refusal> {
        let behavior = self.resolved.behavior();
        let mut headers = std::mem::take(response.headers.unpacked());
        let (status, is_head) = (response.status, account.method == Method::HEAD);
        let refuse = |error: EsiError| Refusal::Esi(error.to_string().into());
        if status == StatusCode::PARTIAL_CONTENT || headers.contains_key(CONTENT_ENCODING) {
            return Err(refuse(EsiError::Unreadable));
        }
        stored::remove_internal(&mut headers);
        caching::set_assembled(&mut headers, &behavior.cache_policy);
        let coding = self.negotiate(&edge.world, status, &mut headers);
        if is_head {
            return Ok(Response::new(status, headers, Body::Empty));
        }
        let Resolved { requested_url, .. } = &self.resolved;
        let authority = Authority { host: requested_url.host.clone(), port: self.parent.port };
        let source = Source { authority, path: requested_url.path.clone() };
        let page = Page::new(edge.clone(), self);
        let template = page.read(response).await.map_err(refuse)?;
        let parts = page.parts().clone();
        let body = body(page.expand(&template, vec![source]), &parts).await.map_err(refuse)?;
        let body = match coding {
            Some(coding) => compressed(&edge.world, body, coding),
            None => body,
        };
        let delivery = Delivery::of_page(parts);
        Ok(Response { status, headers: headers.into(), body, delivery })
    }

    /// The coding in which the page is sent, if it is compressed. Sets the headers for it.
    fn negotiate(
        &self,
        world: &World,
        status: StatusCode,
        headers: &mut HeaderMap,
    ) -> Option<Coding> {
        let behavior = self.resolved.behavior();
        let may_compress = behavior.compress && world.encoders.is_some();
        caching::encodable(status, headers, None).ok().filter(|()| may_compress)?;
        caching::add_vary(headers);
        // Any fragment may be private.
        let coding = caching::negotiate(&self.parent.headers, &behavior.cache_policy);
        let coding = coding.filter(|_| !caching::is_cross_site(&self.parent.headers))?;
        caching::encode_fields(headers, coding);
        Some(coding)
    }
}

/// Whether `response` has the mark of a template. No prepared head has it.
pub(crate) fn is_template(response: &Response) -> bool {
    matches!(&response.headers, Headers::Map(headers) if stored::is_template(headers))
}

/// The body of a page: complete if it is small and needs no waiting, or else a stream.
async fn body(mut pieces: Pieces, parts: &Parts) -> Result<Body, EsiError> {
    let mut ready = Vec::new();
    let is_complete = loop {
        match poll_fn(|context| Poll::Ready(pieces.poll_next_unpin(context))).await {
            Poll::Ready(Some(more)) => ready.extend(more?),
            Poll::Ready(None) => break true,
            Poll::Pending => break false,
        }
    };
    let bytes = ready.iter().map(|piece| piece.len() as u64).sum();
    Ok(match is_complete {
        true if bytes == 0 => Body::Empty,
        true if bytes <= CHUNK_BYTES_MAX as u64 => Body::Whole { chunks: ready.into(), bytes },
        true => Body::Stream {
            stream: guarded(stream::iter([Ok(ready)]).boxed(), parts),
            bytes: Some(bytes),
        },
        false => {
            let pieces = stream::iter([Ok(ready)]).chain(pieces).boxed();
            Body::Stream { stream: guarded(pieces, parts), bytes: None }
        }
    })
}

/// The pieces as chunks, until a purge covers one of the `parts` (rule R21).
fn guarded(pieces: Pieces, parts: &Parts) -> BodyStream {
    let split = |pieces: Vec<Bytes>| {
        let whole = body::joined(pieces);
        let starts = (0..whole.len()).step_by(CHUNK_BYTES_MAX);
        stream::iter(
            starts.map(move |at| Ok(whole.slice(at..whole.len().min(at + CHUNK_BYTES_MAX)))),
        )
    };
    let (mut chunks, parts) = (Some(pieces.map_ok(split).try_flatten()), parts.clone());
    stream::poll_fn(move |context| {
        let Some(rest) = &mut chunks else { return Poll::Ready(None) };
        let error = match rest.poll_next_unpin(context) {
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Ready(Some(Err(error))) => error,
            _ if parts.poll(context).is_ready() => EsiError::Purged,
            Poll::Ready(Some(Ok(chunk))) => return Poll::Ready(Some(Ok(Chunk::Data(chunk)))),
            Poll::Pending => return Poll::Pending,
        };
        chunks = None;
        Poll::Ready(Some(Err(BodyError::Broken(format!("ESI: {error}")))))
    })
    .boxed()
}

/// The encoder flushes after each chunk, so a complete page is given to it in one.
fn compressed(world: &World, body: Body, coding: Coding) -> Body {
    let plain = match body {
        Body::Whole { chunks, .. } => Body::from_bytes(chunks.concat().into()),
        Body::Empty | Body::Stream { .. } => body,
    };
    Body::Stream { stream: encode::stream(world, plain.into_stream(), coding), bytes: None }
}
