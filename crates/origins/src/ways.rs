//! What all connections to origins share: the known names, the settings for TLS, and the addresses
//! that are forbidden.

use flow::Bounds;

use crate::congestion::TcpCongestion;
use crate::outbound::credentials::AwsCredentials;
use crate::outbound::names::Names;
use crate::outbound::tls::Tls;
use crate::tls::watched::WatchedCertificate;

/// How a node reaches origins, by its own settings.
#[derive(Debug, Default)]
pub struct Reach {
    /// The addresses that it must not connect to.
    pub bounds: Bounds,
    /// The certificate that it shows to origins that ask for one.
    pub client_certificate: Option<WatchedCertificate>,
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
