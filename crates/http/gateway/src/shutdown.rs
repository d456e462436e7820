//! When connections have to end: all of them when the node stops, and those that there are when it
//! only should get no new viewers.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// Tells connections to end. Each finishes its running requests first.
#[derive(Clone)]
pub struct Shutdown {
    /// Nobody is accepted any more.
    pub(crate) all: CancellationToken,
    /// The next process takes the listening sockets over.
    pub(crate) handover: CancellationToken,
    present: Arc<Mutex<CancellationToken>>,
}

impl From<CancellationToken> for Shutdown {
    fn from(all: CancellationToken) -> Shutdown {
        let present = Arc::new(Mutex::new(all.child_token()));
        Shutdown { all, handover: CancellationToken::new(), present }
    }
}

impl Shutdown {
    /// Stops for a process that takes the listening sockets over. New connections are served until
    /// the running responses have finished.
    pub fn hand_over(&self) {
        self.handover.cancel();
    }

    /// Waits until either kind of stop has begun.
    pub async fn requested(&self) {
        self.handover.run_until_cancelled(self.all.cancelled()).await;
    }

    /// Ends the connections that there are now. New ones are accepted.
    pub fn part(&self) {
        let next = self.all.child_token();
        std::mem::replace(&mut *self.present.lock(), next).cancel();
    }

    /// Is cancelled when a connection that begins now has to end. Each gets a token of its own: to
    /// look at it takes a lock, which they must not share.
    pub(crate) fn token(&self) -> CancellationToken {
        self.present.lock().child_token()
    }
}
