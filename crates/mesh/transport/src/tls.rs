//! The TLS and QUIC settings of connections: TLS 1.3 with certificates on both sides, and QUIC's
//! limits. Only a new machine, which wants to join, and a connector have no certificate.
//!
//! The cryptography provider is always given explicitly, never the process default. Sessions are
//! not resumed: every connection checks the certificates again, so an expired one cannot open new
//! connections.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use model::limits::tunnels::{RELAY_IDLE, TUNNEL_IDLE, TUNNEL_UPLOAD_WINDOW_BYTES};
use model::limits::{
    CASTS_MAX, GREETING_WINDOW_BYTES, KEEP_ALIVE, LINK_UNREAD_BYTES_MAX, LINK_WINDOW_BYTES,
    PULSE_BYTES_MAX, SILENCE, STREAM_WINDOW_BYTES, STREAMS_MAX,
};
use model::test_switches::scaled;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{
    AckFrequencyConfig, ClientConfig, Connection, IdleTimeout, MtuDiscoveryConfig, ServerConfig,
    TransportConfig, VarInt,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{DigitallySignedStruct, SignatureScheme};
use wire::enrol::Short;
use wire::protocol::MESH_ALPN;
use wire::tunnel::TUNNEL_ALPN;

use crate::congestion::LinkFactory;
use crate::credentials::Credentials;
use crate::error::TransportError;
use crate::trust::{fingerprint, provider, roots, verify};

/// The assumed round trip before the first measurement. With QUIC's default of 333 ms, it would
/// take 3 s to give up on a dead peer.
const FIRST_RTT: Duration = Duration::from_millis(100);
/// Bytes of the largest datagram, for networks with jumbo frames. Each connection finds out how
/// many its path takes. quinn sends ten at once, and the kernel drops them if that is over 64 KiB.
pub(crate) const DATAGRAM_BYTES_MAX: u16 = 6_500;
/// Packets that a peer may leave unacknowledged, and for how long. With QUIC's default of one, most
/// acknowledgements cannot wait for the next question or answer, and cost a datagram of their own.
const UNACKNOWLEDGED_MAX: u32 = 9;
const ACK_DELAY_MAX: Duration = Duration::from_millis(5);
/// The dialling side's keep-alive shows both that the other lives, so the accepting side sends its
/// own only if that is overdue.
const ACCEPTOR_KEEP_ALIVE: Duration = KEEP_ALIVE.saturating_add(Duration::from_millis(250));

/// The settings of the accepting side.
pub(crate) fn accepting(credentials: &Credentials) -> Result<ServerConfig, TransportError> {
    let roots = roots(&credentials.authorities).map_err(refused)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider());
    let mut tls = rustls::ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(refused)?
        .with_client_cert_verifier(verifier.allow_unauthenticated().build().map_err(refused)?)
        .with_single_cert(credentials.with_issuer(), credentials.key.clone_key())
        .map_err(refused)?;
    tls.alpn_protocols = [MESH_ALPN, ENROL_ALPN, TUNNEL_ALPN].map(<[u8]>::to_vec).into();
    tls.session_storage = Arc::new(NoServerSessionStorage {});
    tls.send_tls13_tickets = 0;
    let quic = QuicServerConfig::try_from(tls).map_err(refused)?;
    let mut config = ServerConfig::with_crypto(Arc::new(quic));
    // Strangers can connect, so this is enough for the first stream only: see `welcome`.
    let mut transport = transport(1, 0);
    transport.receive_window(GREETING_WINDOW_BYTES.into());
    // The shorter timeout of both sides counts, so this one only for connectors (RFC 9000 §10.1).
    transport.max_idle_timeout(TUNNEL_IDLE.try_into().ok());
    transport.keep_alive_interval(Some(ACCEPTOR_KEEP_ALIVE));
    config.transport_config(Arc::new(transport));
    Ok(config)
}

/// Lets an accepted peer open all its streams.
pub(crate) fn welcome(connection: &Connection) {
    connection.set_receive_window(LINK_UNREAD_BYTES_MAX.into());
    connection.set_max_concurrent_bi_streams(VarInt::from_u32(STREAMS_MAX as u32));
    connection.set_max_concurrent_uni_streams(VarInt::from_u32(CASTS_MAX as u32));
}

/// The settings of a new machine, which only knows the fingerprint of the mesh's authority.
/// Without one it accepts any certificate, and the caller must authenticate the node.
pub(crate) fn joining(authority: Option<Short>) -> ClientConfig {
    pinned(authority, vec![ENROL_ALPN.to_vec()], transport(0, 0))
}

/// The settings of a connector. The node opens the streams.
pub(crate) fn connecting(authority: Short) -> ClientConfig {
    let mut transport = transport(STREAMS_MAX, 1);
    transport.stream_receive_window(TUNNEL_UPLOAD_WINDOW_BYTES.into());
    transport.max_idle_timeout(TUNNEL_IDLE.try_into().ok());
    pinned(Some(authority), vec![TUNNEL_ALPN.to_vec()], transport)
}

fn pinned(
    authority: Option<Short>,
    alpn: Vec<Vec<u8>>,
    transport: TransportConfig,
) -> ClientConfig {
    let expected = "the provider has all that TLS 1.3 needs";
    let mut tls = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .expect(expected)
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned(authority)))
        .with_no_client_auth();
    tls.alpn_protocols = alpn;
    tls.resumption = rustls::client::Resumption::disabled();
    let mut config = ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).expect(expected)));
    config.transport_config(Arc::new(transport));
    config
}

/// Accepts nodes whose certificate was issued by the authority with this fingerprint, if any.
#[derive(Debug)]
struct Pinned(Option<Short>);

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(expected) = self.0 else { return Ok(ServerCertVerified::assertion()) };
        let pinned = between.iter().find(|certificate| fingerprint(certificate) == expected);
        let pinned = pinned.ok_or_else(|| {
            rustls::Error::General("the node does not belong to the mesh of this token".into())
        })?;
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(now.as_secs());
        let [leaf, authority] = [leaf, pinned].map(|one| one.clone().into_owned());
        verify(&[leaf], &[authority], now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("only TLS 1.3 is used".into()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &provider().signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// The settings of the dialling side, which opens all streams.
pub(crate) fn dialling(credentials: &Credentials) -> Result<ClientConfig, TransportError> {
    let mut tls = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(refused)?
        .with_root_certificates(roots(&credentials.authorities).map_err(refused)?)
        .with_client_auth_cert(credentials.chain.clone(), credentials.key.clone_key())
        .map_err(refused)?;
    tls.alpn_protocols = vec![MESH_ALPN.to_vec()];
    tls.resumption = rustls::client::Resumption::disabled();
    let quic = QuicClientConfig::try_from(tls).map_err(refused)?;
    let mut config = ClientConfig::new(Arc::new(quic));
    config.transport_config(Arc::new(transport(0, 0)));
    Ok(config)
}

/// Changes the settings of [`dialling`] into those for relayed requests.
pub(crate) fn for_relay(config: &mut ClientConfig) {
    let mut transport = transport(0, 0);
    transport.max_idle_timeout(RELAY_IDLE.try_into().ok());
    config.transport_config(Arc::new(transport));
}

fn transport(streams: usize, casts: usize) -> TransportConfig {
    let count = |count: usize| VarInt::from_u32(count as u32);
    let silence =
        IdleTimeout::try_from(scaled(SILENCE)).expect("a second and a half fits 62 bits of ms");
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(DATAGRAM_BYTES_MAX);
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(UNACKNOWLEDGED_MAX.into()).max_ack_delay(Some(ACK_DELAY_MAX));
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(count(streams))
        .max_concurrent_uni_streams(count(casts))
        .max_idle_timeout(Some(silence))
        .keep_alive_interval(Some(KEEP_ALIVE))
        .initial_rtt(FIRST_RTT)
        .congestion_controller_factory(Arc::new(LinkFactory))
        .mtu_discovery_config(Some(discovery))
        .ack_frequency_config(Some(acks))
        .stream_receive_window(STREAM_WINDOW_BYTES.into())
        .receive_window(LINK_UNREAD_BYTES_MAX.into())
        .send_window(LINK_WINDOW_BYTES.into())
        .datagram_receive_buffer_size(Some(PULSE_BYTES_MAX));
    transport
}

pub(crate) fn refused(error: impl std::error::Error + Send + Sync + 'static) -> TransportError {
    TransportError::Tls(Box::new(error))
}

/// The ALPN name of connections that carry the request of a new machine.
pub(crate) const ENROL_ALPN: &[u8] = b"shoal-join-2";
