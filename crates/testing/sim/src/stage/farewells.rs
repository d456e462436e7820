//! Normal stops of a process, as after SIGTERM: it accepts no new viewers, finishes running
//! responses, removes itself from the list in the log, lets another node lead, and ends.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::Stage;

/// How long responses may take to end.
const DRAIN: Duration = Duration::from_secs(8);
/// How long to wait until the log has recorded the stop.
const GOODBYE: Duration = Duration::from_secs(2);
/// How long a hand-over may take.
const HAND_OVER: Duration = Duration::from_secs(12);
/// The pause between two checks.
const LOOK: Duration = Duration::from_millis(20);
/// The number of simultaneous requests of viewers at one node.
const VISITS_MAX: usize = 200;

impl Stage {
    /// Stops the process of `node`, and returns its number in the log. It is killed if it does not
    /// end in time.
    pub(crate) async fn stop(self: &Arc<Self>, node: usize) -> Option<u64> {
        let process = self.process(node)?;
        let state = process.follow.replica.state().clone();
        let incarnation = state.processes().of(self.setting.name(node));
        process.open(false);
        self.setting.note(format_args!("{} stops", self.setting.name(node)));
        let until = self.setting.now() + DRAIN;
        while self.serves_viewers(node) && self.setting.now() < until {
            self.setting.clock.sleep(LOOK).await;
        }
        if !self.serves_viewers(node) {
            let (follow, has_left) = (process.follow.clone(), Arc::new(AtomicBool::new(false)));
            let left = has_left.clone();
            let real = process.node();
            let secrets = [self.secret(node)];
            let timeout = GOODBYE * 2 + if real.is_some() { HAND_OVER } else { Duration::ZERO };
            self.setting.clock.spawn(process.owner, async move {
                follow::leave(&follow, GOODBYE).await;
                if let Some(node) = real {
                    adapters::hand_over(&node, &secrets).await;
                }
                left.store(true, Ordering::Relaxed);
            });
            // A paused process is killed, too.
            let until = self.setting.now() + timeout;
            while !has_left.load(Ordering::Relaxed) && self.setting.now() < until {
                self.setting.clock.sleep(LOOK).await;
            }
        }
        if self.process(node).is_some_and(|now| now.owner == process.owner) {
            self.kill(node);
        }
        incarnation
    }

    fn serves_viewers(&self, node: usize) -> bool {
        let records = self.setting.history.write();
        let mut visits = records.visits.iter().rev().filter(|visit| visit.node == node);
        visits.by_ref().take(VISITS_MAX).any(|visit| !visit.is_over() && !visit.bereft)
    }
}
