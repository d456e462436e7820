//! Reads the audit trail of the mesh, together with what this node has refused.

use model::LogPosition;

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{Audit, AuditEvent, AuditQuery};

const LISTED: usize = 1_000;
/// More than the trail has.
const LISTED_MAX: u64 = 100_000;

impl Session {
    /// The newest events that fit `query`. A token for some distributions gets only theirs.
    pub fn audit(
        &self,
        AuditQuery { since_seconds, actor, limit }: AuditQuery,
    ) -> Result<Audit, Error> {
        let limit = limit.unwrap_or(LISTED);
        check_range("limit", limit as u64, LISTED_MAX)?;
        let state = self.log.state();
        let visible = self.is_scoped().then(|| state.audit_filter(&self.token));
        let mut events = Vec::new();
        for entry in state.audit(LogPosition::ZERO) {
            let shown = entry.events.iter();
            let shown =
                shown.filter(|event| visible.as_ref().is_none_or(|it| it.shows(entry, event)));
            events.extend(shown.map(|event| AuditEvent::of(entry, event)));
        }
        let mut denials_dropped = 0;
        if visible.is_none() {
            let (denials, _) = self.log.denials().after(0);
            let denials = denials.into_iter().map(|it| AuditEvent::of_denial(&self.me.name, it));
            events = merge(events, denials);
            denials_dropped = self.log.denials().dropped();
        }
        let since =
            since_seconds.map_or(0, |ago| self.process.date().as_secs().saturating_sub(ago));
        events.retain(|event| event.time >= since && (actor.is_none() || event.actor == actor));
        let truncated = events.len() > limit;
        events.drain(..events.len().saturating_sub(limit));
        Ok(Audit { events, truncated, denials_dropped })
    }
}

/// Inserts `denials` by time. The others keep the order of the log, whatever nodes' clocks say.
fn merge(logged: Vec<AuditEvent>, denials: impl Iterator<Item = AuditEvent>) -> Vec<AuditEvent> {
    let (mut all, mut denials) = (Vec::new(), denials.peekable());
    for event in logged {
        all.extend(std::iter::from_fn(|| denials.next_if(|denial| denial.time < event.time)));
        all.push(event);
    }
    all.extend(denials);
    all
}
