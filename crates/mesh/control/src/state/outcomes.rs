//! The outcomes of the last commands, so that a repeated one gets the same answer.

use imbl::{OrdMap, Vector};
use model::limits::OUTCOMES_MAX;
use serde::{Deserialize, Serialize};

use crate::command::{CommandId, Outcome};

/// The last outcomes. Serialized as a list, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<(CommandId, Outcome)>", into = "Vec<(CommandId, Outcome)>")]
pub(super) struct Outcomes {
    known: OrdMap<CommandId, Outcome>,
    order: Vector<CommandId>,
}

impl From<Vec<(CommandId, Outcome)>> for Outcomes {
    fn from(written: Vec<(CommandId, Outcome)>) -> Outcomes {
        let mut outcomes = Outcomes::default();
        written.into_iter().for_each(|(id, outcome)| outcomes.remember(id, outcome));
        outcomes
    }
}

impl From<Outcomes> for Vec<(CommandId, Outcome)> {
    fn from(outcomes: Outcomes) -> Vec<(CommandId, Outcome)> {
        let known = |id: &CommandId| Some((*id, outcomes.known.get(id)?.clone()));
        outcomes.order.iter().filter_map(known).collect()
    }
}

impl Outcomes {
    /// The outcome of the command `id`.
    pub(super) fn get(&self, id: &CommandId) -> Option<&Outcome> {
        self.known.get(id)
    }

    /// Stores the outcome of a new command, in place of the oldest if there are too many.
    pub(super) fn remember(&mut self, id: CommandId, outcome: Outcome) {
        self.order.push_back(id);
        self.known.insert(id, outcome);
        if self.known.len() > OUTCOMES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.known.remove(&oldest);
        }
    }
}
