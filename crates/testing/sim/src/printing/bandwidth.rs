//! Prints the bandwidth that meshes need, as Markdown.

use std::io::{self, Write};

use sim::{Direction, Size, Traffic, Usage, Weighed};

/// Prints the head of the table, and the assumptions.
pub(crate) fn head(out: &mut impl Write) -> io::Result<()> {
    writeln!(
        out,
        "Kilobits per second of one node, median / maximum. The sizes of messages are exact. The \
         column \"QUIC\" is an estimate: {} bytes for each packet of 1,350 (IP, UDP, QUIC), a \
         packet of {} bytes to acknowledge each message, and on the two connections between any \
         two nodes one every {} ms in each direction while they are quiet.\n",
        sim::PACKET_OVERHEAD_BYTES,
        sim::ACK_BYTES,
        model::limits::KEEP_ALIVE.as_millis()
    )?;
    write!(out, "| nodes | purges/s | | all")?;
    for traffic in Traffic::ALL {
        write!(out, " | {}", traffic.as_str())?;
    }
    writeln!(out, " | QUIC |\n|{}", "---|".repeat(Traffic::ALL.len() + 5))
}

/// Prints two rows: what nodes send, and what they receive.
pub(crate) fn rows(out: &mut impl Write, usage: &Usage) -> io::Result<()> {
    for direction in [Direction::Sent, Direction::Received] {
        let name = match direction {
            Direction::Sent => "sent",
            Direction::Received => "received",
        };
        write!(out, "| {} | {} | {name}", usage.flows.len(), usage.purges)?;
        let overhead = usage.overhead(direction);
        let kinds = Traffic::ALL.map(|traffic| usage.of(direction, traffic));
        let all = (0..usage.flows.len())
            .map(|node| overhead[node] + kinds.iter().map(|kind| kind[node]).sum::<f64>());
        cell(out, all.collect())?;
        for kind in kinds {
            cell(out, kind)?;
        }
        cell(out, overhead)?;
        writeln!(out, " |")?;
    }
    out.flush()
}

/// Prints how reliable gossip was meanwhile.
pub(crate) fn lives(out: &mut impl Write, meshes: &[(Size, Weighed)]) -> io::Result<()> {
    writeln!(out, "\n| nodes | living nodes thought dead | death known everywhere after ms |")?;
    writeln!(out, "|---|---|---|")?;
    for (size, Weighed { misjudged, death, .. }) in meshes {
        let death = death.map_or("never".to_owned(), |death| death.as_millis().to_string());
        writeln!(out, "| {} | {misjudged} | {death} |", size.nodes())?;
    }
    out.flush()
}

/// The median and the maximum, in kbit/s.
fn cell(out: &mut impl Write, mut bits: Vec<f64>) -> io::Result<()> {
    bits.sort_by(f64::total_cmp);
    let half = bits.get(bits.len().saturating_sub(1) / 2).copied().unwrap_or_default();
    let most = bits.last().copied().unwrap_or_default();
    write!(out, " | {} / {}", kilo(half), kilo(most))
}

/// Prints small numbers with one decimal place.
fn kilo(bits: f64) -> String {
    let kilobits = bits / 1_000.0;
    match kilobits < 10.0 {
        true => format!("{kilobits:.1}"),
        false => format!("{kilobits:.0}"),
    }
}
