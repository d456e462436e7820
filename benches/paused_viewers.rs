//! The RSS of a node in 512 MiB while 5,000 viewers pause in downloads of different large files.
//!
//! Prints Markdown, and fails above 400 MiB or if a new viewer is not served. Arguments choose among
//! `http/1.1`, `h2` and `h3`. Plain files stand in for the cgroup's, so the node is never killed.
//! The variable `SHOAL` may name another program.

use std::any::Any;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::join_all;
use local::client::{self, Call};
use quinn::crypto::rustls::QuicClientConfig;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use terminal::output::line;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

const VIEWERS: u16 = 5_000;
/// They arrive within 40 s, before the first one is disconnected for reading too little.
const PAUSE: Duration = Duration::from_millis(8);
/// Cached in one piece, and in slices.
const FILE_BYTES: [usize; 2] = [6_000_000, 30_000_000];
const RSS_MIB_MAX: u64 = 400;
const TIMEOUT: Duration = Duration::from_secs(20);
const HOST: &str = "shop.example";
const LIMITED: &str = "mount -t tmpfs none /sys/fs/cgroup && (cd /sys/fs/cgroup && mkdir memory && \
    echo 536870912 | tee memory.max > memory/memory.limit_in_bytes) && exec \"$@\"";

/// What keeps a viewer's connection open.
type Viewer = Box<dyn Any + Send>;

#[tokio::main]
async fn main() -> Result<()> {
    let files = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: files, maximum: files })?;
    let mut protocols = vec!["http/1.1", "h2", "h3"];
    let chosen = Vec::from_iter(std::env::args().filter(|it| protocols.contains(&&**it)));
    protocols.retain(|it| chosen.is_empty() || chosen.iter().any(|own| own == it));
    line("| protocol | downloads that began | peak RSS | a new viewer |\n|---|---|---|---|");
    let mut is_good = true;
    for protocol in protocols {
        is_good &= measure(protocol).await?;
    }
    ensure!(is_good, "the target is {RSS_MIB_MAX} MiB, and that a new viewer is served");
    Ok(())
}

async fn measure(protocol: &'static str) -> Result<bool> {
    let home = tempfile::tempdir()?;
    let [http, https] = [free_address()?, free_address()?];
    let (node, certificate) = start(home.path(), http, https).await?;
    let mut roots = RootCertStore::empty();
    roots.add(certificate)?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let mut tls = tls.with_root_certificates(roots).with_no_client_auth();
    tls.alpn_protocols = vec![protocol.into()];
    let tls = Arc::new(tls);
    let viewers = (1..=VIEWERS).map(|number| {
        let tls = tls.clone();
        tokio::spawn(async move {
            sleep(PAUSE * u32::from(number)).await;
            timeout(TIMEOUT, begin(protocol, tls, https, number)).await?
        })
    });
    let viewers = Vec::from_iter(viewers);
    sleep(PAUSE * u32::from(VIEWERS) + Duration::from_secs(3)).await;
    let new = client::send(http, Call::get(HOST, "/0.bin"), TIMEOUT).await;
    let is_served = new.is_ok_and(|it| it.body.len() == FILE_BYTES[0]);
    let viewers = join_all(viewers).await;
    let began = viewers.iter().filter(|it| matches!(it, Ok(Ok(_)))).count();
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.id().context("ended")?))?;
    let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:")?.split_whitespace().next());
    let mib = peak.context("the node has ended")?.parse::<u64>()? / 1024;
    let new = if is_served { "is served" } else { "is not served" };
    line(format!("| {protocol} | {began} of {VIEWERS} | {mib} MiB | {new} |"));
    Ok(is_served && mib <= RSS_MIB_MAX)
}

fn free_address() -> Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, local::free_port()?).into())
}

/// Starts a node with its defaults for a folder, and returns its certificate.
async fn start(
    home: &Path,
    http: SocketAddr,
    https: SocketAddr,
) -> Result<(Child, CertificateDer<'static>)> {
    let file = |number: u16| home.join(format!("dist/{number}.bin"));
    std::fs::create_dir(home.join("dist"))?;
    for number in 0..=VIEWERS {
        match FILE_BYTES.get(usize::from(number)) {
            Some(bytes) => std::fs::write(file(number), vec![b'x'; *bytes])?,
            None => std::fs::hard_link(file(number % 2), file(number))?,
        }
    }
    let issued = rcgen::generate_simple_self_signed([HOST.to_owned()])?;
    std::fs::write(home.join("cert.pem"), issued.cert.pem())?;
    std::fs::write(home.join("key.pem"), issued.signing_key.serialize_pem())?;
    let [admin, listen] = [free_address()?, free_address()?];
    let flags = format!(
        "serve --data-dir=data --origin=./dist --http={http} --https={https} --admin-listen={admin} --listen={listen}"
    );
    let mut node = Command::new("unshare");
    node.args([
        "--map-root-user",
        "--mount",
        "sh",
        "-c",
        LIMITED,
        "sh",
        &std::env::var("SHOAL").unwrap_or_else(|_| env!("CARGO_BIN_EXE_shoal").to_owned()),
    ]);
    node.args(flags.split(' '))
        .current_dir(home)
        .env("HOME", home)
        .stdout(Stdio::null())
        .kill_on_drop(true);
    // The first start writes the node's file.
    let mut first = node.spawn()?;
    sleep(Duration::from_secs(5)).await;
    first.kill().await?;
    let settings = std::fs::read_to_string(home.join("data/node.toml"))?;
    let added = "[[https.certificate]]\nchain = 'cert.pem'\nkey = 'key.pem'\n";
    std::fs::write(home.join("data/node.toml"), format!("{settings}\n{added}"))?;
    let mut node = node.spawn()?;
    // A file that is younger may still be being copied, and is not cached.
    sleep(Duration::from_secs(7)).await;
    ensure!(node.try_wait()?.is_none(), "the node has ended");
    Ok((node, issued.cert.der().clone()))
}

/// Requests a file from an address of its own, and reads more of it than any error has.
async fn begin(
    protocol: &str,
    tls: Arc<ClientConfig>,
    node: SocketAddr,
    number: u16,
) -> Result<Viewer> {
    let own = SocketAddr::from(([127, 1, (number / 250) as u8, 1 + (number % 250) as u8], 0));
    let path = format!("/{number}.bin");
    let literal = |index: u8, value: &str| [&[index, value.len() as u8], value.as_bytes()].concat();
    let mut start = [0; 8_192];
    if protocol == "h3" {
        let endpoint = quinn::Endpoint::client(own)?;
        let mut config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?));
        let mut transport = quinn::TransportConfig::default();
        transport.stream_receive_window((256 * 1024_u32).into());
        config.transport_config(Arc::new(transport));
        let connection = endpoint.connect_with(config, node, HOST)?.await?;
        let (mut request, mut response) = connection.open_bi().await?;
        // RFC 9204: GET, https, :authority and :path from the static table.
        let fields = [vec![0, 0, 0xd1, 0xd7], literal(0x50, HOST), literal(0x51, &path)].concat();
        request.write_all(&[&[1, fields.len() as u8], &fields[..]].concat()).await?;
        request.finish()?;
        response.read_exact(&mut start).await?;
        return Ok(Box::new((endpoint, connection, response)));
    }
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(128 * 1024)?;
    socket.bind(own)?;
    let stream = socket.connect(node).await?;
    let mut stream = TlsConnector::from(tls).connect(HOST.try_into()?, stream).await?;
    // RFC 7541: the same fields. SETTINGS and WINDOW_UPDATE open both windows by 16 MiB.
    let fields = [vec![0x82, 0x87], literal(0x01, HOST), literal(0x04, &path)].concat();
    let frames: [&[u8]; 5] = [
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        &[0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 4, 1, 0, 0, 0],
        &[0, 0, 4, 8, 0, 0, 0, 0, 0, 1, 0, 0, 0],
        &[0, 0, fields.len() as u8, 1, 5, 0, 0, 0, 1],
        &fields,
    ];
    let text = format!("GET {path} HTTP/1.1\r\nHost: {HOST}\r\n\r\n");
    stream.write_all(&if protocol == "h2" { frames.concat() } else { text.into() }).await?;
    stream.read_exact(&mut start).await?;
    Ok(Box::new(stream))
}
