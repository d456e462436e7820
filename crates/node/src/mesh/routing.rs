//! Questions between nodes about the way of viewers to edges.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{DistributionName, NodeName};
use transport::{Links, Refused};
use wire::hello::Kind;
use wire::routing::{Ask, Route, Told};

use crate::mesh::poll::{self, Question};
use crate::routing::guide::Guide;
use crate::routing::measurements::Measurements;

/// How long a node may take.
const PATIENCE: Duration = Duration::from_secs(3);

/// Knows the way to edges, as this node sees it.
#[derive(Clone)]
pub(crate) struct Routing {
    /// What this node has measured.
    pub(crate) measurements: Arc<Measurements>,
    /// Where it would send viewers.
    pub(crate) guide: Arc<Guide>,
    /// What became of DNS queries.
    pub(crate) queries: Arc<dns::Counts>,
}

impl Routing {
    /// Answers a peer.
    pub(crate) fn answer(&self, question: &[u8]) -> Result<Bytes, Refused> {
        let told = match Ask::decode(question).map_err(|error| Refused(error.to_string()))? {
            Ask::Distances { since, paths } => {
                Told::Distances(self.measurements.distances(since, paths))
            }
            Ask::Route(viewer, distribution) => {
                Told::Route(self.guide.explain(viewer, &distribution))
            }
        };
        Ok(told.encode())
    }

    /// Where a viewer is sent: by a node that answers DNS queries, if there is one, since only
    /// those know what edges have measured.
    pub(crate) async fn route(
        &self,
        links: &Links,
        viewer: IpAddr,
        distribution: DistributionName,
    ) -> Result<Route, String> {
        let facts = self.guide.gossip.facts();
        let servers =
            facts.iter().filter(|(_, (said, is_alive))| *is_alive && !said.name_server.is_empty());
        let servers: Vec<&NodeName> = servers.map(|(name, _)| name).collect();
        let is_own = servers.contains(&&self.guide.me.name);
        let other = servers.first().filter(|_| !is_own);
        if let Some(name) = other {
            let message = Ask::Route(viewer, distribution.clone()).encode();
            let question = Question { kind: Kind::Routing, message, patience: PATIENCE };
            if let Some(Told::Route(route)) = poll::ask(links, name, &question, Told::decode).await
            {
                return route;
            }
        }
        self.guide.explain(viewer, &distribution)
    }
}
