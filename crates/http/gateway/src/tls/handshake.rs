//! The handshake of a viewer's TLS connection.
//!
//! The ClientHello is read first, since its server name selects the certificate and the terms. It
//! is bounded in bytes, and the whole handshake in time. Until a request arrives, the connection
//! counts as idle, so it is closed first when others need its place.
//!
//! Key exchange and signature take a processor for a tenth of a millisecond, with an RSA key for a
//! whole one. Only some of the worker threads do that at the same time; the others answer requests.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use model::Host;
use model::limits::CLIENT_HELLO_BYTES_MAX;
use rustls::server::{Accepted, Acceptor};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio_rustls::StartHandshake;
use tokio_rustls::server::TlsStream;

use crate::socket::Socket;
use crate::terms::Visit;
use crate::tls::certificates::Certificates;
use crate::tls::settings::Settings;
use crate::tls::tickets::SessionKeys;
use crate::tls::{challenge, quic};

/// A fatal alert `unrecognized_name` (RFC 6066 §3) in a record of its own (RFC 8446 §5.1).
const UNRECOGNIZED_NAME: [u8; 7] = [21, 3, 3, 0, 2, 2, 112];
/// Bytes that are read at once; rustls takes no more.
const READ_BYTES: usize = 4 * 1024;

/// What the handshakes of a listener share.
#[derive(Debug)]
pub(crate) struct Security {
    certificates: Arc<Certificates>,
    settings: Settings,
    /// Has a permit for each worker thread that may do the expensive part of a handshake.
    computing: Semaphore,
}

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("the viewer names no host")]
    NoName,
    #[error("no certificate covers {0}")]
    NoCertificate(Host),
    #[error("no site answers for {0}")]
    NoDistribution(Host),
    #[error("a CA has validated the challenge for {0}")]
    Proven(Host),
    #[error("the ClientHello is too long")]
    LongHello,
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Socket(#[from] io::Error),
}

impl Security {
    /// Must be called inside a tokio runtime.
    pub(crate) fn new(certificates: Arc<Certificates>, keys: &Arc<SessionKeys>) -> Security {
        let settings = Settings::new(&certificates, keys);
        let workers = Handle::current().metrics().num_workers();
        Security { certificates, settings, computing: Semaphore::new(workers.div_ceil(2)) }
    }

    /// The settings for QUIC, whose handshakes are quinn's.
    pub(crate) fn for_quic(&self, visit: &Arc<dyn Visit>) -> rustls::ServerConfig {
        quic::config(&self.certificates, &self.settings.keys, visit)
    }

    /// Makes `stream` a TLS connection, and returns the name that it was made for. `input` has the
    /// bytes read so far.
    pub(crate) async fn secure<S: Socket>(
        &self,
        mut stream: S,
        input: BytesMut,
        visit: &dyn Visit,
    ) -> Result<(TlsStream<S>, Host), Failure> {
        let hello = hello(&mut stream, input).await?;
        let (host, config) = match self.choose(&hello, visit) {
            Ok(chosen) => chosen,
            Err(failure) => {
                stream.write_all(&UNRECOGNIZED_NAME).await?;
                stream.shutdown().await?;
                return Err(failure);
            }
        };
        let start = StartHandshake::from_parts(hello, stream);
        let handshake = {
            let _permit = self.computing.acquire().await;
            start.into_stream(config)
        };
        let mut stream = handshake.await?;
        if stream.get_ref().1.alpn_protocol() == Some(challenge::PROTOCOL) {
            stream.shutdown().await?;
            return Err(Failure::Proven(host));
        }
        Ok((stream, host))
    }

    /// The viewer's host and the settings for it.
    fn choose(
        &self,
        hello: &Accepted,
        visit: &dyn Visit,
    ) -> Result<(Host, Arc<rustls::ServerConfig>), Failure> {
        let hello = hello.client_hello();
        let host = hello.server_name().and_then(|name| Host::parse(name).ok());
        let host = host.ok_or(Failure::NoName)?;
        if hello.alpn().is_some_and(|mut offered| offered.any(|one| one == challenge::PROTOCOL)) {
            let proof = visit.tls_challenge(&host);
            let config = proof.and_then(|proof| challenge::config(host.as_str(), &proof));
            return config.map(|config| (host.clone(), config)).ok_or(Failure::NoCertificate(host));
        }
        if !self.certificates.cover(host.as_str()) {
            return Err(Failure::NoCertificate(host));
        }
        match visit.tls_terms(&host).and_then(|terms| self.settings.of(&terms)) {
            Some(config) => Ok((host, config)),
            None => Err(Failure::NoDistribution(host)),
        }
    }
}

/// Reads the ClientHello.
async fn hello(stream: &mut impl Socket, mut input: BytesMut) -> Result<Accepted, Failure> {
    let mut acceptor = Acceptor::default();
    let mut left = CLIENT_HELLO_BYTES_MAX;
    loop {
        if input.is_empty() {
            input.reserve(READ_BYTES);
            if stream.read_buf(&mut input).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            left = left.checked_sub(input.len()).ok_or(Failure::LongHello)?;
        }
        let taken = acceptor.read_tls(&mut &input[..])?;
        input.advance(taken);
        match acceptor.accept() {
            Ok(None) => {}
            Ok(Some(accepted)) if input.is_empty() => return Ok(accepted),
            // RFC 8446 §2: a viewer has nothing to send before our answer.
            Ok(Some(_)) => return Err(Failure::LongHello),
            Err((error, mut alert)) => {
                let mut message = Vec::new();
                alert.write_all(&mut message)?;
                stream.write_all(&message).await?;
                stream.shutdown().await?;
                return Err(error.into());
            }
        }
    }
}
