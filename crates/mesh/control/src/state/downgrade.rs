//! Writes a batch as a released command, for a mesh in which some node cannot read batches.

use model::policy::FORWARDED_PROTO;
use model::resource::{Document, Key, Kind};
use model::{Definitions, Distribution, FunctionCode};

use crate::command::{Batch, Change, Command, Condition, Refusal, Site};
use crate::state::State;
use crate::{acme, functions};

/// Why a batch has no released command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DowngradeError {
    /// A condition that the command cannot carry does not hold.
    #[error("{0}")]
    Refused(Refusal),
    /// Released commands cannot do this.
    #[error("{0}")]
    Unsupported(String),
}

impl State {
    /// Whether the log has had a batch or an actor, so that every node that follows it can read them.
    pub fn has_batches(&self) -> bool {
        self.has_batches
    }

    /// The released command with the effect of `batch`, which was sent at `date`.
    pub fn downgrade(&self, batch: &Batch, date: u64) -> Result<Command, DowngradeError> {
        let unsupported = |what: &str| Err(DowngradeError::Unsupported(what.to_owned()));
        if batch.restore.is_some() {
            return unsupported("a restore");
        } else if !batch.addresses.is_empty() {
            return unsupported("address sets");
        } else if !batch.purges.is_empty() {
            return unsupported("a change together with a purge");
        } else if let Some((store, values)) = batch.values.first_key_value() {
            if batch.values.len() > 1 || !batch.changes.is_empty() {
                return unsupported("values of a store beside other changes");
            }
            let (store, values) = (store.clone(), values.clone());
            return Ok(Command::Functions(functions::Change::Store { store, values, date }));
        }
        batch.changes.iter().try_for_each(check_released)?;
        if let [change] = batch.changes.as_slice()
            && let Some(command) = self.publication(change)?.or_else(|| single(change, date))
        {
            return Ok(command);
        }
        let (mut given, mut known) = (Vec::new(), Vec::new());
        for change in &batch.changes {
            let (key, is_in_site) = (change.key(), change.kind().is_declarative());
            let Some(document) = change.document().filter(|_| is_in_site) else {
                let what = format!("this change of the {key}, with a condition or beside others");
                return Err(DowngradeError::Unsupported(what));
            };
            given.push(document);
            known.extend(self.expected(&key, change.condition())?);
        }
        let (given, known) = (site(&given), site(&known));
        Ok(match given.definitions.is_empty() {
            true => {
                let (distributions, known) = (given.distributions, known.distributions);
                Command::PutDistributions { distributions, known }
            }
            false => Command::PutSite { given, known },
        })
    }

    /// The command that publishes a function, if `change` does only that.
    fn publication(&self, change: &Change) -> Result<Option<Command>, DowngradeError> {
        let (Some(Document::Function(given)), Condition::Equals(Document::Function(expected))) =
            (change.document(), change.condition())
        else {
            return Ok(None);
        };
        let known = self.function(&given.name);
        let known = known.filter(|_| self.meets(&change.key(), change.condition()));
        let known = known.ok_or_else(|| DowngradeError::Refused(Refusal::changed(change.key())))?;
        let (name, version) = (given.name.clone(), known.development.version);
        let command = Command::Functions(functions::Change::Publish { name, version });
        Ok((**given == expected.as_ref().clone().published()).then_some(command))
    }

    /// The document that a released command names as the one that it replaces.
    fn expected<'a>(
        &'a self,
        key: &Key,
        condition: &'a Condition,
    ) -> Result<Option<&'a Document>, DowngradeError> {
        match condition {
            Condition::Absent => Ok(None),
            Condition::Equals(document) => Ok(Some(document)),
            Condition::Version(_) if !self.meets(key, condition) => {
                Err(DowngradeError::Refused(Refusal::changed(key.clone())))
            }
            Condition::Version(_) | Condition::Any => Ok(self.table.get(key)),
        }
    }
}

/// Checks that released versions know everything that `change` has or names.
fn check_released(change: &Change) -> Result<(), DowngradeError> {
    let unsupported = |what| Err(DowngradeError::Unsupported(what));
    let key = change.key();
    if let Change::Put { document, tags, secret, record, .. } = change {
        if record.is_some() {
            return unsupported("CloudFront's API".to_owned());
        }
        if document.as_distribution().is_some_and(|site| lists_forwarded_proto(site)) {
            return unsupported(format!("the header {FORWARDED_PROTO}"));
        }
        if tags.as_ref().is_some_and(|tags| !tags.is_empty()) {
            return unsupported(format!("the tags of the {key}"));
        }
        if secret.is_some() && !matches!(key.kind(), Kind::Certificate | Kind::Acme) {
            return unsupported(format!("a secret of the {key}"));
        }
    }
    let known = if let Condition::Equals(known) = change.condition() { Some(known) } else { None };
    let references = change.document().into_iter().chain(known).flat_map(Document::references);
    let mut named = [key].into_iter().chain(references.map(|reference| reference.target));
    named
        .find(|key| !key.kind().is_released())
        .map_or(Ok(()), |key| unsupported(format!("the {key}")))
}

fn lists_forwarded_proto(site: &Distribution) -> bool {
    site.behaviors().any(|(_, behavior)| {
        let keyed = behavior.cache_policy.headers.listed().iter();
        let mut listed = keyed.chain(behavior.origin_request_policy.headers.listed());
        listed.any(|name| name.as_str() == FORWARDED_PROTO)
    })
}

/// The command for one unconditional change, if its kind has one.
fn single(change: &Change, date: u64) -> Option<Command> {
    let (document, secret) = match change {
        _ if *change.condition() != Condition::Any => return None,
        Change::Put { document, secret, .. } => (document, secret.clone()),
        Change::Delete { key, .. } => return deletion(key),
    };
    Some(match document {
        Document::Distribution(given) => Command::PutDistribution(given.as_ref().clone()),
        Document::Certificate(given) => Command::PutCertificate {
            name: given.name.clone(),
            certificate: given.certificate.as_ref().clone(),
            key: secret?,
        },
        Document::Acme(given) => {
            Command::Acme(acme::Change::Use { authority: given.as_ref().clone(), eab_key: secret })
        }
        Document::Store(given) => {
            let (store, values) = (given.name.clone(), Vec::new());
            Command::Functions(functions::Change::Store { store, values, date })
        }
        Document::Function(given) if given.live.is_none() => {
            let FunctionCode { code, store } = given.development.clone();
            Command::Functions(functions::Change::Put { name: given.name.clone(), code, store })
        }
        _ => return None,
    })
}

fn deletion(key: &Key) -> Option<Command> {
    match key.kind() {
        Kind::Distribution => key.name().parse().ok().map(Command::DeleteDistribution),
        Kind::Certificate => key.name().parse().ok().map(Command::DeleteCertificate),
        Kind::Acme => Some(Command::Acme(acme::Change::Stop)),
        _ => key.as_definition().map(Command::DeleteDefinition),
    }
}

fn site(documents: &[&Document]) -> Site {
    let distributions = documents.iter().filter_map(|one| one.as_distribution());
    Site {
        definitions: Definitions::from_iter(documents.iter().copied()),
        distributions: distributions.map(|one| one.as_ref().clone()).collect(),
    }
}
