//! The p99 of hits beside each large management call, as a ratio to hits alone.
//!
//! One node has 10,000 distributions and a list of 190,000 redirects. A viewer sends a request every
//! 5 ms, and a hit's time counts from when it was due, so that a stall counts for all that it delays.
//!
//! `cargo bench -p shoal --bench management`; it takes about a minute.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use local::client::{self, Call};
use local::{LocalMesh, Origin, Spec};
use model::limits::DISTRIBUTIONS_MAX;
use terminal::output::line;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep};

const PROGRAM: &str = env!("CARGO_BIN_EXE_shoal");
const REDIRECTS: usize = 190_000;
const PACE: Duration = Duration::from_millis(5);
const DEADLINE: Duration = Duration::from_secs(60);
/// How long hits are measured alone, and how long a call is repeated at least.
const SPAN: Duration = Duration::from_secs(3);
const CALLS: [&str; 6] = [
    "apply -f changed.toml",
    "history redirect-list moved",
    "get distributions --json",
    "apply -f sites.toml --prune --dry-run",
    "rollback redirect-list moved",
    "backup all.backup --passphrase-file passphrase",
];

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let origin = Origin::start().await?;
    write_files(directory.path(), origin.address)?;
    let specs = [Spec::new("node", "eu", "edge,regional,shield")];
    let mesh = LocalMesh::start(directory.path(), Path::new(PROGRAM), &specs, &[]).await?;
    shoal(&mesh, "apply -f sites.toml -f list.toml").await?;
    let door = mesh.nodes[0].http;
    for (number, call) in CALLS.into_iter().enumerate() {
        let idle = async {
            sleep(SPAN).await;
            Ok(())
        };
        let (alone, _) = hits_beside(door, idle).await?;
        let calls = async {
            let until = Instant::now() + SPAN;
            shoal(&mesh, call).await?;
            // The first would change nothing again.
            while number > 0 && Instant::now() < until {
                shoal(&mesh, call).await?;
            }
            Ok(())
        };
        let (p99, worst) = hits_beside(door, calls).await?;
        let ratio = p99 / alone;
        line(format!("{call}: p99 {p99:.1} ms, ratio {ratio:.1}; slowest {worst:.0} ms"));
    }
    Ok(())
}

fn write_files(directory: &Path, origin: SocketAddr) -> Result<()> {
    let site = |n| {
        format!(
            "[[distribution]]\nname = 's{n}'\naliases = ['s{n}.test']\norigin = 'http://{origin}'\n"
        )
    };
    std::fs::write(
        directory.join("sites.toml"),
        (0..DISTRIBUTIONS_MAX).map(site).collect::<String>(),
    )?;
    std::fs::write(directory.join("passphrase"), "a passphrase for this bench")?;
    for (name, rows) in [("list", REDIRECTS), ("changed", REDIRECTS + 1)] {
        let rows = (0..rows).map(|n| format!("/old/article-{n}.html,/new/{n}/\n"));
        std::fs::write(directory.join(format!("{name}.csv")), rows.collect::<String>())?;
        let list = format!("[[redirect_list]]\nname = 'moved'\nfile = '{name}.csv'\n");
        std::fs::write(directory.join(format!("{name}.toml")), list)?;
    }
    Ok(())
}

async fn shoal(mesh: &LocalMesh, words: &str) -> Result<()> {
    let mut command = Command::new(PROGRAM);
    command.arg(format!("--admin=http://{}", mesh.nodes[0].admin)).args(words.split(' '));
    let output = command.current_dir(mesh.directory()).output().await?;
    ensure!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// The p99 and the maximum of the hits that were due during `work`, in milliseconds.
async fn hits_beside(
    door: SocketAddr,
    work: impl Future<Output = Result<()>>,
) -> Result<(f64, f64)> {
    let mut hits = JoinSet::new();
    let mut ticks = interval(PACE);
    let mut work = std::pin::pin!(work);
    loop {
        let due = tokio::select! {
            biased;
            done = &mut work => break done?,
            due = ticks.tick() => due,
        };
        hits.spawn(async move {
            let answer = client::send(door, Call::get("s1.test", "/page"), DEADLINE).await?;
            ensure!(answer.status.is_success(), "{}", answer.status);
            Ok(due.elapsed().as_secs_f64() * 1e3)
        });
    }
    let mut times = hits.join_all().await.into_iter().collect::<Result<Vec<f64>>>()?;
    times.sort_by(f64::total_cmp);
    Ok((times[times.len() * 99 / 100], times[times.len() - 1]))
}
