//! The limits on open WebSockets.

use std::sync::Arc;

use model::limits::websockets;
use model::{DistributionName, Moment, Party};

use crate::shares::{Share, Shares};

/// The WebSockets on one node: how many there are, in all and for each viewer address.
#[derive(Clone, Debug)]
pub struct WebSockets {
    in_all: Arc<Shares>,
    by_viewer: Arc<Shares>,
    /// Those that wait for their origin, by site and address: a hanging one must not block others.
    handshakes: Arc<Shares>,
}

impl WebSockets {
    /// Allows `max` at once, and a tenth of them for each viewer address.
    pub fn at_most(max: usize) -> WebSockets {
        let each = websockets::PER_VIEWER_MIN.max(max / 10);
        WebSockets {
            in_all: Shares::new(max),
            by_viewer: Shares::new(each),
            handshakes: Shares::new(each),
        }
    }

    /// The number of open ones.
    pub fn open(&self) -> usize {
        self.in_all.taken_by(Party::NOBODY)
    }

    /// Counts a handshake of `party` at `site`, unless there is no room for its WebSocket.
    pub fn begin(&self, site: &DistributionName, party: Party) -> Option<Share> {
        drop(self.take(party)?);
        self.handshakes.try_take(party.at_site(site), Moment::START)
    }

    /// Counts one more open one for `party`, unless there are too many.
    pub fn take(&self, party: Party) -> Option<[Share; 2]> {
        let take = |shares: &Arc<Shares>, party| shares.try_take(party, Moment::START);
        Some([take(&self.by_viewer, party)?, take(&self.in_all, Party::NOBODY)?])
    }
}
