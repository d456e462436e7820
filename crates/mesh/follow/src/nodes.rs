//! Sends typed queries to one node or to all, and routes incoming ones to their handlers.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt, StreamExt, stream};
use model::NodeName;
use wire::codec;
use wire::query::{Query, QueryError, Request};

/// Nodes that are queried at once.
const CONCURRENCY: usize = 32;

/// The response of each member, or why there is none.
pub type Responses<T> = BTreeMap<NodeName, Result<T, QueryError>>;

/// The port to all members of the mesh, including this node.
pub trait Nodes: Send + Sync {
    /// All members, and whether each seems alive.
    fn members(&self) -> BTreeMap<NodeName, bool>;
    /// Returns the encoded response. Enforces the request's limits if `node` is a peer.
    fn call(&self, node: &NodeName, request: Request) -> BoxFuture<'_, Result<Bytes, QueryError>>;
}

impl dyn Nodes + '_ {
    /// Queries one node.
    pub async fn ask<Q: Query>(
        &self,
        node: &NodeName,
        query: &Q,
    ) -> Result<Q::Response, QueryError> {
        let response = self.call(node, Request::of(query)).await?;
        Ok(codec::decode(&response, response.len())?)
    }

    /// Queries all live members.
    pub async fn ask_all<Q: Query>(&self, query: &Q) -> Responses<Q::Response> {
        self.for_each(|node| async move { self.ask(&node, query).await }).await
    }

    /// Runs `ask` for all live members, for results that take several queries.
    pub async fn for_each<T, F>(&self, ask: impl Fn(NodeName) -> F) -> Responses<T>
    where
        T: Send,
        F: Future<Output = Result<T, QueryError>> + Send,
    {
        let members = self.members();
        let mut responses = Responses::new();
        for node in members.keys() {
            responses.insert(node.clone(), Err(QueryError::Down));
        }
        let mut pending = Vec::new();
        for (node, response) in &mut responses {
            if members[node] {
                let query = ask(node.clone());
                pending.push(async move { *response = query.await }.boxed());
            }
        }
        run_all(pending).await;
        responses
    }
}

/// Runs `queries` concurrently. They are boxed so that this is compiled once for all types.
fn run_all(queries: Vec<BoxFuture<'_, ()>>) -> BoxFuture<'_, ()> {
    stream::iter(queries).buffer_unordered(CONCURRENCY).collect::<()>().boxed()
}

type Answer = BoxFuture<'static, Result<Bytes, QueryError>>;
type Handler = Box<dyn Fn(&[u8]) -> Answer + Send + Sync>;

/// The queries that a node answers, by name.
#[derive(Default)]
pub struct Handlers(BTreeMap<&'static str, Handler>);

impl Handlers {
    /// Registers the handler of `Q`, which gets `state` with each query.
    pub fn add<S, Q, F>(&mut self, state: &Arc<S>, handler: fn(Arc<S>, Q) -> F)
    where
        S: Send + Sync + 'static,
        Q: Query,
        F: Future<Output = Result<Q::Response, QueryError>> + Send + 'static,
    {
        let state = state.clone();
        let erased = move |body: &[u8]| {
            let query = codec::decode(body, Q::LIMITS.request_bytes);
            let response = query.map(|query| handler(state.clone(), query));
            async move { Ok(codec::encode(&response?.await?)) }.boxed()
        };
        let previous = self.0.insert(Q::NAME, Box::new(erased));
        assert!(previous.is_none(), "two handlers for the query {}", Q::NAME);
    }

    /// Decodes a query, runs its handler, and encodes the response.
    pub fn answer(&self, name: &str, body: &[u8]) -> Answer {
        match self.0.get(name) {
            Some(handler) => handler(body),
            None => ready(Err(QueryError::Unsupported)).boxed(),
        }
    }
}
