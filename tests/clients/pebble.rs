//! pebble: a CA for tests, with a DNS server of its own. Edges do not look up names under
//! `.example`, so nothing here asks the machine's resolver or leaves loopback.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Result, ensure};
use serde_json::json;
use tempfile::TempDir;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};

use super::run;
use crate::cluster::stage::{certify, eventually};

/// Seconds that pebble may take before it looks for the proof: time to kill the one who waits.
const THINKS: &str = "3";
/// A port at which nobody listens.
const CLOSED: u16 = 1;

/// The one port of the shop that leads to an edge.
#[derive(Clone, Copy)]
pub(crate) enum Open {
    Http,
    Https,
}

/// pebble, its DNS server, and the port that leads to a living edge.
pub(crate) struct Pebble {
    directory: TempDir,
    port: u16,
    _programs: [Child; 2],
}

impl Pebble {
    pub(crate) async fn start(open: Open, doors: &Arc<Mutex<Vec<SocketAddr>>>) -> Result<Pebble> {
        let directory = tempfile::Builder::new().prefix("shoal-pebble-").tempdir()?;
        let at = directory.path();
        certify(at, "ca", &["localhost", "127.0.0.1"])?;
        let [port, management, dns, dns_management] = [(), (), (), ()].map(|()| local::free_port());
        let (port, management, dns, dns_management) = (port?, management?, dns?, dns_management?);
        let door = TcpListener::bind("127.0.0.1:0").await?;
        let led = door.local_addr()?.port();
        let (http, tls) = match open {
            Open::Http => (led, CLOSED),
            Open::Https => (CLOSED, led),
        };
        let config = json!({ "pebble": {
            "listenAddress": format!("127.0.0.1:{port}"),
            "managementListenAddress": format!("127.0.0.1:{management}"),
            "certificate": "ca.pem", "privateKey": "ca.key",
            "httpPort": http, "tlsPort": tls,
        } });
        fs::write(at.join("pebble.json"), config.to_string())?;
        tokio::spawn(lead(door, doors.clone()));
        let dns = format!("127.0.0.1:{dns}");
        let dns_management = format!("127.0.0.1:{dns_management}");
        let names = ["-dns01", &dns, "-management", &dns_management, "-defaultIPv6", ""];
        let silent = ["-http01", "", "-https01", "", "-tlsalpn01", ""];
        let names = begin("pebble-challtestsrv", &[&names[..], &silent].concat(), at)?;
        let pebble = begin("pebble", &["-config", "pebble.json", "-dnsserver", &dns], at)?;
        let pebble = Pebble { directory, port, _programs: [names, pebble] };
        eventually("pebble answers", async || {
            let root = format!("https://127.0.0.1:{management}/roots/0");
            let words = ["-fsSk", "-o", "root.pem", &root];
            let output = run("curl", &words, pebble.directory.path()).await?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(())
        })
        .await?;
        Ok(pebble)
    }

    /// The value for `directory` under `[acme]`.
    pub(crate) fn directory_url(&self) -> String {
        format!("https://127.0.0.1:{}/dir", self.port)
    }

    /// A file in its directory: `ca.pem` is for its API, `root.pem` for what it issues.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// How often its log has these words.
    pub(crate) fn said(&self, words: &str) -> Result<usize> {
        Ok(fs::read_to_string(self.path("pebble.log"))?.matches(words).count())
    }
}

fn begin(program: &str, words: &[&str], directory: &Path) -> Result<Child> {
    let log = fs::File::create(directory.join(format!("{program}.log")))?;
    let mut command = Command::new(program);
    command.args(words).current_dir(directory).stdin(Stdio::null()).kill_on_drop(true);
    command.env("PEBBLE_VA_SLEEPTIME", THINKS);
    Ok(command.stdout(log.try_clone()?).stderr(log).spawn()?)
}

/// Leads each connection to the first of `doors`, once there is one.
async fn lead(listener: TcpListener, doors: Arc<Mutex<Vec<SocketAddr>>>) {
    while let Ok((mut from, _)) = listener.accept().await {
        let doors = doors.clone();
        tokio::spawn(async move {
            let first = || doors.lock().unwrap_or_else(PoisonError::into_inner).first().copied();
            while first().is_none() {
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
            let mut to = TcpStream::connect(first()?).await.ok()?;
            copy_bidirectional(&mut from, &mut to).await.ok()
        });
    }
}
