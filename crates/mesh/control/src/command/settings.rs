//! The settings that a command changes, in a few words: when something goes wrong, people first ask
//! what was changed.

use model::resource::Document;

use crate::command::{Change, Command, Condition, Step, Target};

impl Command {
    /// The settings of people that it changes; `None` for purges, and for what nodes do themselves.
    pub fn settings(&self) -> Option<String> {
        match self {
            Command::Drain(node) => Some(format!("{node} drained")),
            Command::Undrain(node) => Some(format!("{node} no longer drained")),
            Command::ServeZone(zone) => Some(format!("zone {}", zone.name)),
            Command::Leave { name, .. } | Command::Revoke { name, .. } => {
                Some(format!("{name} removed"))
            }
            Command::Rollout(Step::Start { changes, .. }) => {
                let changed: Vec<_> = changes.iter().filter_map(setting).collect();
                Some(format!("rollout of {}", changed.join(", ")))
            }
            Command::Rollout(Step::Move { id, to: Target::Back, .. }) => {
                Some(format!("rollout {id} rolled back"))
            }
            Command::Rollout(Step::Move { id, .. }) => Some(format!("rollout {id} advanced")),
            Command::Commit { .. } => Some("many resources or values".to_owned()),
            Command::Apply(batch) if batch.changes.is_empty() => {
                let store = batch.values.keys().map(|store| format!("key-value store {store}"));
                store.chain(batch.addresses.keys().map(|set| format!("address set {set}"))).next()
            }
            _ => {
                let changed: Vec<_> = self.changes().iter().filter_map(setting).collect();
                (!changed.is_empty()).then(|| changed.join(", "))
            }
        }
    }
}

/// Nothing for a change that viewers cannot notice.
fn setting(change: &Change) -> Option<String> {
    match (change.document(), change.condition()) {
        _ if change.kind().controls_access() => None,
        (None, _) => Some(format!("{} deleted", change.key())),
        (Some(Document::Function(function)), _) if function.live.is_none() => None,
        (Some(given), Condition::Equals(known)) if given == known => None,
        (Some(given), _) => Some(given.key().to_string()),
    }
}

#[cfg(test)]
mod tests {
    use model::Distribution;

    use super::*;
    use crate::command::Site;

    #[test]
    fn only_what_is_different_counts_as_changed() {
        let site = |name: &str, origin| {
            Distribution::of_origin(name.parse().unwrap(), origin).expect("an origin")
        };
        let of = |distributions| Site { distributions, ..Site::default() };
        let known = of(vec![site("a", "http://x"), site("b", "http://x")]);
        let given = of(vec![site("a", "http://x"), site("b", "http://y")]);
        let changed = Command::PutSite { given, known: known.clone() }.settings();
        assert_eq!(changed.as_deref(), Some("site b"));
        assert_eq!(Command::PutSite { given: known.clone(), known }.settings(), None);
    }
}
