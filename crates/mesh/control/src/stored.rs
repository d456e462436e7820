//! What only reads the logs of earlier releases: the commands for single kinds of resources, and the
//! modes in which those logs began.
//!
//! Such entries stay in the log of a quiet mesh, and reach every node that joins it. Their variants of
//! [`Command`] are `#[non_exhaustive]`, so that no other crate writes one.

#[cfg(test)]
mod tests;

use model::resource::Key;
use model::{Definition, DefinitionName, FunctionCode, FunctionStages, NodeName};

use crate::acme;
use crate::command::{Actor, Change, Command, CommandId, Envelope, Refusal, Site};
use crate::functions::{self, Stages};

/// What the log has had so far. `apply` must give the same result as in the release that wrote it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Modes {
    /// A batch or an actor: from then on, there is a history and an audit trail.
    pub(crate) has_batches: bool,
    /// A [`Command::Owners`]: from then on, owners are recorded.
    pub(crate) has_owners: bool,
    /// A purge of a path with every query. Only its section in snapshots depends on it.
    pub(crate) has_path_purges: bool,
}

impl Modes {
    /// The command that ends both old modes, unless they have ended.
    pub(crate) fn end(self, random: impl FnOnce() -> u128, node: &NodeName) -> Option<Envelope> {
        (!(self.has_batches && self.has_owners)).then(|| {
            let name = model::token::LOOPBACK.parse().expect("it is a name");
            let actor = Actor { name, token: None, address: None, node: node.clone(), time: 0 };
            let id = CommandId::of_change(random());
            Envelope { id, actor: Some(actor), command: Command::Owners(Vec::new()) }
        })
    }
}

impl functions::Change {
    /// The change that it stands for, if it is about code. `known` finds the stored functions.
    pub(crate) fn of_code<'a>(
        &self,
        known: impl FnOnce(&DefinitionName) -> Option<&'a Stages>,
    ) -> Result<Option<Change>, Refusal> {
        Ok(match self {
            functions::Change::Put { name, code, store } => {
                let development = FunctionCode { code: code.clone(), store: store.clone() };
                Some(Change::put(FunctionStages { name: name.clone(), development, live: None }))
            }
            functions::Change::Publish { name, version } => {
                let definition = || Definition::Function(name.clone());
                let stages = known(name).ok_or_else(|| Refusal::NoSuchDefinition(definition()))?;
                if stages.development.version != *version {
                    return Err(Refusal::DefinitionChanged(definition()));
                }
                Some(Change::put(stages.document().published()))
            }
            functions::Change::Store { .. } => None,
        })
    }
}

impl Command {
    /// The changes that it stands for. Those of functions and stores are not among them: they
    /// depend on the state.
    pub(crate) fn changes(&self) -> Vec<Change> {
        match self {
            Command::Apply(batch) => batch.changes.clone(),
            Command::PutDistribution(given) => vec![Change::put(given.clone())],
            Command::PutDistributions { distributions, known } => {
                let site = |all: &Vec<_>| Site { distributions: all.clone(), ..Site::default() };
                site(distributions).changes(&site(known))
            }
            Command::PutSite { given, known } => given.changes(known),
            Command::PutCertificate { name, certificate, key } => {
                vec![Change::put_certificate(name, certificate, key)]
            }
            Command::DeleteDistribution(name) => vec![Change::delete(name.into())],
            Command::DeleteDefinition(definition) => vec![Change::delete(definition.into())],
            Command::DeleteCertificate(name) => vec![Change::delete(name.into())],
            Command::Acme(acme::Change::Use { authority, eab_key }) => {
                vec![Change::put(authority.clone()).with_secret(eab_key.clone())]
            }
            Command::Acme(acme::Change::Stop) => vec![Change::delete(Key::acme())],
            _ => Vec::new(),
        }
    }
}
