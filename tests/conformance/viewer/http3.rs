//! The viewer's HTTP/3: a connection over QUIC for each step.

use std::sync::Arc;

use anyhow::{Context, Result};
use gateway::http3_viewer::{self, Part};
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{ClientConfig, Endpoint, RecvStream};
use rustls::RootCertStore;
use rustls::crypto::aws_lc_rs;

use super::Reply;
use super::asked::Asked;
use crate::conformance::case::End;
use crate::conformance::shapes::{SECURED_FOR, Shape};
use crate::conformance::template::text_of;

/// The beginning of a control stream, with no settings.
const CONTROL: [u8; 3] = [0x0, 0x4, 0];

/// Sends a request and reads what comes.
pub(crate) async fn exchange(shape: &Shape, asked: Asked) -> Result<Reply> {
    let endpoint = Endpoint::client("127.0.0.1:0".parse()?)?;
    let quic = endpoint.connect_with(trusting(shape)?, shape.secure_door()?, SECURED_FOR)?.await?;
    let mut control = quic.open_uni().await?;
    control.write_all(&CONTROL).await?;
    let (mut sending, answer) = quic.open_bi().await?;
    let Asked { method, host, target, fields, body } = asked;
    let start = [(":method", method), (":scheme", "https".into()), (":authority", host)];
    let start = start.into_iter().chain([(":path", target)]);
    let start = start.map(|(name, value)| (name.to_owned(), value.into_bytes()));
    let mut request = http3_viewer::fields(start.chain(fields));
    request.extend(body.iter().flat_map(|body| http3_viewer::data(body)));
    // A node that refuses need not read it.
    let _ = sending.write_all(&request).await;
    let _ = sending.finish();
    read(answer).await
}

/// The settings of a client that knows the certificate of `shape`.
fn trusting(shape: &Shape) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(shape.certificate.clone())?;
    let mut tls = rustls::ClientConfig::builder_with_provider(aws_lc_rs::default_provider().into())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(roots)
        .with_no_client_auth();
    tls.alpn_protocols = vec![b"h3".to_vec()];
    Ok(ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?)))
}

async fn read(mut answer: RecvStream) -> Result<Reply> {
    let mut bytes = Vec::new();
    let is_whole = loop {
        match answer.read_chunk(usize::MAX, true).await {
            Ok(Some(chunk)) => bytes.extend_from_slice(&chunk.bytes),
            end => break end.is_ok(),
        }
    };
    let mut reply = Reply::none();
    for part in http3_viewer::parts(bytes.into()).context("no HTTP/3")? {
        let lines = match part {
            Part::Fields(lines) => lines,
            Part::Data(data) => {
                reply.body.bytes.extend_from_slice(&data);
                continue;
            }
        };
        let lines = lines.iter().map(|(name, value)| (text_of(name), text_of(value)));
        let mut lines: Vec<(String, String)> = lines.collect();
        match lines.iter().position(|(name, _)| name == ":status") {
            Some(at) => {
                let status = lines.remove(at).1.parse()?;
                reply.add(status, lines);
            }
            None => reply.body.trailers = lines,
        }
    }
    if is_whole && reply.end == End::Cut {
        reply.end = End::Whole;
    }
    Ok(reply)
}
