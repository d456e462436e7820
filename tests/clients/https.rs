//! HTTPS, as curl and `openssl s_client` see it: certificates from files, security policies, and
//! requests that come over the wrong connection.

use std::net::SocketAddr;

use http::Method;
use local::{Process, Spec, client};
use model::NodeName;
use serde_json::{Value, json};

use super::browser::{self, Loopback};
use super::*;
use crate::cluster::stage::{Stage, certify, command, eventually, secured_by};

mod http3;
mod websockets;
mod grpc;
mod ordered;
mod imported;
mod backup;
mod tickets;

const SHOP: &str = "shop.example";
const BANK: &str = "bank.example";

/// Prints the hash by which a browser is told to trust a certificate that nobody issued.
const PIN: &str = "openssl x509 -in both.pem -pubkey -noout | \
    openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | openssl base64";

/// One node with a certificate for both hosts, each of which is a distribution.
struct Site {
    stage: Stage,
    directory: TempDir,
    door: SocketAddr,
}

impl Site {
    async fn open() -> Result<Site> {
        Site::with_nodes(&["all-eu-1"]).await
    }

    async fn with_nodes(names: &[&str]) -> Result<Site> {
        let directory = tempfile::Builder::new().prefix("shoal-https-").tempdir()?;
        let at = directory.path();
        certify(at, "both", &[SHOP, BANK])?;
        let config = secured_by(at, "both");
        let specs = names.iter().map(|name| Spec::new(name, "eu", "edge,regional,shield"));
        let voters = if names.len() < 3 { 1 } else { 3 };
        let stage = Stage::set_with(&specs.collect::<Vec<_>>(), voters, &config).await?;
        let door = stage.anyone()?.https()?;
        let site = Site { stage, directory, door };
        site.publish("shop", SHOP, json!({})).await?;
        let strict = json!({ "minimum_protocol_version": "TLSv1.3_2025" });
        site.publish("bank", BANK, json!({ "viewer_certificate": strict })).await?;
        Ok(site)
    }

    async fn publish(&self, name: &str, host: &str, more: Value) -> Result<()> {
        let mut body = self.stage.origin.distribution(name);
        body["aliases"] = json!([host]);
        for (key, value) in more.as_object().into_iter().flatten() {
            body[key] = value.clone();
        }
        let target = format!("/v1/distributions/{name}?wait=applied");
        let answer = command(self.stage.anyone()?.admin, Method::PUT, &target, &body).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        Ok(())
    }

    /// The exit code, standard output and error of curl toward `https://HOST/page`, which verifies
    /// the certificate.
    async fn curl(&self, host: &str, arguments: &[&str]) -> Result<(i32, String, String)> {
        let (to, url) = (format!("::{}", self.door), format!("https://{host}/page"));
        let mut all = vec!["-sS", "--cacert", "both.pem", "--connect-to", &to];
        all.extend(arguments);
        all.push(&url);
        let output = run("curl", &all, self.directory.path()).await?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let code = output.status.code().context("curl was killed")?;
        Ok((code, text(&output.stdout), text(&output.stderr)))
    }

    /// Opens `url`, which is at the shop, in a browser that trusts the shop's certificate.
    async fn browse(&self, more: &[&str], url: &str) -> Result<(String, String)> {
        let directory = self.directory.path();
        let pin = run("sh", &["-c", PIN], directory).await?.stdout;
        let pin = String::from_utf8(pin)?;
        let trust = format!("--ignore-certificate-errors-spki-list={}", pin.trim());
        let arguments = [&[trust.as_str()], more].concat();
        browser::browse(Loopback { host: SHOP, directory }, &arguments, url).await
    }
}

/// An edge serves the page of the shop to curl, which trusts only the certificate in `root`.
async fn is_served(stage: &Stage, edge: &NodeName, root: &Path) -> Result<()> {
    eventually(&format!("{edge} serves it"), async || is_served_now(stage, edge, root).await).await
}

async fn is_served_now(stage: &Stage, edge: &NodeName, root: &Path) -> Result<()> {
    let log = stage.mesh.node(edge).log()?;
    let door = log.rsplit("https=").next().and_then(|rest| rest.split_whitespace().next());
    let (to, url) = (format!("::{}", door.unwrap_or_default()), format!("https://{SHOP}/page"));
    let trusted = root.display().to_string();
    let words = ["-sS", "--cacert", &trusted, "--connect-to", &to, &url];
    let output = run("curl", &words, stage.directory()).await?;
    let text = String::from_utf8_lossy(&output.stdout);
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(text.starts_with("/page version"), "{text}{error}");
    Ok(())
}

#[test]
fn curl_fetches_over_tls_with_both_versions_of_http() {
    with("curl", async || {
        let site = Site::open().await?;
        for (version, expect) in [("--http1.1", "1.1"), ("--http2", "2")] {
            let written = ["-w", " HTTP/%{http_version} %{ssl_verify_result}", version];
            let (code, out, err) = site.curl(SHOP, &written).await?;
            ensure!(code == 0 && out.ends_with(&format!("HTTP/{expect} 0")), "{out}{err}");
            ensure!(out.starts_with("/page version"), "{out}");
        }
        site.stage.end().await
    });
}

#[test]
fn the_host_decides_about_protocol_versions_and_connections() {
    with("curl", async || {
        let site = Site::open().await?;
        let older = ["-w", "%{http_code}", "-o", "out", "--tls-max", "1.2"];
        ensure!(site.curl(SHOP, &older).await?.1 == "200");
        let (code, _, err) = site.curl(BANK, &older).await?;
        ensure!(code == 35 && err.contains("protocol version"), "{code} {err}");
        let (code, _, err) = site.curl("other.example", &older).await?;
        ensure!(code == 35 && err.contains("unrecognized name"), "{code} {err}");
        // The connection is made for one host, and the request names the other.
        let status = ["-w", "%{http_code}", "-o", "out"];
        for (host, asked, expect) in [(SHOP, BANK, "421"), (BANK, BANK, "200")] {
            let field = format!("Host: {asked}");
            let arguments = [&status[..], &["-H", &field]].concat();
            let (_, out, err) = site.curl(host, &arguments).await?;
            ensure!(out == expect, "{host} {asked}: {out}{err}");
        }
        site.stage.end().await
    });
}

#[test]
fn a_renewed_certificate_is_served_without_a_restart() {
    with("curl", async || {
        let site = Site::open().await?;
        ensure!(site.curl(SHOP, &[]).await?.0 == 0);
        certify(site.directory.path(), "both", &[SHOP])?;
        // curl trusts only the new one.
        eventually("the new certificate is served", async || {
            let (code, _, err) = site.curl(SHOP, &[]).await?;
            ensure!(code == 0, "{err}");
            Ok(())
        })
        .await?;
        site.stage.end().await
    });
}
