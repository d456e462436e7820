//! Two servers that send a constant response, and so show the least that a request can cost: a loop
//! around epoll that does not even parse, and hyper. Each is a process of this same program.

use std::convert::Infallible;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use http_body_util::Full;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use tokio_rustls::TlsAcceptor;

/// The variable that makes this program such a server.
const VARIABLE: &str = "BARE_SERVER";

#[derive(Serialize, Deserialize)]
pub(crate) enum Kind {
    Epoll,
    Hyper,
}

/// What to serve, and how.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) kind: Kind,
    pub(crate) port: u16,
    pub(crate) body_bytes: usize,
    /// With a certificate, hyper speaks HTTP/2 over TLS.
    pub(crate) pem: Option<PathBuf>,
}

impl Order {
    pub(crate) fn command(&self) -> Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        command.env(VARIABLE, serde_json::to_string(self)?);
        Ok(command)
    }

    pub(crate) fn of_this_process() -> Result<Option<Order>> {
        Ok(std::env::var(VARIABLE).ok().map(|order| serde_json::from_str(&order)).transpose()?)
    }

    pub(crate) fn serve(self) -> Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, self.port))?;
        listener.set_nonblocking(true)?;
        let body = "x".repeat(self.body_bytes);
        match self.kind {
            Kind::Epoll => epoll(listener, &body),
            Kind::Hyper => {
                let tls = self.pem.as_deref().map(acceptor).transpose()?;
                let mut runtime = tokio::runtime::Builder::new_multi_thread();
                let runtime = runtime.worker_threads(2).enable_all().build()?;
                runtime.block_on(hyper(listener, body.into(), tls))
            }
        }
    }
}

/// One thread is enough to keep the viewers' one busy.
fn epoll(listener: TcpListener, body: &str) -> Result<()> {
    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let mut listener = mio::net::TcpListener::from_std(listener);
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(256));
    poll.registry().register(&mut listener, Token(usize::MAX), Interest::READABLE)?;
    let mut viewers: Vec<(TcpStream, &[u8])> = Vec::new();
    loop {
        poll.poll(&mut events, None)?;
        for event in &events {
            if let Some((stream, unsent)) = viewers.get_mut(event.token().0) {
                // After an error, the viewer has left, or there will be another event.
                let _ = exchange(stream, unsent, response.as_bytes());
                continue;
            }
            while let Ok((mut stream, _)) = listener.accept() {
                stream.set_nodelay(true)?;
                let both = Interest::READABLE | Interest::WRITABLE;
                poll.registry().register(&mut stream, Token(viewers.len()), both)?;
                viewers.push((stream, &[]));
            }
        }
    }
}

/// Whatever arrives counts as one request.
fn exchange<'a>(stream: &mut TcpStream, unsent: &mut &'a [u8], all: &'a [u8]) -> io::Result<()> {
    if unsent.is_empty() {
        match stream.read(&mut [0; 512])? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            _ => *unsent = all,
        }
    }
    while !unsent.is_empty() {
        *unsent = &unsent[stream.write(unsent)?..];
    }
    Ok(())
}

async fn hyper(listener: TcpListener, body: Bytes, tls: Option<TlsAcceptor>) -> Result<()> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let service = service_fn(move |_| {
        std::future::ready(Ok::<_, Infallible>(http::Response::new(Full::new(body.clone()))))
    });
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let (service, tls) = (service.clone(), tls.clone());
        tokio::spawn(async move {
            match tls {
                None => http1::Builder::new().serve_connection(TokioIo::new(stream), service).await,
                Some(tls) => {
                    let stream = TokioIo::new(tls.accept(stream).await?);
                    let server = http2::Builder::new(TokioExecutor::new());
                    server.serve_connection(stream, service).await
                }
            }?;
            anyhow::Ok(())
        });
    }
}

fn acceptor(pem: &Path) -> Result<TlsAcceptor> {
    let (chain, key) = (CertificateDer::from_pem_file(pem)?, PrivateKeyDer::from_pem_file(pem)?);
    let config = rustls::ServerConfig::builder().with_no_client_auth();
    let mut config = config.with_single_cert(vec![chain], key)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config).into())
}
