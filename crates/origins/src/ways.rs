//! What all connections to origins share: the known names, the settings for TLS, and the addresses
//! that are forbidden.

use std::sync::Arc;

use flow::Bounds;
use http_core::TcpCongestion;
use rustls::client::ResolvesClientCert;
use text::aws::AwsCredentials;

use crate::names::Names;
use crate::tls::Tls;

/// How a node reaches origins, by its own settings.
#[derive(Debug, Default)]
pub struct Reach {
    /// The addresses that it must not connect to.
    pub bounds: Bounds,
    /// The certificate that it shows to origins that ask for one.
    pub client_certificate: Option<Arc<dyn ResolvesClientCert>>,
    /// The key for origins that want signed requests.
    pub credentials: AwsCredentials,
    /// The congestion control of what it sends to origins.
    pub congestion: TcpCongestion,
}

/// The ways to all origins.
pub(crate) struct Ways {
    pub(crate) names: Names,
    pub(crate) tls: Tls,
    pub(crate) bounds: Bounds,
    pub(crate) credentials: AwsCredentials,
    pub(crate) congestion: TcpCongestion,
}

impl Ways {
    pub(crate) fn new(reach: Reach) -> Ways {
        let Reach { bounds, client_certificate, credentials, congestion } = reach;
        let (names, tls) = (Names::new(), Tls::showing(client_certificate));
        Ways { names, tls, bounds, credentials, congestion }
    }
}
