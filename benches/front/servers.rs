//! The servers: two nodes of a mesh, nginx and Caddy, all with one certificate and the same object
//! of 1 KiB.
//!
//! Shoal and nginx have it in their caches, in front of one origin. Caddy has no cache, and serves
//! a file. Nobody writes a line for each request.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client::{self, Call};
use local::cost::worked;
use local::{LocalMesh, Manner, Origin, Spec};
use rcgen::{CertificateParams, KeyPair};
use rustix::process::{Pid, Signal, kill_process};
use rustls::pki_types::CertificateDer;
use terminal::output::line;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

/// The host in the certificate.
pub(crate) const HOST: &str = "shop.example";
/// What viewers ask for.
pub(crate) const TARGET: &str = "/kibibyte";
/// The length of its content.
pub(crate) const BYTES: usize = 1024;
const PATIENCE: Duration = Duration::from_secs(20);

/// A server that runs.
pub(crate) struct Server {
    pub(crate) name: &'static str,
    pub(crate) address: SocketAddr,
    id: u32,
    child: Option<Child>,
}

impl Drop for Server {
    /// Asks it to end: if it were killed, its children would stay.
    fn drop(&mut self) {
        let id = self.child.as_ref().and_then(Child::id).and_then(|id| i32::try_from(id).ok());
        if let Some(id) = id.and_then(Pid::from_raw) {
            // Fails only if it has ended.
            let _ = kill_process(id, Signal::TERM);
        }
    }
}

impl Server {
    /// Microseconds that the processors have spent on it since it started, with its children.
    pub(crate) fn worked(&self) -> Result<f64> {
        worked(self.id)
    }
}

/// All of them.
pub(crate) struct Servers {
    pub(crate) certificate: CertificateDer<'static>,
    pub(crate) shoal: Server,
    /// Where another node of the same mesh serves viewers.
    pub(crate) other_node: SocketAddr,
    pub(crate) nginx: Option<Server>,
    pub(crate) caddy: Option<Server>,
    _mesh: LocalMesh,
    _origin: Origin,
}

impl Servers {
    pub(crate) async fn start(directory: &Path) -> Result<Servers> {
        let key = KeyPair::generate()?;
        let certificate = CertificateParams::new([HOST.to_owned()])?.self_signed(&key)?;
        std::fs::write(directory.join("key.pem"), key.serialize_pem())?;
        std::fs::write(directory.join("chain.pem"), certificate.pem())?;
        let origin = Origin::start().await?;
        origin.behave(TARGET, Manner { bytes: Some(BYTES), ..Manner::default() });
        let mesh = mesh(directory, &origin).await?;
        let [first, second] = &mesh.nodes[..] else { unreachable!("two were started") };
        let id = first.id().context("the node runs")?;
        let shoal = Server { name: "shoal", address: first.https()?, id, child: None };
        Ok(Servers {
            certificate: certificate.der().clone(),
            shoal,
            other_node: second.https()?,
            nginx: nginx(directory, &origin).await?,
            caddy: caddy(directory).await?,
            _mesh: mesh,
            _origin: origin,
        })
    }
}

async fn mesh(directory: &Path, origin: &Origin) -> Result<LocalMesh> {
    let file = directory.join("node.toml");
    let pem = |name: &str| directory.join(name).display().to_string();
    let (chain, key) = (pem("chain.pem"), pem("key.pem"));
    std::fs::write(
        &file,
        format!(
            "[https]\nlisten = \"127.0.0.1:0\"\n\
             [[https.certificate]]\nchain = {chain:?}\nkey = {key:?}\n"
        ),
    )?;
    let specs = ["n1", "n2"].map(|name| Spec::new(name, "eu", "edge,regional,shield"));
    let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
    let flag = format!("--config={}", file.display());
    let mesh = LocalMesh::start(directory, program, &specs, &[&flag]).await?;
    let mut distribution = origin.distribution("shop");
    distribution["aliases"] = serde_json::json!([HOST]);
    distribution["http_version"] = "http2and3".into();
    let body = serde_json::to_vec(&distribution)?.into();
    let headers = &[("content-type", "application/json")];
    let at = Call::get("localhost", "/v1/distributions/shop");
    let call = Call { method: Method::PUT, headers, body, ..at };
    let answer = client::send(mesh.nodes[0].admin, call, PATIENCE).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(mesh)
}

async fn nginx(directory: &Path, origin: &Origin) -> Result<Option<Server>> {
    let (at, port) = (directory.display(), local::free_port()?);
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|name| format!("{name}_temp_path {at}/{name};\n")).concat();
    let config = format!(
        "daemon off;\nuser root;\nworker_processes auto;\npid {at}/nginx.pid;\n\
         events {{ worker_connections 1024; }}\n\
         http {{\naccess_log off;\n{temporary}proxy_cache_path {at}/cache keys_zone=hits:10m;\n\
         server {{\nlisten 127.0.0.1:{port} ssl http2;\nssl_protocols TLSv1.3;\n\
         ssl_certificate {at}/chain.pem;\nssl_certificate_key {at}/key.pem;\n\
         keepalive_requests 1000000000;\n\
         location / {{\nproxy_pass http://{};\nproxy_cache hits;\n}}\n}}\n}}\n",
        origin.address
    );
    let file = directory.join("nginx.conf");
    std::fs::write(&file, config)?;
    let mut command = Command::new("nginx");
    command.arg("-e").arg(directory.join("nginx.log")).arg("-c").arg(file);
    start("nginx", command, port).await
}

async fn caddy(directory: &Path) -> Result<Option<Server>> {
    let (at, port) = (directory.display(), local::free_port()?);
    let files = directory.join("files");
    std::fs::create_dir(&files)?;
    std::fs::write(files.join(TARGET.trim_start_matches('/')), [b'x'; BYTES])?;
    let config = format!(
        "{{\nadmin off\nauto_https off\n}}\nhttps://{HOST}:{port} {{\nbind 127.0.0.1\n\
         tls {at}/chain.pem {at}/key.pem\nroot * {at}/files\nfile_server\n}}\n"
    );
    let file = directory.join("Caddyfile");
    std::fs::write(&file, config)?;
    let mut command = Command::new("caddy");
    command.arg("run").arg("--config").arg(file).env("HOME", directory);
    start("caddy", command, port).await
}

/// Starts a server, and waits until it accepts connections. None if it is not installed.
async fn start(name: &'static str, mut command: Command, port: u16) -> Result<Option<Server>> {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let Ok(child) = command.spawn() else {
        line(format!("{name} is not installed: nothing to compare with"));
        return Ok(None);
    };
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let accepts = async {
        while TcpStream::connect(address).await.is_err() {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(PATIENCE, accepts).await.with_context(|| format!("{name} does not start"))?;
    let id = child.id().with_context(|| format!("{name} has ended"))?;
    Ok(Some(Server { name, address, id, child: Some(child) }))
}
