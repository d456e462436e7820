//! The tables about links, each with its limits and whether they hold.

use super::table::Table;
use crate::measure::links::{Fairness, LinkResults, Mobile, Outage, Saturation, Throughput};

/// One 4K stream of 25 Mbit/s, in MB/s.
const ONE_VIEWER_MIN: f64 = 3.1;
/// Shoal's throughput as a share of that of TCP with BBR.
const OF_BBR_MIN: f64 = 0.8;
/// Latency with a full link as a multiple of that with an idle one.
const SLOWDOWN_MAX: f64 = 2.0;
/// Below this utilization a link is not full, and says nothing about that limit.
const FULL_MIN: f64 = 0.8;
/// A side with a smaller share of a link's traffic is starved.
const SHARE_MIN: f64 = 0.2;
/// A sender that loses more at the buffer floods the link.
const LOSS_PERCENT_MAX: f64 = 5.0;

/// The tables of the sections that were measured.
pub(super) fn tables(results: &LinkResults) -> Vec<Table> {
    let skipped = Table {
        title: "Links".into(),
        note: "Some measurements of links were not possible on this mesh.",
        head: vec!["reason"],
        rows: results.skipped.iter().map(|why| vec![why.clone()]).collect(),
    };
    let tables = [
        throughput(&results.throughput),
        saturation(&results.saturation),
        fairness(&results.fairness),
        outage(&results.outage),
        mobile(&results.mobile),
        skipped,
    ];
    let measured = tables.into_iter().filter(|table| !table.rows.is_empty());
    measured
        .map(|table| Table { title: format!("{}: {}", table.title, results.mesh), ..table })
        .collect()
}

fn verdict(holds: bool) -> String {
    if holds { "yes" } else { "NO" }.to_owned()
}

fn throughput(all: &[Throughput]) -> Table {
    let row = |found: &Throughput| {
        let ratio = found.shoal / found.tcp_bbr;
        let is_enough = found.downloads.viewers > 1 || found.shoal >= ONE_VIEWER_MIN;
        vec![
            found.path.clone(),
            format!("{} x {} MB", found.downloads.viewers, found.downloads.megabytes),
            format!("{:.2}", found.shoal),
            format!("{:.2}", found.tcp_bbr),
            format!("{:.2}", found.tcp_cubic),
            format!("{ratio:.2}"),
            found.errors.to_string(),
            verdict(is_enough && ratio >= OF_BBR_MIN && found.errors == 0),
        ]
    };
    Table {
        title: "Throughput of cold content".into(),
        note: "MB/s of all viewers together, from the request to the last byte or to the time \
            limit; the median of the rounds (one round for Cubic). Content comes from the shields \
            of one region, and TCP crosses the same link, with buffers that do not limit it. \
            Shoal's connections exist before, and are idle for about three seconds; TCP's are new, \
            which costs one more round trip. Limits: at least 0.8 of TCP with BBR, and 3.1 MB/s \
            for one viewer.",
        head: vec![
            "link",
            "viewers",
            "Shoal",
            "TCP BBR",
            "TCP Cubic",
            "Shoal / BBR",
            "errors",
            "holds",
        ],
        rows: all.iter().map(row).collect(),
    }
}

fn saturation(all: &[Saturation]) -> Table {
    let row = |found: &Saturation| {
        let Saturation { idle, full, .. } = found;
        let holds = full.small_miss_ms <= SLOWDOWN_MAX * idle.small_miss_ms
            && full.purge_ms <= SLOWDOWN_MAX * idle.purge_ms
            && found.taken_for_dead.is_empty()
            && found.errors == 0;
        let dead: Vec<&str> = found.taken_for_dead.iter().map(String::as_str).collect();
        vec![
            format!("{}, {} Mbit/s", found.path, found.megabits_per_second),
            found.buffer_ms.to_string(),
            format!("{:.0} %", 100.0 * found.utilization),
            format!("{:.0} / {:.0}", full.small_miss_ms, idle.small_miss_ms),
            format!("{:.0} / {:.0}", full.first_byte_ms, idle.first_byte_ms),
            format!("{:.0} / {:.0}", full.purge_ms, idle.purge_ms),
            if dead.is_empty() { "none".into() } else { dead.join(" ") },
            found.errors.to_string(),
            if found.utilization < FULL_MIN { "link not full".into() } else { verdict(holds) },
        ]
    };
    Table {
        title: "Latency while a link is full".into(),
        note: "Eight viewers download cold segments of 4 MB. Medians in milliseconds, full / idle: \
            a miss of 2 kB, the first byte of a miss of 4 MB, and a purge that is sent to the far \
            edge until it is `fenced`. The status of each node is read twice a second. Limits: \
            small misses and purges take at most twice as long as when idle, and no node is taken \
            for dead.",
        head: vec![
            "link",
            "buffer ms",
            "utilization",
            "small miss",
            "first byte",
            "purge",
            "taken for dead",
            "errors",
            "holds",
        ],
        rows: all.iter().map(row).collect(),
    }
}

fn fairness(all: &[Fairness]) -> Table {
    let row = |found: &Fairness| {
        let Fairness { shoal, tcp, .. } = found;
        let share =
            shoal.megabytes_per_second / (shoal.megabytes_per_second + tcp.megabytes_per_second);
        let holds = match found.competitor {
            Some(_) => (SHARE_MIN..=1.0 - SHARE_MIN).contains(&share),
            None => shoal.loss_percent <= LOSS_PERCENT_MAX,
        };
        let of_tcp = |cell: String| found.competitor.as_ref().map_or_else(String::new, |_| cell);
        vec![
            format!("{}, {} Mbit/s", found.path, found.megabits_per_second),
            found.buffer_ms.to_string(),
            found.competitor.clone().unwrap_or_else(|| "none".into()),
            format!("{:.2}", shoal.megabytes_per_second),
            of_tcp(format!("{:.2}", tcp.megabytes_per_second)),
            format!("{:.0} %", 100.0 * share),
            format!("{:.1} %", shoal.loss_percent),
            of_tcp(format!("{:.1} %", tcp.loss_percent)),
            format!("{:.0}", shoal.queueing_ms),
            verdict(holds && found.errors == 0),
        ]
    };
    Table {
        title: "Fairness on a narrow link".into(),
        note: "Four viewers download cold segments beside one TCP flow, without random loss. The \
            emulator counts MB/s of IP packets, the packets that the full buffer drops, and the \
            mean queueing delay of Shoal's packets. Limits: each side gets at least 20 % of the \
            traffic; alone, Shoal loses at most 5 %; no download fails.",
        head: vec![
            "link",
            "buffer ms",
            "TCP flow",
            "Shoal MB/s",
            "TCP MB/s",
            "Shoal's share",
            "Shoal's loss",
            "TCP's loss",
            "queueing ms",
            "holds",
        ],
        rows: all.iter().map(row).collect(),
    }
}

fn outage(all: &[Outage]) -> Table {
    let row = |found: &Outage| {
        vec![
            format!("{}, {} Mbit/s", found.path, found.megabits_per_second),
            found.fault.clone(),
            format!("{:.2}", found.shoal),
            format!("{:.2}", found.tcp_bbr),
            found.small_misses.to_string(),
            format!("{:.0}", found.small_miss_p50_ms),
            format!("{:.0}", found.small_miss_max_ms),
            found.errors.to_string(),
            verdict(found.errors == 0),
        ]
    };
    Table {
        title: "Outage and loss on a link".into(),
        note: "Four viewers download cold segments, and ten small misses are sent each second. \
            MB/s from the beginning of the fault, beside one TCP flow that has the link to itself \
            with the same fault. Limit: no errors.",
        head: vec![
            "link",
            "fault",
            "Shoal",
            "TCP BBR",
            "small misses",
            "p50 ms",
            "max ms",
            "errors",
            "holds",
        ],
        rows: all.iter().map(row).collect(),
    }
}

fn mobile(all: &[Mobile]) -> Table {
    let row = |found: &Mobile| {
        let ratio = found.shoal / found.tcp_bbr;
        vec![
            format!("{} MB", found.bytes / 1_000_000),
            format!("{:.2}", found.shoal),
            format!("{:.2}", found.tcp_bbr),
            format!("{ratio:.2}"),
            found.errors.to_string(),
            verdict(ratio >= OF_BBR_MIN && found.errors == 0),
        ]
    };
    Table {
        title: "A cached download over a mobile link".into(),
        note: "MB/s over HTTP/1.1 on a new connection; the median of the rounds. The link has 20 \
            Mbit/s, an RTT of 60 to 80 ms, 0.5 % loss and a buffer of one second. Limit: at least \
            0.8 of TCP with BBR.",
        head: vec!["object", "Shoal", "TCP BBR", "Shoal / BBR", "errors", "holds"],
        rows: all.iter().map(row).collect(),
    }
}
