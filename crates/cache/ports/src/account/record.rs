//! What each step did with a request. Only `explain`, `trace` and rehearsals ask for it.

use std::sync::Arc;

use model::Path;
use model::explanation::{MatchedRule, Step};
use parking_lot::Mutex;

/// The states that were entered, in words. A fill outlives its request, so this is shared.
pub type StateLog = Arc<Mutex<Vec<String>>>;

/// The steps of one request so far.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The id of its trace, if it is to be traced.
    pub trace_id: Option<u128>,
    /// The name of the step that is running.
    pub current_step: &'static str,
    /// The steps that have done something.
    pub steps: Vec<Step>,
    /// Gets its states in the cache.
    pub cache_states: Option<StateLog>,
    /// Gets those of its first slice.
    pub slice_states: Option<StateLog>,
    /// Gets those of the fills that it starts.
    pub fill_states: Option<StateLog>,
    /// The rules that it meets, also those after one that refuses it.
    pub rules: Vec<MatchedRule>,
    /// The path to which one of these rewrites it.
    pub rewritten_to: Option<Path>,
    /// The prefix by which the viewer is in the set `blocked`.
    pub blocked_by: Option<String>,
    /// What the viewer has to show.
    pub guards: Vec<&'static str>,
    /// Whether credentials were taken as valid, since the caller allows no I/O to check them.
    pub assumes_credentials: bool,
}

impl Record {
    /// Adds what the running step has done.
    pub fn add(&mut self, effect: String) {
        self.steps.push(Step { step: self.current_step.to_owned(), effect });
    }

    /// Adds the states so far as steps, after the decision to look the request up.
    pub fn add_states(&mut self) {
        let logs = [
            ("cache", &self.cache_states),
            ("slice", &self.slice_states),
            ("fill", &self.fill_states),
        ];
        let steps = logs.into_iter().filter_map(|(name, log)| {
            let effect = log.as_ref()?.lock().join(" → ");
            (!effect.is_empty()).then(|| Step { step: name.to_owned(), effect })
        });
        if let Some(at) = self.steps.iter().position(|it| it.step == "decision") {
            self.steps.splice(at + 1..at + 1, steps);
        }
    }
}
