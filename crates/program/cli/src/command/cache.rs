//! `shoal cache`: shows how full the caches are and what they have, checks a disk, and erases
//! content from all disks.

use std::fmt::{self, Display};
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use clap::Subcommand;
use http::Method;
use manage::view::{
    ByOwnership, Cache, CacheDisk, CacheHits, CacheUsage, CachedEntries, Caches, Erased, Verified,
};
use model::{Url, duration, percent};
use serde::Serialize;
use terminal::output::{self, BAD, BOLD, DIM, GOOD, paint};
use terminal::table::{Fit, Right, Table};
use terminal::units::{count, grouped, size};

use crate::client::{Globals, Retry, Stage, Unfinished};
use crate::command::{explain, purge};

/// Disks may have to be read.
const DEADLINE: Duration = Duration::from_secs(90);

/// Show how full the caches are, and what is in them.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show memory and disks of all nodes: entries, bytes, what was written, and disks that fail.
    Stat,
    /// List the URLs in the caches of all nodes.
    #[command(visible_aliases = ["list", "get"])]
    Ls {
        /// Only URLs that begin with this, such as https://shop.example/css/.
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
    },
    /// Read all disks of one node, and check every record.
    Verify,
    /// Purge a URL, and then overwrite its bytes on all disks.
    ///
    /// A purge alone is enough to never serve something again. This also removes it from the cache's
    /// files. Snapshots, copy-on-write file systems and SSDs may keep the old blocks.
    Erase {
        /// The URL.
        url: String,
        #[command(flatten)]
        retry: Retry,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    match arguments.what {
        What::Stat => stat(globals).await,
        What::Ls { prefix } => ls(&prefix, globals).await,
        What::Verify => verify(globals).await,
        What::Erase { url, retry } => erase(&url, retry.key(), globals).await,
    }
}

async fn stat(globals: &Globals) -> anyhow::Result<ExitCode> {
    let caches: Caches = globals.admin.get("/v1/caches", DEADLINE).await?;
    globals.show(&caches, || Stat(&caches))?;
    let fails = |node: &Cache| node.disks.iter().any(|disk| disk.problem.is_some());
    Ok(if caches.nodes.iter().any(fails) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

async fn ls(prefix: &str, globals: &Globals) -> anyhow::Result<ExitCode> {
    let found = explain::ask(prefix, true, globals).await?;
    globals.show(&found, || Listed(&found))?;
    Ok(ExitCode::SUCCESS)
}

async fn verify(globals: &Globals) -> anyhow::Result<ExitCode> {
    let (mut all, mut next) = (Checked::default(), Some([0, 0]));
    while let Some([disk, part]) = next {
        let target = format!("/v1/caches/verify?disk={disk}&part={part}");
        let answer = globals.admin.expect(Method::POST, &target, Bytes::new(), DEADLINE).await?;
        let read: Verified = globals.admin.read(&answer)?;
        all.intact += read.intact;
        all.damaged += read.damaged;
        next = read.next;
        output::progress(format!("disk {}: {} of {} parts", disk + 1, part + 1, read.parts));
    }
    output::clear_progress();
    globals.show(&all, || &all)?;
    Ok(if all.damaged == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn erase(url: &str, key: String, globals: &Globals) -> anyhow::Result<ExitCode> {
    let Url { authority, path, .. } = Url::parse(url)?;
    let url = &format!("https://{authority}{path}");
    purge::completely(url, &key, globals).await?;
    let target = format!("/v1/caches/entries?url={}", percent::component(url));
    let answer = globals.admin.expect(Method::DELETE, &target, Bytes::new(), DEADLINE).await;
    let erased = answer.and_then(|answer| Ok(globals.admin.read::<Erased>(&answer)?));
    let (stage, reason) = match erased {
        Ok(erased) if erased.nodes.iter().all(|node| node.problem.is_none()) => {
            globals.show(&erased, || Gone(&erased))?;
            return Ok(ExitCode::SUCCESS);
        }
        Ok(erased) => {
            if !globals.json {
                output::text(Gone(&erased));
            }
            let stage = Stage::Partial(serde_json::to_value(erased)?);
            (stage, "some nodes have not erased it".to_owned())
        }
        Err(error) => (Stage::Partial(serde_json::Value::Null), format!("{error:#}")),
    };
    let reason = format!("{url} is purged, but may still be on disks: {reason}");
    Err(Unfinished { stage, reason, key: Some(key) }.into())
}

struct Stat<'a>(&'a Caches);

impl Display for Stat<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.0.nodes {
            if !node.answered {
                writeln!(f, "{}  {}", paint(BOLD, &node.node), paint(BAD, "did not answer"))?;
                continue;
            }
            let Cache { node, entries, bytes, bytes_max, disks, hits, occupancy, shares, .. } =
                node;
            let entries = count(*entries, "entry", "entries");
            let (bytes, most) = (size(*bytes), size(*bytes_max));
            writeln!(f, "{}  memory: {entries}, {bytes} of {most}", paint(BOLD, node))?;
            if let Some(CacheHits { requests: all @ 1.., memory, disk }) = *hits {
                let [memory, disk] = [memory, disk].map(|hits| hits as f64 * 100.0 / all as f64);
                let all = count(all, "request", "requests");
                writeln!(f, "  {all}: {memory:.1} % from memory, {disk:.1} % from disk")?;
            }
            if let Some(occupancy) = occupancy {
                write_copies(f, "in memory", occupancy.memory)?;
                if !disks.is_empty() {
                    write_copies(f, "on disk", occupancy.disk)?;
                }
            }
            disks.iter().try_for_each(|disk| write_disk(f, disk))?;
            shares.iter().try_for_each(|usage| write_usage(f, usage))?;
        }
        Ok(())
    }
}

fn write_copies(f: &mut fmt::Formatter<'_>, place: &str, all: ByOwnership) -> fmt::Result {
    let parts = [("owned", all.owned), ("duplicate", all.duplicate)].map(|(kind, copies)| {
        let age = copies.eviction_age_seconds.map(Duration::from_secs);
        let age =
            age.map(|age| format!(" (evicted after {})", duration::format(age, [120, 120, 48])));
        format!("{} {kind}{}", size(copies.bytes), age.unwrap_or_default())
    });
    writeln!(f, "  {place}: {}", parts.join(", "))
}

fn write_disk(f: &mut fmt::Formatter<'_>, disk: &CacheDisk) -> fmt::Result {
    let CacheDisk { directory, entries, bytes_max, reads, written_bytes, .. } = disk;
    let state = match (&disk.problem, disk.loading) {
        (Some(problem), _) => paint(BAD, format!("not used: {problem}")),
        (None, true) => paint(DIM, "loading"),
        (None, false) => paint(GOOD, "works"),
    };
    let entries = count(*entries, "entry", "entries");
    writeln!(f, "  {directory}  {state}: {entries}, reserves {}", size(*bytes_max))?;
    let (written, per_day) = (size(*written_bytes), size(disk.written_bytes_per_day));
    let reads = count(*reads, "read", "reads");
    write!(f, "    {reads}, {written} written ({per_day} a day)")?;
    if disk.dropped > 0 {
        write!(f, ", {} not written in time", grouped(disk.dropped))?;
    }
    writeln!(f)
}

fn write_usage(f: &mut fmt::Formatter<'_>, usage: &CacheUsage) -> fmt::Result {
    let parts = [(usage.memory_bytes, "in memory"), (usage.disk_bytes, "on disk")];
    let parts =
        parts.iter().filter_map(|(bytes, place)| Some(format!("{} {place}", size((*bytes)?))));
    writeln!(f, "  share of {}: {}", usage.distribution, parts.collect::<Vec<_>>().join(", "))
}

struct Listed<'a>(&'a CachedEntries);

impl Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = self.0.entries.iter().filter(|entry| entry.kind != "part");
        let mut urls: Vec<(&str, u64)> = whole.map(|one| (one.url.as_str(), one.bytes)).collect();
        urls.sort();
        urls.dedup();
        let mut table = Table::without_headings([Right(10), Fit]);
        urls.iter().for_each(|&(url, bytes)| table.row([size(bytes), url.into()]));
        table.fmt(f)?;
        explain::write_gaps(f, self.0)
    }
}

/// What reading all disks has found.
#[derive(Default, Serialize)]
struct Checked {
    intact: u64,
    damaged: u64,
}

impl Display for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let intact = count(self.intact, "record is", "records are");
        writeln!(f, "{intact} intact, {} damaged", grouped(self.damaged))?;
        match self.damaged {
            0 => Ok(()),
            _ => writeln!(f, "Damaged ones are never served; many of them mean a failing disk."),
        }
    }
}

struct Gone<'a>(&'a Erased);

impl Display for Gone<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.0.nodes {
            let erased = count(node.records, "record", "records");
            match &node.problem {
                None if node.copy_on_write => writeln!(
                    f,
                    "{}  {erased} removed; its copy-on-write file system may keep the old blocks",
                    node.node
                )?,
                None => writeln!(f, "{}  {erased} overwritten", node.node)?,
                Some(problem) => writeln!(f, "{}  {}", node.node, paint(BAD, problem))?,
            }
        }
        Ok(())
    }
}
