//! HTTPS in the demo: one certificate for `localhost`, imported through one node.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use http::Method;
use manage::view::{CertificateRequest, Certificates};
use transport::Localhost;

use super::story::{SETTLE, anyone, command};
use crate::client::{self, Call};
use crate::mesh::{now, wall};
use crate::{LocalMesh, Process};

const CERTIFICATES: &str = "/v1/certificates";

/// Imports the certificate, and waits until every edge serves it.
pub(super) async fn import(mesh: &LocalMesh) -> anyhow::Result<String> {
    let (through, made) = (anyone(mesh)?, Localhost::draw(wall())?);
    fs::write(authority(mesh), &made.authority)?;
    let request = CertificateRequest { chain: made.certificate, key: made.key };
    let target = format!("{CERTIFICATES}/localhost");
    command(through, Method::PUT, &target, serde_json::to_value(request)?).await?;
    let began = now();
    loop {
        let answer = client::send(through, Call::get("localhost", CERTIFICATES), SETTLE).await?;
        let Certificates { certificates } = serde_json::from_slice(&answer.body)?;
        if certificates.iter().all(|one| one.missing_on.is_empty()) {
            return Ok("no other node can read its private key".into());
        }
        ensure!(began.elapsed() < SETTLE, "not served: {certificates:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The command that asks `edge` with HTTPS.
pub(super) fn try_it(mesh: &LocalMesh, edge: &Process) -> Option<String> {
    let (port, file) = (edge.https().ok()?.port(), authority(mesh));
    Some(format!("curl -i --cacert {} https://localhost:{port}/hello", file.display()))
}

fn authority(mesh: &LocalMesh) -> PathBuf {
    mesh.directory().join("localhost.pem")
}
