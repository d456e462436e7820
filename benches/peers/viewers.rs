//! The viewers of one round: wrk or our own, with one request in progress on each connection.

use anyhow::{Context, Result, bail, ensure};
use local::client::{self, Call};
use tempfile::NamedTempFile;
use tokio::process::Command;
use tokio::time::Instant;
use tokio::{select, try_join};

use crate::programs::unpacked;
use crate::servers::{HOST, PATIENCE, Server, Setup, Stage};
use crate::work::{Figure, LARGE, Load, MISS, ON_DISK, Work};
use crate::{crowd, nodes};

/// Connections for the work that keeps a node busy beside the measured one.
const BUSY_VIEWERS: usize = 16;
/// Objects of one round from node to node.
const RELAYED: usize = 16;
/// Objects of 1 MiB that fill the memory of a node.
const FILLING: usize = 600;

/// What viewers saw in one round.
#[derive(Clone, Copy)]
pub(crate) struct Seen {
    pub(crate) requests: f64,
    /// The times within which half and 99 % of the requests were answered.
    pub(crate) half_ms: f64,
    pub(crate) most_ms: f64,
}

impl Seen {
    pub(crate) fn of(mut times_ms: Vec<f64>) -> Seen {
        times_ms.sort_by(f64::total_cmp);
        let within = |percent: usize| times_ms[times_ms.len() * percent / 100];
        Seen { requests: times_ms.len() as f64, half_ms: within(50), most_ms: within(99) }
    }
}

/// What was measured in one round.
#[derive(Clone, Copy)]
pub(crate) struct Found {
    pub(crate) seen: Seen,
    /// Processor time of the server for each request, in microseconds.
    pub(crate) micros: f64,
    pub(crate) per_second: f64,
    /// Requests that reached the origin.
    pub(crate) fetched: f64,
}

/// Fills the cache, and opens the connections behind it.
pub(crate) async fn warm(stage: &Stage, server: &Server) -> Result<()> {
    let work = if server.setup.is_churned() { &ON_DISK } else { stage.work };
    if let Load::Hits(objects) = work.load {
        crowd::each(server.address, work, 0..objects).await?;
    }
    if work.load == Load::Esi {
        let target = target(work, 0);
        let page = client::send(server.address, Call::get(HOST, &target), PATIENCE).await?;
        ensure!(page.body.len() == work.body_bytes, "{} sends another page", server.setup.name());
    }
    // A cache is nearly always full, and then uses its memory again. Memory that a virtual machine
    // has never used costs it many times as much, so figures in absolute times need full caches.
    if let Figure::Hop = work.figure {
        crowd::each(server.address, &LARGE, 0..FILLING).await?;
    }
    for _ in 0..if work.load == Load::Relayed { 3 } else { 1 } {
        visit(stage, server).await?;
    }
    Ok(())
}

/// One round.
pub(crate) async fn visit(stage: &Stage, server: &Server) -> Result<Found> {
    let first = prepare(stage, server).await?;
    let (worked, fetched, began) = (server.worked()?, stage.origin.all_requests(), Instant::now());
    let seen = ask(stage, server, first).await?;
    Ok(Found {
        seen,
        micros: (server.worked()? - worked) / seen.requests,
        per_second: seen.requests / began.elapsed().as_secs_f64(),
        fetched: (stage.origin.all_requests() - fetched) as f64,
    })
}

/// The part of a round that does not count. Returns the number of its first new object.
pub(crate) async fn prepare(stage: &Stage, server: &Server) -> Result<usize> {
    let first = rand::random::<u32>() as usize;
    if stage.work.load == Load::Relayed {
        crowd::each(server.mesh()?.edges()[1].http, stage.work, first..first + RELAYED).await?;
    }
    Ok(first)
}

/// The part of a round that counts.
pub(crate) async fn ask(stage: &Stage, server: &Server, first: usize) -> Result<Seen> {
    let work = stage.work;
    let beside = |work: Work, viewers| wrk(server, Work { viewers, ..work });
    match work.load {
        Load::Hits(_) if server.setup == Setup::Busy => {
            let both = async { try_join!(wrk(server, *work), beside(MISS, BUSY_VIEWERS)) };
            select! {
                both = both => Ok(both?.0),
                ended = nodes::keep_purging(server.mesh()?) => bail!("purges end: {ended:?}"),
            }
        }
        Load::Hits(_) if server.setup.is_churned() => {
            let reads = beside(ON_DISK, BUSY_VIEWERS / 2);
            let writes = beside(Work { load: Load::Misses, ..ON_DISK }, BUSY_VIEWERS / 2);
            Ok(try_join!(wrk(server, *work), reads, writes)?.0)
        }
        Load::Hits(_) | Load::Misses | Load::Esi => wrk(server, *work).await,
        Load::Crowd => crowd::at_once(stage, server.address, first).await,
        Load::Relayed => crowd::each(server.address, work, first..first + RELAYED).await,
    }
}

/// The path and query of an object.
pub(crate) fn target(work: &Work, number: impl std::fmt::Display) -> String {
    format!("/{0}/{number}?bytes={0}", work.body_bytes)
}

async fn wrk(server: &Server, work: Work) -> Result<Seen> {
    let next = match work.load {
        Load::Hits(1) | Load::Crowd | Load::Relayed | Load::Esi => None,
        Load::Hits(objects) => Some((format!("(n * 7921 + 13) % {objects}"), String::new())),
        Load::Misses => Some(("n + 1".into(), format!("{}-", rand::random::<u32>()))),
    };
    let next = next.map(|(step, prefix)| {
        let target = target(&work, format!("{prefix}' .. n .. '"));
        format!(
            "n = 0\nrequest = function() n = {step}; return wrk.format('GET', '{target}') end\n"
        )
    });
    let report = "done = function(sum, took) io.write(sum.requests, ' ', took:percentile(50), ' ', \
        took:percentile(99), ' ', sum.errors.status + sum.errors.read + sum.errors.timeout) end\n";
    let script = NamedTempFile::new()?;
    std::fs::write(&script, next.unwrap_or_default() + report)?;
    let mut wrk = Command::from(unpacked("wrk"));
    wrk.arg(format!("-c{}", work.viewers)).args(["-t1", "-d1", "-H", &format!("Host: {HOST}")]);
    wrk.arg("-s").arg(script.path()).arg(format!("http://{}{}", server.address, target(&work, 0)));
    let said = String::from_utf8(wrk.output().await.context("wrk")?.stdout)?;
    let numbers = said.lines().last().unwrap_or_default().split(' ').map(str::parse::<f64>);
    let numbers: Vec<f64> = numbers.collect::<Result<_, _>>().with_context(|| said.clone())?;
    let [requests, half, most, errors] = numbers[..] else { bail!("{said}") };
    ensure!(errors == 0.0, "{} has answered {errors} requests with errors", server.setup.name());
    Ok(Seen { requests, half_ms: half / 1e3, most_ms: most / 1e3 })
}
