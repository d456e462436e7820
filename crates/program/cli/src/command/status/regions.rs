//! The RTTs between regions, and the regions whose nodes are far apart.

use manage::view::{RegionRtt, RegionWarning};
use terminal::output::{BAD, paint};

/// A line for each region with the RTTs to those after it, wrapped at `width`.
pub(super) fn rtts(rtts: &[RegionRtt], width: usize) -> String {
    let mut text = String::new();
    for row in rtts.chunk_by(|one, other| one.from == other.from) {
        let mut line = format!("RTT from {}:", row[0].from);
        for RegionRtt { to, rtt_ms, .. } in row {
            let cell = format!(" {rtt_ms} ms to {to},");
            if line.len() + cell.len() > width {
                text += &format!("{line}\n");
                line = " ".to_owned();
            }
            line += &cell;
        }
        text += &format!("{}\n", line.trim_end_matches(','));
    }
    text
}

pub(super) fn warning(warning: &RegionWarning) -> String {
    let RegionWarning { region, node, far_from, rtt_ms, command } = warning;
    format!(
        "{}: {node} is {rtt_ms} ms from {far_from}, which slows misses.\n\
         This moves it and keeps its cache: {command}\n",
        paint(BAD, format!("the nodes of {region} are far apart"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pair_is_shown_once_within_the_width() {
        let all = [("ap", "eu", 280), ("ap", "us", 200), ("eu", "us", 90)]
            .map(|(from, to, rtt_ms)| RegionRtt { from: from.into(), to: to.into(), rtt_ms });
        let wide = "RTT from ap: 280 ms to eu, 200 ms to us\nRTT from eu: 90 ms to us\n";
        assert_eq!(rtts(&all, 100), wide);
        assert_eq!(rtts(&all, 30), wide.replace(", ", ",\n  "));
    }
}
