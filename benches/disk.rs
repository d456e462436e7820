//! What the disk under the cache gives: how soon a killed node serves from it, how much it still
//! has, and how much memory that takes. `peers` has what a hit from disk costs.
//!
//! Budget: the first hit a second after the start, with 99 % of what was written; 100 bytes of
//! memory for an object.
//!
//! `cargo bench -p shoal --bench disk` takes a minute. With `-- --soak`, a node fills a disk of 20
//! GiB in the directory for temporary files instead, for ten minutes, and is killed now and then.

#[path = "objects.rs"]
mod objects;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use local::client::{self, Call};
use local::cost::{resident, resident_peak};
use local::{LocalMesh, Process, Spec};
use manage::view::{CacheDisk, Caches};
use terminal::output::line;
use tokio::time::{Instant, sleep, timeout};

use objects::{Mix, ask, fill, origin, put};

const DEADLINE: Duration = Duration::from_secs(20);
const MIB: f64 = 1024.0 * 1024.0;
const MEMORY_MIB: f64 = 256.0;
const SMALL: Mix = Mix::of("1 KiB", 300_000, 1_024);
/// The new objects of one step of the soak.
const LARGE: Mix = Mix::of("64 KiB", 2_000, 65_536);
/// How long each process of the soak lives, and how many there are.
const LIFE: Duration = Duration::from_secs(120);
const LIVES: usize = 5;

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let is_soak = std::env::args().any(|argument| argument == "--soak");
    let directory = tempfile::tempdir()?;
    let specs = [Spec::new("n1", "eu", "edge,regional,shield")];
    let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
    let disk = if is_soak { "--disk-gib=20" } else { "--disk-gib=1" };
    let flags = [&format!("--memory-mib={MEMORY_MIB}"), disk];
    let mut mesh = LocalMesh::start(directory.path(), program, &specs, &flags).await?;
    let node = &mut mesh.nodes[0];
    put(origin().await?, node.admin).await?;
    restart(node, &SMALL.target(0)).await?;
    sleep(Duration::from_secs(2)).await;
    let empty = resident(id(node)?)?;
    if is_soak { soak(node, empty).await } else { survive(node, empty).await }
}

async fn survive(node: &mut Process, empty_mib: f64) -> Result<()> {
    fill(node.http, SMALL).await?;
    // With the wait in `restart`, the last object is a second old.
    sleep(Duration::from_millis(800)).await;
    let Mix { name, objects, .. } = SMALL;
    let dropped = disk(node.admin).await?.dropped;
    line(format!("{objects} objects of {name}; {dropped} came too fast to be written"));
    let first = restart(node, &SMALL.target(7)).await?;
    line(format!("killed and started again: first hit after {} ms", first.as_millis()));
    sleep(Duration::from_secs(2)).await;
    let found = disk(node.admin).await?.entries as f64;
    line(format!("{found} objects are still there: {:.1} %", found / objects as f64 * 100.0));
    let each = (resident(id(node)?)? - empty_mib) * MIB / found;
    line(format!("an object on disk takes {each:.0} bytes of memory"));
    Ok(())
}

/// Each new object is requested twice, so that a full disk takes it too, and with it an old one.
async fn soak(node: &mut Process, empty_mib: f64) -> Result<()> {
    line(format!("the node may take {:.0} MiB", empty_mib + MEMORY_MIB * 1.1));
    let mut objects = 0;
    for _ in 0..LIVES {
        let began = Instant::now();
        while began.elapsed() < LIFE {
            let three = |new: usize| [new, new.saturating_sub(100), rand::random_range(0..=new)];
            let numbers = (objects..objects + LARGE.objects).flat_map(three);
            ask(node.http, LARGE, numbers.collect()).await?;
            objects += LARGE.objects;
        }
        let CacheDisk { entries, reads, written_bytes, dropped, .. } = disk(node.admin).await?;
        let (peak, written) = (resident_peak(id(node)?)?, written_bytes as f64 / MIB / 1024.0);
        let first = restart(node, &LARGE.target(objects - LARGE.objects)).await?.as_millis();
        line(format!(
            "{peak:.0} MiB at most, {written:.1} GiB written, {dropped} objects dropped, {reads} \
             read, {entries} on disk; killed: first hit after {first} ms"
        ));
    }
    line(format!("all {} responses had the right bytes", 3 * objects));
    Ok(())
}

/// Kills the node and starts it again. Returns how long it took until `target` was a hit.
async fn restart(node: &mut Process, target: &str) -> Result<Duration> {
    let (door, call) = (node.http, || Call::get("demo.example", target));
    // It must be on the disk: afterwards, the node may not fetch it.
    for _ in 0..2 {
        client::send(door, call(), DEADLINE).await?;
        sleep(Duration::from_millis(100)).await;
    }
    node.kill().await?;
    let began = Instant::now();
    node.start()?;
    let hit = async {
        let call = || Call { headers: &[("cache-control", "only-if-cached")], ..call() };
        while !client::send(door, call(), DEADLINE).await.is_ok_and(|it| it.status.is_success()) {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(DEADLINE, hit).await.context("no hit")?;
    Ok(began.elapsed())
}

async fn disk(admin: SocketAddr) -> Result<CacheDisk> {
    let answer = client::send(admin, Call::get("localhost", "/v1/caches"), DEADLINE).await?;
    let Caches { mut nodes } = serde_json::from_slice(&answer.body)?;
    nodes.pop().and_then(|mut node| node.disks.pop()).context("no disk")
}

fn id(node: &Process) -> Result<u32> {
    node.id().context("the node runs")
}
