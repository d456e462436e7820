//! What `shoal apply` says about its files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use manage::difference;
use manage::view::{Change, OutdatedCopies};
use model::resource::{Document, Kind};
use model::{Definitions, Distribution, DistributionName};
use serde::Serialize;
use terminal::output::{DIM, inline, paint};

use super::present::Present;
use super::prune::Pruned;
use crate::command::staged::Outcome;

/// What the file changes, and what it leaves alone.
#[derive(Default, Serialize)]
pub(super) struct Report {
    /// The certificate authority, by its directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) authority: Option<(String, Change)>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    definitions: BTreeMap<String, Change>,
    /// What changes in each of the named policies.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    differences: BTreeMap<String, Vec<String>>,
    distributions: BTreeMap<DistributionName, Changed>,
    /// Those that are not in the file.
    others: Vec<DistributionName>,
    /// Their number: the text names only the first.
    #[serde(skip)]
    others_total: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) warnings: Vec<String>,
    /// What `--prune` leaves, since the files refer to it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    kept: Vec<String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) purged: BTreeSet<DistributionName>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) outdated: Vec<OutdatedCopies>,
    dry_run: bool,
    /// With `--rehearse` or `--rollout`. Then the changes are those of the candidate.
    #[serde(flatten)]
    pub(super) staged: Option<Outcome>,
}

#[derive(Serialize)]
struct Changed {
    change: Change,
    differences: Vec<String>,
}

impl Report {
    pub(super) fn of(present: &Present, sites: &[Distribution], dry_run: bool) -> Report {
        let changed = |one: &Distribution| {
            let (change, differences) = match present.known.get(&one.name) {
                None => (Change::Created, Vec::new()),
                Some(old) if **old == *one => (Change::Unchanged, Vec::new()),
                Some(old) => (
                    Change::Changed,
                    difference::between(&Document::Distribution(old.clone()), &one.clone().into()),
                ),
            };
            (one.name.clone(), Changed { change, differences })
        };
        let distributions: BTreeMap<_, _> = sites.iter().map(changed).collect();
        let (others, others_total) = (present.others.clone(), present.others_total);
        Report { distributions, others, others_total, dry_run, ..Report::default() }
    }

    pub(super) fn add_definition(&mut self, new: &Document, old: Option<&Document>) {
        let name = new.key().to_string();
        let change = match old {
            None => Change::Created,
            Some(old) if old == new => Change::Unchanged,
            Some(_) if Definitions::KINDS.contains(&new.kind()) => Change::Changed,
            Some(old) => {
                self.differences.insert(name.clone(), difference::between(old, new));
                Change::Changed
            }
        };
        self.definitions.insert(name, change);
    }

    pub(super) fn add_pruned(&mut self, pruned: &Pruned) {
        self.kept = pruned.kept.iter().map(ToString::to_string).collect();
        for key in pruned.deleted.keys() {
            if let (Kind::Distribution, Ok(name)) = (key.kind(), key.name().parse()) {
                self.distributions
                    .insert(name, Changed { change: Change::Deleted, differences: Vec::new() });
            } else {
                self.definitions.insert(key.to_string(), Change::Deleted);
            }
        }
        self.others.retain(|name| !self.distributions.contains_key(name));
    }

    pub(super) fn has_changes(&self) -> bool {
        let distributions = self.distributions.values().map(|one| &one.change);
        let mut all = distributions
            .chain(self.definitions.values())
            .chain(self.authority.iter().map(|it| &it.1));
        all.any(|change| *change != Change::Unchanged)
    }

    fn verb(&self, change: Change) -> String {
        let is_pending = self.staged.is_some() && change != Change::Unchanged;
        format!("{}{}", if is_pending { "would be " } else { "" }, change.as_str())
    }

    /// For a retry that writes nothing, whatever others have changed since the first attempt.
    pub(super) fn leave_unchanged(&mut self) {
        self.definitions.values_mut().for_each(|change| *change = Change::Unchanged);
        self.differences.clear();
        for changed in self.distributions.values_mut() {
            *changed = Changed { change: Change::Unchanged, differences: Vec::new() };
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((directory, change)) = &self.authority {
            writeln!(f, "certificate authority {directory} {}", change.as_str())?;
        }
        for (definition, change) in &self.definitions {
            writeln!(f, "{definition} {}", self.verb(*change))?;
            let mut differences = self.differences.get(definition).into_iter().flatten();
            differences.try_for_each(|line| writeln!(f, "  {}", inline(line)))?;
        }
        for (name, Changed { change, differences }) in &self.distributions {
            writeln!(f, "site {name} {}", self.verb(*change))?;
            differences.iter().try_for_each(|line| writeln!(f, "  {}", inline(line)))?;
        }
        self.purged.iter().try_for_each(|name| writeln!(f, "site {name} purged"))?;
        self.outdated.iter().try_for_each(|purge| writeln!(f, "{purge}"))?;
        if !self.kept.is_empty() {
            let text = format!("not in the files, but in use: {}", self.kept.join(", "));
            writeln!(f, "{}", paint(DIM, text))?;
        }
        if !self.others.is_empty() {
            let names: Vec<&str> = self.others.iter().map(DistributionName::as_str).collect();
            let mut text = format!("not in the file, and left as they are: {}", names.join(", "));
            if self.others_total > names.len() {
                text += &format!(" and {} more", self.others_total - names.len());
            }
            writeln!(f, "{}", paint(DIM, text))?;
        }
        self.staged.iter().try_for_each(|staged| staged.fmt(f))?;
        match self.dry_run {
            true => writeln!(f, "dry run: nothing was written"),
            false => Ok(()),
        }
    }
}
