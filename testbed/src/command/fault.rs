//! `testbed fault`: starts a fault, for a given time or until it is healed.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::ValueEnum;
use model::duration;
use serde_json::json;
use terminal::output;

use crate::cli::Context;
use crate::control::Control;
use crate::disk::Pace;
use crate::fault::{Direction, Fault};
use crate::link_change::LinkChange;
use crate::scene::Scene;

/// What can be asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// SIGKILL; at the end the node starts again with its disk. Closes the port of an origin.
    Kill,
    /// Pause the process; at the end it continues.
    Pause,
    /// Disconnect the targets from all other nodes (region:NAME includes the region's origins).
    Partition,
    /// Disconnect each target from everybody; see --direction.
    Isolate,
    /// Add delay and limit bandwidth to and from the targets; see --delay.
    Slow,
    /// Lose packets to and from the targets; see --percent.
    Loss,
    /// Change the link between two regions, or all links of one: --megabits, --buffer, --percent.
    Link,
    /// SIGKILL, and start again at once.
    Restart,
    /// Stop and start one after the other, each ready before the next.
    Rolling,
    /// Like rolling, but start another build: --program.
    Upgrade,
    /// Hand the cache over, leave the mesh, and join again without it.
    Retire,
    /// SIGKILL, and start again at new addresses for peers, as restarted pods do.
    Move,
    /// SIGKILL, cut the files of the Raft log short, and start again; see --delete.
    DamageLog,
    /// Fill the disks.
    DiskFull,
    /// Freeze the disks, so that no write returns, and let the served folders hang.
    Hangs,
    /// Slow the disks down: --delay for each read and write, or --rate in bytes per second.
    SlowDisk,
    /// Restart with clocks that run at another speed: --rate.
    Clock,
    /// The origin answers 503 (the first one unless named).
    OriginError,
    /// The origin is slow: --delay.
    OriginSlow,
    /// SIGKILL for the oldest connector of the origin's tunnel, and a new one.
    ConnectorKill,
    /// End all faults, or those with the given numbers from `testbed status`.
    Heal,
}

/// Start or end a fault.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[arg(value_enum)]
    kind: Kind,
    /// Targets: names, region:NAME, tier:NAME, leader, all.
    whom: Vec<String>,
    /// How long the fault lasts [default: until `testbed fault heal`].
    #[arg(long = "for", value_parser = duration::parse, value_name = "20s")]
    last: Option<Duration>,
    /// For slow, origin-slow and slow-disk [default: 200ms].
    #[arg(long, value_parser = duration::parse, value_name = "200ms")]
    delay: Option<Duration>,
    /// For loss [default: 10] and link: the share of packets that is lost.
    #[arg(long, value_name = "PERCENT")]
    percent: Option<f64>,
    /// For link: the bandwidth of each direction in Mbit/s.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=100_000), value_name = "100")]
    megabits: Option<u64>,
    /// For link: packets that would wait longer for the bandwidth are dropped [default: 100ms].
    #[arg(long, value_parser = duration::parse, value_name = "100ms")]
    buffer: Option<Duration>,
    /// For clock: 1.05 is five percent fast [default: 1.05]. For slow-disk: bytes per second.
    #[arg(long, value_parser = rate, value_name = "1.05|200K")]
    rate: Option<f64>,
    /// For isolate.
    #[arg(long, value_enum, default_value = "both")]
    direction: Direction,
    /// For upgrade.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// For damage-log: delete the log instead.
    #[arg(long)]
    delete: bool,
}

/// The default loss.
const LOSS_PERCENT: f64 = 10.0;
/// The default delay.
const DELAY_MS: u64 = 200;
/// The slowest and the fastest clock.
const CLOCK_RATES: RangeInclusive<f64> = 0.1..=10.0;
/// The limits for the delay of a disk, since the kernel limits operations per second.
const DISK_DELAY_MS: RangeInclusive<u64> = 1..=1_000;
/// The limits for the bytes per second of a slow disk.
const DISK_RATES: RangeInclusive<f64> = 1_000.0..=1e9;

/// Parses a number with an optional unit: `1.05`, `200K`, `3M`.
fn rate(text: &str) -> Result<f64, String> {
    let (number, unit) = match text.as_bytes().last() {
        Some(b'K' | b'k') => (&text[..text.len() - 1], 1_000.0),
        Some(b'M') => (&text[..text.len() - 1], 1_000_000.0),
        _digit => (text, 1.0),
    };
    let number: f64 = number.parse().map_err(|_| "expected 1.05, 200K or 3M".to_owned())?;
    Ok(number * unit)
}

impl Arguments {
    /// The requested fault, or `None` to heal faults.
    fn fault(&self) -> anyhow::Result<Option<Fault>> {
        ensure!(!self.delete || self.kind == Kind::DamageLog, "--delete is for damage-log");
        let limits = self.megabits.is_some() || self.buffer.is_some();
        ensure!(!limits || self.kind == Kind::Link, "--megabits and --buffer are for link");
        let fault = match self.kind {
            Kind::Heal => return Ok(None),
            Kind::Kill => Fault::Kill,
            Kind::Pause => Fault::Pause,
            Kind::Partition => Fault::Partition,
            Kind::Isolate => Fault::Isolate { direction: self.direction },
            Kind::Slow => Fault::Slow { delay_ms: self.delay_ms() },
            Kind::Loss => Fault::Loss { percent: self.percent()?.unwrap_or(LOSS_PERCENT) },
            Kind::Link => Fault::Link { change: self.link_change()? },
            Kind::Restart => Fault::Restart,
            Kind::Rolling => Fault::Rolling,
            Kind::Upgrade => {
                let program = self.program.clone().context("upgrade needs --program FILE")?;
                Fault::Upgrade { program: std::path::absolute(program)? }
            }
            Kind::Retire => Fault::Retire,
            Kind::Move => Fault::Move,
            Kind::DamageLog => Fault::DamageLog { delete: self.delete },
            Kind::DiskFull => Fault::DiskFull,
            Kind::Hangs => Fault::Hangs,
            Kind::SlowDisk => Fault::SlowDisk { pace: self.pace()? },
            Kind::Clock => {
                let rate = self.rate.unwrap_or(1.05);
                ensure!(
                    CLOCK_RATES.contains(&rate),
                    "--rate {rate}: expected 0.1 to 10 for a clock"
                );
                Fault::Clock { rate }
            }
            Kind::ConnectorKill => Fault::ConnectorKill,
            Kind::OriginError => Fault::OriginError,
            Kind::OriginSlow => Fault::OriginSlow { delay_ms: self.delay_ms() },
        };
        Ok(Some(fault))
    }

    fn percent(&self) -> anyhow::Result<Option<f64>> {
        if let Some(percent) = self.percent {
            ensure!((0.0..=100.0).contains(&percent), "--percent {percent}: expected 0 to 100");
        }
        Ok(self.percent)
    }

    fn link_change(&self) -> anyhow::Result<LinkChange> {
        let are_regions = self.whom.iter().all(|word| word.starts_with("region:"));
        ensure!(are_regions, "links are between regions: name them as region:NAME");
        ensure!(self.delay.is_none(), "--delay is not for link: use `fault slow region:NAME`");
        let change = LinkChange {
            megabits_per_second: self.megabits,
            buffer_ms: self.buffer.map(|buffer| u64::try_from(buffer.as_millis())).transpose()?,
            loss_percent: self.percent()?,
        };
        ensure!(change != LinkChange::default(), "link needs --megabits, --buffer or --percent");
        Ok(change)
    }

    fn delay_ms(&self) -> u64 {
        let delay = self.delay.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
        delay.unwrap_or(DELAY_MS)
    }

    fn pace(&self) -> anyhow::Result<Pace> {
        if let (Some(rate), None) = (self.rate, self.delay) {
            ensure!(DISK_RATES.contains(&rate), "--rate {rate}: expected 1K to 1000M for a disk");
            return Ok(Pace { operations: None, bytes: Some(rate as u64) });
        }
        ensure!(self.rate.is_none(), "expected --delay or --rate for a disk, not both");
        let delay = self.delay_ms();
        ensure!(DISK_DELAY_MS.contains(&delay), "--delay {delay}ms: expected 1ms to 1s for a disk");
        Ok(Pace { operations: Some(1_000 / delay), bytes: None })
    }
}

/// Runs the command.
pub(crate) async fn run(context: &Context, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let fault = arguments.fault()?;
    let scene = Scene::load(&context.state)?;
    let control = Control::open(&scene).await?;
    let Some(fault) = fault else {
        let sentence = match heal(&control, &arguments.whom).await? {
            0 => "there was no fault".to_owned(),
            1 => "ended one fault".to_owned(),
            count => format!("ended {count} faults"),
        };
        say(context, &sentence, None);
        return Ok(ExitCode::SUCCESS);
    };
    let (word, lasts) = (fault.word(), fault.lasts());
    let id = control.inject(fault, arguments.whom.clone(), arguments.last).await?;
    let words = [&[word.to_owned()], &arguments.whom[..]].concat().join(" ");
    let sentence = match (lasts, arguments.last) {
        (false, _) => format!("{words}: done"),
        (true, None) => format!("{words} as #{id}, until `testbed fault heal {id}`"),
        (true, Some(last)) => format!("{words} as #{id}, for {} s", last.as_secs_f64()),
    };
    say(context, &sentence, Some(id));
    Ok(ExitCode::SUCCESS)
}

async fn heal(control: &Control, ids: &[String]) -> anyhow::Result<usize> {
    if ids.is_empty() || ids.iter().any(|id| id == "all") {
        return control.heal(None).await;
    }
    let mut count = 0;
    for word in ids {
        let id = word.trim_start_matches('#').parse();
        let id = id.with_context(|| format!("{word:?}: expected the number of a fault, or all"))?;
        let ended = control.heal(Some(id)).await?;
        ensure!(ended > 0, "there is no fault #{id}: see `testbed status`");
        count += ended;
    }
    Ok(count)
}

fn say(context: &Context, sentence: &str, id: Option<u64>) {
    match context.json {
        true => output::line(json!({ "said": sentence, "id": id })),
        false => output::line(sentence),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_read_as_people_write_them() {
        for (text, rate) in [("1.05", 1.05), ("200K", 200_000.0), ("3M", 3e6), ("0.5k", 500.0)] {
            assert!((self::rate(text).unwrap() - rate).abs() < 1e-9, "{text}");
        }
        assert!(rate("fast").is_err() && rate("").is_err() && rate("K").is_err());
    }
}
