//! Handles a log entry that this version of the program does not know: the node stops applying the
//! log, tells the operator once, and gives up leading, since no command would take effect under it.

use std::error::Error;
use std::iter::successors;
use std::sync::Arc;

use consensus::Group;
use follow::Replica;

/// What the operator has to do, for `/readyz` and the log.
pub const ADVICE: &str = "the log has something that this version of shoal does not know: \
     upgrade this node. Until then it no longer applies the log, and checks with the origin before \
     it serves anything";

/// Waits for such an entry.
pub(crate) async fn watch(group: Group, replica: Arc<Replica>) {
    let unknown = replica.halted().await;
    group.stand_aside();
    let causes = successors(Some(&*unknown as &dyn Error), |&error| error.source());
    let unknown = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
    tracing::error!(applied = %replica.applied(), unknown, "{ADVICE}");
}
