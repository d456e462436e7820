//! The parts of batches that are too large for one command, until they are committed.

use std::sync::Arc;

use model::Invalidation;
use model::limits::management::{PARTS_KEPT, PARTS_MAX};
use serde::{Deserialize, Serialize};

use crate::command::{Actor, Batch, Change, Command, CommandId, Envelope, Refusal};
use crate::state::State;

/// The parts of one batch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Staged {
    /// Who sent the last one.
    actor: Actor,
    parts: Vec<Arc<Batch>>,
}

impl Staged {
    /// A retry may come later, and through another node.
    fn belongs_to(&self, actor: &Actor) -> bool {
        (&self.actor.name, self.actor.token) == (&actor.name, actor.token)
    }
}

impl State {
    pub(super) fn stage(
        &mut self,
        batch: CommandId,
        part: &Batch,
        actor: Option<&Actor>,
    ) -> Result<(), Refusal> {
        let known = self.staged.get(&batch);
        let actor = actor.filter(|actor| known.is_none_or(|known| known.belongs_to(actor)));
        let actor = actor.cloned().ok_or(Refusal::PartsMissing)?;
        let mut parts = self.staged.remove(&batch).map(|known| known.parts).unwrap_or_default();
        parts.push(Arc::new(part.clone()));
        if parts.len() > PARTS_MAX {
            let problem = format!("it has more than {PARTS_MAX} parts: split it");
            return Err(Refusal::misfit("the change is too large", problem));
        }
        while self.staged.values().map(|it| it.parts.len()).sum::<usize>() + parts.len() > PARTS_MAX
            && let Some((oldest, _)) = self.staged.iter().min_by_key(|(_, it)| it.actor.time)
        {
            let oldest = *oldest;
            self.staged.remove(&oldest);
        }
        self.staged.insert(batch, Staged { actor, parts });
        Ok(())
    }

    /// The batch that the [`Command::Commit`] in `envelope` stands for.
    pub(super) fn assemble(&self, envelope: &Envelope) -> Result<Command, Refusal> {
        let mut batch = Batch::default();
        let parts = self.parts_for(envelope).ok_or(Refusal::PartsMissing)?;
        parts.iter().for_each(|part| batch.extend(Batch::clone(part)));
        Ok(Command::Apply(batch))
    }

    /// The purges that the command in `envelope` would make.
    pub(super) fn purges_of<'a>(&'a self, envelope: &'a Envelope) -> Vec<&'a Invalidation> {
        match &envelope.command {
            Command::Invalidate(purge) | Command::CreateInvalidation { purge, .. } => vec![purge],
            Command::Apply(batch) => batch.purges.iter().collect(),
            _ => self.parts_for(envelope).into_iter().flatten().flat_map(|it| &it.purges).collect(),
        }
    }

    /// The changes that the command in `envelope` would make, outside of rollouts.
    pub(super) fn changes_of(&self, envelope: &Envelope) -> Vec<Change> {
        match self.parts_for(envelope) {
            Some(parts) => parts.iter().flat_map(|part| &part.changes).cloned().collect(),
            None => envelope.command.changes(),
        }
    }

    /// How many parts are stored for the senders that `selects` accepts.
    pub(super) fn staged_parts(&self, selects: impl Fn(&Actor) -> bool) -> usize {
        self.staged.values().filter(|it| selects(&it.actor)).map(|it| it.parts.len()).sum()
    }

    /// Drops the parts whose sender has given up.
    pub(super) fn expire_parts(&mut self, date: u64) {
        let is_recent = |it: &Staged| date.saturating_sub(it.actor.time) <= PARTS_KEPT.as_secs();
        if !self.staged.values().all(is_recent) {
            let all = std::mem::take(&mut self.staged).into_iter();
            self.staged = all.filter(|(_, staged)| is_recent(staged)).collect();
        }
    }

    fn parts_for(&self, envelope: &Envelope) -> Option<&[Arc<Batch>]> {
        let Command::Commit { parts } = envelope.command else { return None };
        let staged = self.staged.get(&envelope.id)?;
        let is_whole = staged.parts.len() == parts as usize;
        (is_whole && staged.belongs_to(envelope.actor.as_ref()?)).then_some(&staged.parts)
    }
}
