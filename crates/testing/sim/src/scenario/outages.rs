//! How often origins fail for one request, and when the preferred one fails for longer. The other
//! one always works.

use std::ops::Range;
use std::time::Duration;

use crate::dice::Dice;

/// How often the origin fails, in percent of requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stumbles {
    /// There is no response.
    pub(crate) refused: usize,
    /// The body breaks off.
    pub(crate) cut: usize,
}

/// The distribution whose content two origins have. The others only have the one that fails.
pub(crate) const COVERED: &str = "shop";
/// The id of the origin that always works.
pub(crate) const BACKUP: &str = "backup";
/// The origins' response timeout. [`LAST`] has room for it after the longest outage.
pub(crate) const TIMEOUT_SECONDS: u32 = 60;
/// No outage begins later than this before the viewers stop, so that all responses can end.
const LAST: Duration = Duration::from_secs(120);

/// A time during which the preferred origin fails.
#[derive(Clone, Debug)]
pub(crate) struct Outage {
    /// From its beginning to its end.
    pub(crate) time: Range<Duration>,
    /// What happens to requests.
    pub(crate) kind: Kind,
}

/// How an origin fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It refuses connections.
    Refuses,
    /// Packets to it are lost, so that connections time out.
    Lost,
    /// It answers 503.
    Errs,
    /// It accepts requests, and never answers.
    Silent,
    /// Its bodies break off.
    Cuts,
}

const KINDS: [Kind; 5] = [Kind::Refuses, Kind::Lost, Kind::Errs, Kind::Silent, Kind::Cuts];

/// Requests that the preferred origin takes at once from a mesh of so many nodes.
pub(crate) fn requests_max(nodes: usize) -> u32 {
    2 * u32::try_from(nodes).expect("a mesh of the simulator has few nodes")
}

/// Outages of up to a minute, with as much time between them, in a run of this length.
pub(super) fn draw(lasting: Duration, dice: &mut Dice) -> Vec<Outage> {
    let mut outages = Vec::new();
    let mut at = dice.millis(5_000..=30_000);
    while at + LAST < lasting {
        let end = at + dice.millis(2_000..=60_000);
        outages.push(Outage { time: at..end, kind: *dice.pick(&KINDS) });
        at = end + dice.millis(1_000..=60_000);
    }
    outages
}
