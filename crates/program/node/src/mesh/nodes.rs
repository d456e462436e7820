//! Carries queries to peers over the links, and those for this node straight to its handlers.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use follow::Members;
use follow::nodes::Nodes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use membership::Neighbours;
use model::NodeName;
use model::test_switches::scaled;
use tokio::time::timeout;
use transport::{LinkError, Links, Target};
use wire::codec;
use wire::hello::Kind;
use wire::query::{QueryError, Request};

use super::dispatcher::Dispatcher;

pub(crate) struct MeshNodes {
    pub(crate) me: NodeName,
    pub(crate) neighbours: Arc<Neighbours>,
    pub(crate) links: Links,
    pub(crate) dispatcher: Arc<Dispatcher>,
}

impl Nodes for MeshNodes {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        let peers = self.neighbours.peers().into_iter().map(|peer| (peer.name, peer.alive));
        let mut members: BTreeMap<_, _> = peers.collect();
        members.insert(self.me.clone(), true);
        members
    }

    fn call(&self, node: &NodeName, request: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        let peer = (*node != self.me).then(|| Target::Node(node.clone()));
        async move {
            let Some(peer) = peer else {
                let parts = self.dispatcher.parts().map_err(|why| QueryError::Refused(why.0))?;
                return parts.handlers.answer(request.name, &request.body).await;
            };
            let response =
                timeout(scaled(request.limits.timeout), send(&self.links, &peer, &request));
            response.await.unwrap_or(Err(QueryError::Timeout))
        }
        .boxed()
    }
}

async fn send(links: &Links, to: &Target, request: &Request) -> Result<Bytes, QueryError> {
    let call = links.call(to, Kind::Query, request.encode(), scaled(request.limits.timeout));
    let frame = call.await.map_err(reason)?;
    let response = codec::decode::<Result<Bytes, QueryError>>(&frame, frame.len())??;
    let fits = response.len() <= request.limits.response_bytes;
    fits.then_some(response).ok_or(QueryError::Malformed)
}

fn reason(error: LinkError) -> QueryError {
    if let LinkError::Refused(reason) = error {
        QueryError::Refused(reason)
    } else if matches!(error, LinkError::Deadline) {
        QueryError::Timeout
    } else {
        QueryError::Unreachable(error.to_string())
    }
}
