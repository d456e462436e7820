//! What a node takes of memory when its cache is full: the real program with the real allocator,
//! over loopback, one mix of objects after the other, so that each finds what the last one left.
//!
//! Budget: resident memory stays within `cache.memory_mib` and a tenth, plus what the node took
//! when it was empty; an object of 1 KiB costs 2 KiB, all included. Where `varnishd` is installed
//! it is given the same objects, and the ratio is printed.
//!
//! `cargo bench -p shoal --bench memory`; it takes about a minute.

#[path = "objects.rs"]
mod objects;

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use local::client::{self, Call};
use local::cost::resident;
use local::{LocalMesh, Spec};
use terminal::output::line;
use tokio::net::TcpListener;

use objects::{Mix, fill, origin, put};

const MEMORY_MIB: u64 = 64;
const MIB: f64 = 1024.0 * 1024.0;
const DEADLINE: Duration = Duration::from_secs(20);
/// How long a node that is over its budget may take to give freed memory back. Below its budget it
/// holds that memory for longer, so the figures include it.
const SETTLING: Duration = Duration::from_secs(2);

const MIXES: [Mix; 6] = [
    Mix::of("1 KiB", 150_000, 1_024),
    Mix { fields: 30, ..Mix::of("1 KiB, 30 fields", 40_000, 1_024) },
    Mix { repeats: true, ..Mix::of("20 KiB", 12_000, 20_000) },
    Mix { piece_bytes: 700, ..Mix::of("60 KiB in small pieces", 2_500, 60_000) },
    Mix::of("3 MiB", 60, 3 << 20),
    Mix { repeats: true, ..Mix::of("1 KiB again", 150_000, 1_000) },
];

fn main() -> Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(run())
}

async fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let origin = origin().await?;
    let memory = format!("--memory-mib={MEMORY_MIB}");
    let specs = [Spec::new("n1", "eu", "edge,regional,shield")];
    let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
    let mesh = LocalMesh::start(directory.path(), program, &specs, &[&memory]).await?;
    let node = &mesh.nodes[0];
    let id = node.id().context("the node runs")?;
    put(origin, node.admin).await?;
    let empty = resident(id)?;
    let bound = empty + MEMORY_MIB as f64 * 1.1;
    line(format!("an empty node takes {empty:.0} MiB, a full one may take {bound:.0}"));
    for mix in &MIXES {
        fill(node.http, mix.clone()).await?;
        tokio::time::sleep(SETTLING).await;
        let (resident, (bytes, objects)) = (resident(id)?, held(node.admin).await?);
        let each = (resident - empty) * MIB / objects;
        line(format!(
            "{:<24} {resident:>5.0} MiB resident ({:.0} % of the bound), {:>5.0} MiB counted, \
             {objects:>6} objects, {each:.0} bytes each",
            mix.name,
            resident / bound * 100.0,
            bytes / MIB
        ));
    }
    drop(mesh);
    beside_varnish(directory.path(), origin).await
}

/// Bytes and objects that the node says it keeps.
async fn held(admin: SocketAddr) -> Result<(f64, f64)> {
    let answer = client::send(admin, Call::get("localhost", "/metrics"), DEADLINE).await?;
    let text = String::from_utf8_lossy(&answer.body).into_owned();
    let value = |name: &str| {
        let line = text.lines().find(|line| line.split([' ', '{']).next() == Some(name));
        line.and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).context(name.to_owned())
    };
    Ok((value("shoal_store_bytes")?, value("shoal_store_objects")?))
}

/// The first mix once more, through Varnish with as much memory.
async fn beside_varnish(directory: &Path, origin: SocketAddr) -> Result<()> {
    let port = TcpListener::bind("127.0.0.1:0").await?.local_addr()?.port();
    let work = directory.join("varnish");
    let started = Command::new("varnishd")
        .args(["-F", "-a", &format!("127.0.0.1:{port}"), "-b", &origin.to_string()])
        .args(["-s", &format!("malloc,{MEMORY_MIB}m"), "-n", &work.display().to_string()])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let Ok(mut varnish) = started else {
        line("varnishd is not installed: nothing to compare with");
        return Ok(());
    };
    tokio::time::sleep(SETTLING).await;
    let children = format!("/proc/{0}/task/{0}/children", varnish.id());
    let worker = std::fs::read_to_string(children)?.split_whitespace().next().map(str::parse);
    let worker = worker.context("varnishd has no worker")??;
    let empty = resident(worker)?;
    let filled = fill(([127, 0, 0, 1], port).into(), MIXES[0].clone()).await;
    let full = resident(worker)?;
    varnish.kill()?;
    varnish.wait()?;
    filled?;
    line(format!("varnishd, {}: {:.0} MiB more than empty", MIXES[0].name, full - empty));
    Ok(())
}
