//! What all connections to origins share: the known names, the settings for TLS, and the addresses
//! that are forbidden.

use std::collections::BTreeMap;
use std::sync::Arc;

use flow::Bounds;
use futures_util::future::BoxFuture;
use http_core::TcpCongestion;
use model::purging::Digest;
use model::{NodeName, Origin};
use parking_lot::Mutex;
use policy::sigv4::AccessKey;
use ports::{OriginAnswer, OriginRequest};
use rustls::client::ResolvesClientCert;
use text::aws::AwsCredentials;
use wire::origins::Endpoint;

use crate::names::Names;
use crate::stream::Relayed;
use crate::tls::Tls;

/// Connects to origins through other nodes and connectors.
pub trait Relay: std::fmt::Debug + Send + Sync {
    /// A connection to the origin with this `domain_name`, `port` and `via`; `None` if this node is
    /// to make it itself. An error is a sentence for operators.
    fn open<'a>(
        &'a self,
        domain_name: &'a str,
        port: u16,
        via: &'a [NodeName],
        is_websocket: bool,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Relayed>>, String>>;

    /// The 304 of a folder of this node, if that is known without a connection and without waiting.
    fn revalidate(&self, origin: &Origin, request: &mut OriginRequest) -> Option<OriginAnswer> {
        let _ = (origin, request);
        None
    }

    /// Waits while all nodes of `via` that could connect are restarting. That has a limit of its own.
    fn wait_for_restart<'a>(&'a self, via: &'a [NodeName]) -> BoxFuture<'a, ()> {
        let _ = via;
        Box::pin(async {})
    }

    /// Another node that may connect to this origin, and has just done so.
    fn find_fallback(&self, to: Endpoint) -> BoxFuture<'_, Option<NodeName>>;

    /// A connection through such a `node`; `None` if that has failed since it was found.
    fn open_fallback(
        &self,
        node: NodeName,
        to: Endpoint,
    ) -> BoxFuture<'_, Option<Box<dyn Relayed>>>;
}

/// The keys of buckets that a node has, by their digests.
pub type BucketKeys = Arc<Mutex<BTreeMap<Digest, Arc<AccessKey>>>>;

/// How a node reaches origins, by its own settings.
#[derive(Debug, Default)]
pub struct Reach {
    /// The addresses that it must not connect to.
    pub bounds: Bounds,
    /// The certificate that it shows to origins that ask for one.
    pub client_certificate: Option<Arc<dyn ResolvesClientCert>>,
    /// The key for origins that want signed requests.
    pub credentials: AwsCredentials,
    /// The keys that sites have brought.
    pub bucket_keys: BucketKeys,
    /// The congestion control of what it sends to origins.
    pub congestion: TcpCongestion,
    /// The way to origins that not every node connects to.
    pub relay: Option<Arc<dyn Relay>>,
}

/// The ways to all origins.
pub(crate) struct Ways {
    pub(crate) names: Names,
    pub(crate) tls: Tls,
    pub(crate) bounds: Bounds,
    pub(crate) credentials: AwsCredentials,
    pub(crate) bucket_keys: BucketKeys,
    pub(crate) congestion: TcpCongestion,
    pub(crate) relay: Option<Arc<dyn Relay>>,
}

impl Ways {
    pub(crate) fn new(reach: Reach) -> Ways {
        let Reach { bounds, client_certificate, credentials, bucket_keys, congestion, relay } =
            reach;
        let (names, tls) = (Names::new(), Tls::showing(client_certificate));
        Ways { names, tls, bounds, credentials, bucket_keys, congestion, relay }
    }
}
