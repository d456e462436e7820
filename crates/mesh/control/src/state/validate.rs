//! The checks of a write: documents, conditions, references, uniqueness and limits.
//!
//! Every version must accept and refuse the same entries. The wording and the order of refusals only
//! change the answer to a retry, so they are free as long as the last release knows the variant.

use std::collections::BTreeSet;

use model::distribution::Misfit;
use model::resource::{self, Document, Key, Kind, Reference};
use model::{CertificateOrigin, KeyKind};

use crate::command::{Change, Condition, Refusal};
use crate::state::State;
use crate::state::distributions::Distributions;
use crate::state::table::Source;

/// A write, with the state before it and a state whose table has its changes.
pub(super) struct Validation<'a> {
    before: &'a State,
    after: &'a State,
    distributions: Vec<Item<'a>>,
    others: Vec<Item<'a>>,
    is_restore: bool,
}

/// A change, and its place among the others.
struct Item<'a> {
    change: &'a Change,
    key: Key,
    /// How errors name it; none where that is clear.
    path: Option<String>,
    is_repeated: bool,
}

impl<'a> Validation<'a> {
    pub(super) fn new(
        before: &'a State,
        after: &'a State,
        changes: &'a [Change],
        by: Source<'_>,
    ) -> Self {
        let (distributions, mut others): (_, Vec<_>) =
            items(changes).partition(|item| item.key.kind() == Kind::Distribution);
        // Of two definitions with one name, released commands take the later one.
        others.iter_mut().for_each(|item| item.is_repeated &= by.batch.is_some());
        let is_restore = by.batch.is_some_and(|batch| batch.restore.is_some());
        Validation { before, after, distributions, others, is_restore }
    }

    /// Everything but what [`replace_distributions`] checks.
    pub(super) fn check(&self) -> Result<(), Refusal> {
        let Validation { after, distributions, others, .. } = self;
        let given = || distributions.iter().filter_map(|item| item.change.document());
        distributions.iter().chain(others).try_for_each(|item| self.check_put(item.change))?;
        self.check_limits(|kind| !kind.is_declarative())?;
        after.check_covered(given())?;
        self.check_references(given(), |kind| kind == Kind::Function)?;
        others.iter().try_for_each(Item::check)?;
        others.iter().try_for_each(|item| self.check_condition(item))?;
        self.check_limits(|kind| kind.is_declarative() && kind != Kind::Distribution)?;
        self.check_users()?;
        self.check_references(given(), |kind| kind != Kind::Function)?;
        distributions.iter().try_for_each(|item| self.check_condition(item))
    }

    /// Checks what comes with a document, and whether it may follow the present one.
    fn check_put(&self, change: &Change) -> Result<(), Refusal> {
        let Change::Put { document, tags, secret, .. } = change else { return Ok(()) };
        tags.iter().try_for_each(resource::check_tags)?;
        let known = self.before.table.get(&document.key());
        let problem = match document {
            Document::Certificate(given) => {
                if let Some(Document::Certificate(known)) = known
                    && known.certificate.origin == CertificateOrigin::Imported
                    && given.certificate.origin == CertificateOrigin::Ordered
                {
                    return Err(Refusal::CertificateImported(given.name.clone()));
                }
                let may_lack_key = known.map_or(self.is_restore, |known| known == document);
                (secret.is_none() && !may_lack_key).then_some("its private key is missing")
            }
            Document::Acme(_) => None,
            _ if secret.is_some() => Some("this kind has no secret"),
            _ => None,
        };
        problem.map_or(Ok(()), |problem| Err(Refusal::misfit(document.key(), problem)))
    }

    fn check_condition(&self, Item { change, key, .. }: &Item<'_>) -> Result<(), Refusal> {
        let is_missing = change.document().is_none() && self.before.table.get(key).is_none();
        // Turning ACME off is idempotent.
        if is_missing && key.kind() != Kind::Acme {
            return Err(Refusal::missing(key.clone()));
        }
        let holds = self.before.meets(key, change.condition());
        if holds { Ok(()) } else { Err(Refusal::changed(key.clone())) }
    }

    fn check_limits(&self, selects: impl Fn(Kind) -> bool) -> Result<(), Refusal> {
        let mut kinds = Kind::ALL.iter().copied().filter(|kind| selects(*kind));
        kinds.try_for_each(|kind| check_limit(kind, self.after.count(kind)))
    }

    /// Checks the resources that may refer to one that is changed. Distributions are many, and
    /// only a deletion or a replaced certificate can take away what they need.
    fn check_users(&self) -> Result<(), Refusal> {
        let Validation { before, after, others, .. } = self;
        let (certificates, named): (Vec<_>, Vec<_>) =
            others.iter().partition(|item| item.key.kind() == Kind::Certificate);
        if !named.is_empty() {
            let kinds = Kind::ALL.iter().filter(|kind| **kind != Kind::Distribution);
            self.check_references(kinds.flat_map(|kind| after.documents(*kind)), |_| true)?;
        }
        if named.iter().any(|item| item.change.document().is_none()) {
            self.check_references(after.documents(Kind::Distribution), |_| true)?;
        }
        if certificates.iter().any(|item| before.table.get(&item.key).is_some()) {
            after.check_covered(after.documents(Kind::Distribution))?;
        }
        Ok(())
    }

    /// Checks the references of `users` to the kinds that `selects` accepts.
    fn check_references<'d>(
        &self,
        mut users: impl Iterator<Item = &'d Document>,
        selects: impl Fn(Kind) -> bool,
    ) -> Result<(), Refusal> {
        users.try_for_each(|user| {
            let mut all = user.references().into_iter().filter(|one| selects(one.target.kind()));
            all.try_for_each(|reference| self.check_reference(user, reference))
        })
    }

    fn check_reference(&self, user: &Document, reference: Reference) -> Result<(), Refusal> {
        let Reference { path, target } = reference;
        let (kind, name) = (target.kind(), target.name());
        let unpublished = || {
            let how = "`shoal function put` and `shoal function publish`";
            format!("\"{name}\" is not published: use {how} first")
        };
        let problem = match (self.after.table.get(&target), kind) {
            (Some(Document::Function(function)), _) if function.live.is_none() => unpublished(),
            (Some(Document::PublicKey(key)), _)
                if user.kind() == Kind::FieldLevelEncryption && key.pem.kind() != KeyKind::Rsa =>
            {
                "expected a key of RSA, since ECDSA only signs".to_owned()
            }
            (Some(_), _) => return Ok(()),
            (None, _) if self.before.table.get(&target).is_some() => {
                return Err(Refusal::used(target, format!("the {}", user.key())));
            }
            (None, Kind::Store) => return Err(Refusal::missing(target)),
            (None, Kind::Function) => unpublished(),
            (None, Kind::PublicKey | Kind::KeyGroup) => {
                format!("\"{name}\" is no {}: add it as [[{kind}]]", kind.noun())
            }
            (None, _) => format!("\"{name}\" does not exist: add it as [[{kind}]]"),
        };
        Err(Refusal::misfit(format!("{} {}: {path}", user.kind(), user.name()), problem))
    }
}

/// Makes the `changes` of distributions in `index`, and checks each one against those before it.
/// All are removed first, so that aliases can move between them.
pub(super) fn replace_distributions(
    index: &mut Distributions,
    changes: &[Change],
) -> Result<(), Refusal> {
    let items: Vec<_> = items(changes).filter(|one| one.key.kind() == Kind::Distribution).collect();
    items.iter().flat_map(|item| item.key.name().parse()).for_each(|name| index.remove(&name));
    for item in &items {
        item.check()?;
        let Some(given) = item.change.document().and_then(Document::as_distribution) else {
            continue;
        };
        for host in &given.aliases {
            if let Some((_, holder)) = index.with_alias(host.as_str()) {
                return Err(Refusal::AliasTaken {
                    host: host.clone(),
                    holder: holder.name.clone(),
                });
            }
        }
        let shares = index.shares().iter().map(|(_, share)| share);
        given.cache_share.check_beside(shares).map_err(|misfit| item.refusal(misfit))?;
        check_limit(Kind::Distribution, index.count() + 1)?;
        index.insert(given.clone());
    }
    Ok(())
}

fn check_limit(kind: Kind, count: usize) -> Result<(), Refusal> {
    let max = kind.limit();
    Err(match kind {
        _ if count <= max => return Ok(()),
        Kind::Distribution => Refusal::DistributionsFull(max as u64),
        Kind::Certificate => Refusal::CertificatesFull(max as u64),
        Kind::Function | Kind::Store | Kind::Token => {
            Refusal::misfit(kind, format!("the mesh has {max}, the limit"))
        }
        _ => Refusal::misfit(kind, format!("the mesh would have {count}, expected at most {max}")),
    })
}

fn items(changes: &[Change]) -> impl Iterator<Item = Item<'_>> {
    let is_alone = matches!(changes,
        [only] if matches!(only.condition(), Condition::Any | Condition::Version(_)));
    let mut seen = BTreeSet::new();
    let paths = resource::paths(changes.iter().map(Change::kind));
    changes.iter().zip(paths).map(move |(change, path)| {
        let key = change.key();
        let path = (!is_alone && key.kind().is_declarative()).then_some(path);
        let is_repeated = !seen.insert(key.clone());
        Item { change, key, path, is_repeated }
    })
}

impl Item<'_> {
    fn check(&self) -> Result<(), Refusal> {
        if self.is_repeated {
            let problem = format!("\"{}\" is used twice", self.key.name());
            return Err(self.refusal(Misfit { key: "name".into(), problem }));
        }
        self.change.document().map_or(Ok(()), Document::check).map_err(|error| self.refusal(error))
    }

    fn refusal(&self, misfit: Misfit) -> Refusal {
        match &self.path {
            Some(path) => misfit.within(path).into(),
            None => misfit.into(),
        }
    }
}
