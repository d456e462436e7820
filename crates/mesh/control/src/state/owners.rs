//! Owners in the state: who writes, who may refer to a site's resource, and who may promote a
//! rollout.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::resource::{Document, Key, Kind};
use model::rollout::RolloutId;
use model::token::RESERVED_NAMES;
use model::{DefinitionName, Token};

use crate::command::{Actor, Change, Command};
use crate::owners::{Assignment, Sites, Writer, token_for};
use crate::rollouts::{Running, Step, Target};
use crate::state::scope::reachable;
use crate::state::table::Table;
use crate::state::{Denial, State};

impl State {
    /// The sites that own a resource; `None` if the mesh does, or if there is no such resource.
    pub fn owner(&self, key: &Key) -> Option<&Sites> {
        self.table.get(key).and(self.last_owner(key))
    }

    /// The same for a resource that may have been deleted.
    pub fn last_owner(&self, key: &Key) -> Option<&Sites> {
        self.table.owners.owner(key)
    }

    /// Whether the `version` in the history of `key` belonged to another owner than the present
    /// resource. All versions of a distribution belong to the tokens that name it.
    pub fn is_of_former_owner(&self, key: &Key, version: u64) -> bool {
        key.kind() != Kind::Distribution
            && self.table.get(key).is_some()
            && version < self.table.owners.first_version(key)
    }

    /// The sites whose quota `token` uses; `None` if it is for the whole mesh.
    pub fn account_of(&self, token: &Token) -> Option<Sites> {
        let sites = || token.distributions.clone().map(Arc::new);
        self.table.writer(&token.name).map(|writer| writer.account).or_else(sites)
    }

    /// The command for a `step` that the leader has decided on. A rollout whose change is no longer
    /// allowed is rolled back instead, since the leader would try in vain for ever.
    pub fn automatic_step(&self, step: Step) -> Command {
        let command = Command::Rollout(step.clone());
        let verdict = self.check_ownership(&command);
        match (verdict.and_then(|()| self.check_quotas(None, &command)), step) {
            (Err(denial), Step::Move { id, stage, time, .. }) => {
                let reason = format!("the change is no longer allowed: {denial}");
                Command::Rollout(Step::Move { id, stage, to: Target::Back, reason, time })
            }
            _ => command,
        }
    }

    /// Checks that whoever started the rollout `id` could still make its change.
    fn check_promotion(&self, id: RolloutId) -> Result<(), Denial> {
        let Some(running) = self.rollouts.running.get(&id) else { return Ok(()) };
        if let Some(starter) = self.starter_of(running) {
            self.check_unshared(&token_for(&starter.sites), running)?;
        }
        self.check_references(&running.changes)
    }

    /// Checks what holds for every caller, also for the whole mesh.
    pub(super) fn check_ownership(&self, command: &Command) -> Result<(), Denial> {
        match command {
            Command::Apply(batch) if batch.restore.is_none() => {
                self.check_references(&batch.changes)
            }
            Command::Rollout(Step::Start { changes, .. }) => self.check_references(changes),
            Command::Rollout(Step::Move { id, to: Target::Next | Target::All, .. }) => {
                self.check_promotion(*id)
            }
            _ => Ok(()),
        }
    }

    /// Checks that no distribution begins to use what other sites own. Whoever defines a resource
    /// for it under a name that is taken would otherwise give it the entries of those sites.
    pub(super) fn check_references(&self, changes: &[Change]) -> Result<(), Denial> {
        if self.table.owners.is_empty() {
            return Ok(());
        }
        let written: BTreeMap<Key, Option<&Document>> =
            changes.iter().map(|change| (change.key(), change.document())).collect();
        let lookup = |key: &Key| written.get(key).copied().unwrap_or_else(|| self.table.get(key));
        let (sites, others): (Vec<&Document>, Vec<_>) =
            written.values().flatten().partition(|it| it.kind() == Kind::Distribution);
        let mut sites: BTreeSet<Key> = sites.into_iter().map(Document::key).collect();
        if others.iter().any(|document| !document.references().is_empty()) {
            sites.extend(self.documents(Kind::Distribution).map(Document::key));
        }
        for site in sites {
            let before = LazyCell::new(|| reachable([site.clone()], |key| self.table.get(key)));
            let is_foreign = |owner: &Sites| owner.iter().all(|name| name.as_str() != site.name());
            let mut used = reachable([site.clone()], lookup).into_iter();
            if let Some(key) =
                used.find(|key| self.owner(key).is_some_and(is_foreign) && !before.contains(key))
            {
                return Err(Denial::Owned { key, user: site.clone() });
            }
        }
        Ok(())
    }

    /// Checks that only distributions of `token` use what the rollout changes. Nothing else that
    /// was authorized at its start can change without ending it.
    pub(super) fn check_unshared(&self, token: &Token, running: &Running) -> Result<(), Denial> {
        let shared = self.used_by_others(token);
        let changed = running.rollout.resources.intersection(&shared).next();
        changed.map_or(Ok(()), |key| Err(Denial::Shared(key.clone())))
    }

    /// Begins to record owners, and names those of resources that a restore will create.
    pub(super) fn assign_owners(&mut self, assignments: &[Assignment]) {
        if !self.modes.has_owners {
            let running = self.rollouts.running.iter();
            let starters = running.filter_map(|(id, it)| Some((*id, self.starter_of(it)?)));
            self.rollout_starters = starters.collect();
            self.modes.has_owners = true;
        }
        for Assignment { owner, keys } in assignments {
            let writer = owner.clone().map(Writer::of);
            for key in keys {
                if self.table.get(key).is_none() {
                    let last = self.table.history.of(key).last().map_or(0, |it| it.number);
                    self.table.owners.create(key, last + 1, writer.as_ref());
                }
            }
        }
    }

    /// The site's token that `actor` has used, if any.
    pub(super) fn writer_of(&self, actor: Option<&Actor>) -> Option<Writer> {
        self.table.writer(&self.token_of(actor).ok()??.name)
    }

    /// The same for `apply`, which must agree with nodes that know no owners.
    pub(super) fn recorded_writer(&self, actor: Option<&Actor>) -> Option<Writer> {
        self.modes.has_owners.then(|| self.writer_of(actor))?
    }

    /// The site's token that started a rollout, if it was one.
    pub(super) fn starter_of(&self, running: &Running) -> Option<Writer> {
        if self.modes.has_owners {
            return self.rollout_starters.get(&running.rollout.id).cloned();
        }
        let name = &running.actor.as_ref()?.name;
        let is_revoked = !RESERVED_NAMES.contains(&name.as_str())
            && self.document(Kind::Token, name.as_str()).is_none();
        match is_revoked {
            // Its rights are unknown, so it gets the fewest that could start this rollout.
            true => Some(Writer::of(Arc::new(running.rollout.distributions.clone()))),
            false => self.table.writer(name),
        }
    }
}

impl Table {
    /// Whether the token `key`, which may be revoked, uses the quota of `account`.
    pub(super) fn is_token_of(&self, key: &Key, account: &Sites) -> bool {
        let own = self.owners.account(key).map(Arc::as_ref).or_else(|| match self.get(key)? {
            Document::Token(token) => token.distributions.as_ref(),
            _ => None,
        });
        key.kind() == Kind::Token && own.is_some_and(|own| own.is_subset(account))
    }

    fn writer(&self, token: &DefinitionName) -> Option<Writer> {
        let key = Key::new(Kind::Token, token.as_str()).ok()?;
        let Document::Token(token) = self.get(&key)? else { return None };
        let sites = Arc::new(token.distributions.clone()?);
        let account = self.owners.account(&key).unwrap_or(&sites).clone();
        Some(Writer { sites, account })
    }
}
