//! The recipes of `docs/guides/proxies.md`, as they are written there, in front of a node. Only
//! ports and the paths of certificates are replaced.
//!
//! The viewer is curl, with an address of its own: the node's log says what it knows of it.

use std::net::SocketAddr;

use tokio::io::AsyncReadExt;
use tokio::process::Child;

use super::*;
use crate::cluster::stage::{Stage, eventually};
use local::Spec;

const DOCUMENT: &str = include_str!("../../docs/guides/proxies.md");
/// The address that viewers come from, which is no trusted proxy.
const VIEWER: &str = "127.0.0.9";
/// Bytes of an upload: more than any proxy accepts by default.
const UPLOAD_BYTES: usize = 20_000_000;
/// What an origin that holds a body sends before.
const FIRST_BYTES: usize = 16 * 1024;

/// A proxy that runs in front of a node.
struct Front {
    stage: Stage,
    https: SocketAddr,
    _proxy: Child,
}

/// The part of the document in this language, and the node's own settings.
fn recipe(language: &str) -> Result<&'static str> {
    let fence = format!("\n```{language}\n");
    let (_, rest) = DOCUMENT.split_once(&fence).with_context(|| format!("no {language}"))?;
    Ok(rest.split_once("```").context("a fence without an end")?.0)
}

fn replaced(text: &str, pairs: &[(&str, String)]) -> Result<String> {
    pairs.iter().try_fold(text.to_owned(), |text, (from, to)| {
        ensure!(text.contains(from), "the recipe has no {from:?} any more");
        Ok(text.replace(from, to))
    })
}

/// The addresses that take the place of those in the document.
#[derive(Clone, Copy)]
struct Doors {
    /// The node's, for viewers.
    viewers: SocketAddr,
    /// The node's, for operators.
    operators: SocketAddr,
    /// The proxy's.
    http: SocketAddr,
    /// The proxy's, with TLS.
    https: SocketAddr,
}

impl Front {
    /// A node with the settings of the document, and a proxy with its recipe. `configure` writes
    /// the proxy's files and returns its arguments.
    async fn raise(
        program: &str,
        configure: fn(&Path, &str, Doors) -> Result<Vec<String>>,
    ) -> Result<Front> {
        let own = recipe("toml")?.replace("listen", "# listen");
        let alone = [Spec::new("all-eu-1", "eu", "edge,regional,shield")];
        let config = format!("{own}\n[log]\nlevel = \"requests\"\n");
        let stage = Stage::set_with(&alone, 1, &config).await?;
        stage.publish().await?;
        let (http, https, node) = (free()?, free()?, stage.anyone()?);
        let doors = Doors { viewers: node.http, operators: node.admin, http, https };
        let directory = &stage.directory().to_owned();
        let arguments = configure(directory, recipe(program)?, doors)?;
        let log = fs::File::create(directory.join("proxy.log"))?;
        let mut command = Command::new(program);
        command.args(arguments).current_dir(directory).stdin(Stdio::null()).kill_on_drop(true);
        command.env("XDG_DATA_HOME", directory).env("XDG_CONFIG_HOME", directory);
        command.stdout(log.try_clone()?).stderr(log);
        let _proxy = command.spawn()?;
        let front = Front { stage, https, _proxy };
        let ready = eventually("the proxy answers", async || {
            let status = front.curl(&["-w", "%{http_code}", "-o", "out"], "/ready").await?;
            ensure!(status == b"200", "{}", String::from_utf8_lossy(&status));
            Ok(())
        });
        let said = || fs::read_to_string(directory.join("proxy.log")).unwrap_or_default();
        ready.await.with_context(said)?;
        Ok(front)
    }

    fn viewer(&self, arguments: &[&str], target: &str) -> Command {
        let mut command = Command::new("curl");
        command.args(["-sSk", "--noproxy", "*", "--interface", VIEWER, "--connect-to"]);
        command.arg(format!("::{}", self.https)).args(arguments);
        command.arg(format!("https://shop.example{target}"));
        command.current_dir(self.stage.directory()).kill_on_drop(true);
        command
    }

    async fn curl(&self, arguments: &[&str], target: &str) -> Result<Vec<u8>> {
        let output = self.viewer(arguments, target).output().await?;
        ensure!(output.status.success(), "curl: {}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout)
    }

    /// What every recipe promises.
    async fn holds(self) -> Result<()> {
        let Front { stage, .. } = &self;
        let body = self.curl(&[], "/page?max-age=600").await?;
        ensure!(body == b"/page version 0\n", "{}", String::from_utf8_lossy(&body));
        let node = stage.anyone()?;
        let expected = format!(" {VIEWER} GET https://shop.example/page?max-age=600 200 ");
        eventually("the node logs the viewer", async || {
            let log = node.log()?;
            ensure!(log.contains(&expected), "{log}");
            Ok(())
        })
        .await?;
        self.uploads().await?;
        self.streams().await?;
        self.stage.end().await
    }

    async fn uploads(&self) -> Result<()> {
        let sent = object(UPLOAD_BYTES).part(0, UPLOAD_BYTES);
        fs::write(self.stage.directory().join("in"), &sent)?;
        let echo = self.curl(&["--data-binary", "@in"], "/upload").await?;
        ensure!(echo == sent, "{} bytes come back", echo.len());
        Ok(())
    }

    /// The viewer gets the first part before the origin has sent the rest.
    async fn streams(&self) -> Result<()> {
        let target = "/held?held=body&bytes=100000";
        let mut viewer = self.viewer(&["-N"], target).stdout(Stdio::piped()).spawn()?;
        let mut body = viewer.stdout.take().context("no output")?;
        let mut first = vec![0; FIRST_BYTES];
        let reading = body.read_exact(&mut first);
        tokio::time::timeout(stage::PATIENCE, reading).await.context("the proxy buffers")??;
        self.stage.origin.release();
        let mut rest = Vec::new();
        body.read_to_end(&mut rest).await?;
        ensure!(first.len() + rest.len() == 100_000, "{} bytes after the first", rest.len());
        Ok(())
    }
}

/// A file with a certificate that nobody trusts, and its key.
fn certificate(directory: &Path) -> Result<String> {
    let pem = directory.join("shop.example.pem").display().to_string();
    let mut openssl = std::process::Command::new("openssl");
    openssl.args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]);
    openssl.args(["-nodes", "-subj", "/CN=shop.example", "-keyout", &pem, "-out", "certificate"]);
    let output = openssl.current_dir(directory).output().context("openssl")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let both = [fs::read(&pem)?, fs::read(directory.join("certificate"))?].concat();
    fs::write(&pem, both)?;
    Ok(pem)
}

/// A free port of the loopback address.
fn free() -> Result<SocketAddr> {
    Ok(std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?)
}

#[test]
fn nginx_passes_on_who_asks_and_everything_they_send() {
    with("nginx", async || Front::raise("nginx", nginx).await?.holds().await);
}

fn nginx(directory: &Path, recipe: &str, doors: Doors) -> Result<Vec<String>> {
    let pem = certificate(directory)?;
    let server = replaced(
        recipe,
        &[
            ("127.0.0.1:8080", doors.viewers.to_string()),
            ("listen 80;", format!("listen {};", doors.http)),
            ("listen 443 ", format!("listen {} ", doors.https)),
            ("/etc/nginx/shop.example.pem", pem.clone()),
            ("/etc/nginx/shop.example.key", pem),
        ],
    )?;
    let (file, pid) = (directory.join("nginx.conf"), directory.join("nginx.pid"));
    let outside = format!(
        "daemon off;\nmaster_process off;\nuser root;\npid {};\nevents {{}}\n",
        pid.display()
    );
    fs::write(&file, format!("{outside}http {{\naccess_log off;\n{server}\n}}\n"))?;
    Ok(vec!["-e".into(), "stderr".into(), "-c".into(), file.display().to_string()])
}

#[test]
fn caddy_passes_on_who_asks_and_everything_they_send() {
    with("caddy", async || Front::raise("caddy", caddy).await?.holds().await);
}

fn caddy(directory: &Path, recipe: &str, doors: Doors) -> Result<Vec<String>> {
    let site = replaced(recipe, &[("127.0.0.1:8080", doors.viewers.to_string())])?;
    let (http, https) = (doors.http.port(), doors.https.port());
    // Its own authority instead of a public one.
    let outside = format!(
        "{{\nadmin off\nlocal_certs\nskip_install_trust\ndefault_bind 127.0.0.1\n\
         http_port {http}\nhttps_port {https}\n}}\n"
    );
    fs::write(directory.join("Caddyfile"), outside + &site)?;
    Ok(["run", "--config", "Caddyfile", "--adapter", "caddyfile"].map(str::to_owned).into())
}

#[test]
fn haproxy_passes_on_who_asks_and_everything_they_send() {
    with("haproxy", async || Front::raise("haproxy", haproxy).await?.holds().await);
}

fn haproxy(directory: &Path, recipe: &str, doors: Doors) -> Result<Vec<String>> {
    let all = replaced(
        recipe,
        &[
            ("127.0.0.1:8080", doors.viewers.to_string()),
            ("port 7480", format!("port {}", doors.operators.port())),
            ("bind :80", format!("bind {}", doors.http)),
            ("bind :443", format!("bind {}", doors.https)),
            ("/etc/haproxy/shop.example.pem", certificate(directory)?),
        ],
    )?;
    fs::write(directory.join("haproxy.cfg"), all)?;
    Ok(["-db", "-f", "haproxy.cfg"].map(str::to_owned).into())
}
