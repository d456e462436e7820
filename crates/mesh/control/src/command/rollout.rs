//! The commands about rollouts.

use model::rollout::{Plan, RolloutId};
use serde::{Deserialize, Serialize};

use crate::command::Change;

/// A command about a rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Begins one. New keys and lists that the candidate names are written at once.
    Start {
        /// What is written when it is promoted.
        changes: Vec<Change>,
        /// Its stages.
        plan: Plan,
    },
    /// Moves one on, or back.
    Move {
        /// The rollout.
        id: RolloutId,
        /// The index of the stage in which it must be, if that matters.
        stage: Option<u32>,
        /// Where to.
        to: Target,
        /// Why, for the history.
        reason: String,
        /// When, in seconds since 1970.
        time: u64,
    },
}

/// Where a rollout moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// To its next stage, or after the last one to all viewers.
    Next,
    /// To all viewers.
    All,
    /// Back to the current version.
    Back,
}
