//! Checks the counts in a request, and the caller's rights, before its documents are parsed.
//! [`Session::apply`] checks everything again, but needs the parsed documents for that.

use std::fmt;
use std::marker::PhantomData;

use control::{Batch, Denial, Outline, Outlines};
use model::distribution::Misfit;
use model::limits::functions::FUNCTIONS_MAX;
use model::limits::management::RESOURCE_CHANGES_MAX;
use model::resource::{Key, Kind};
use model::{DefinitionName, DistributionName};
use serde::de::{Error as _, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::error::Error;
use crate::session::Session;

/// The outlines of the documents in a request. It has the keys of all requests that have some.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
pub struct RequestOutline {
    // First and in the order of `Candidate`, since serde also reads a struct from a list.
    #[serde(deserialize_with = "bounded")]
    changes: Vec<ChangeOutline>,
    #[serde(deserialize_with = "bounded")]
    publish: Vec<IgnoredAny>,
    #[serde(deserialize_with = "bounded")]
    resources: Vec<ChangeOutline>,
    #[serde(deserialize_with = "bounded")]
    distributions: Vec<Outline>,
    #[serde(deserialize_with = "bounded")]
    known: Vec<Outline>,
    candidate: Option<Box<RequestOutline>>,
    backup: Option<Box<RequestOutline>>,
    /// That of a request for one resource, which its path names.
    pub document: Option<Outline>,
}

/// In the order of `ResourceChange`.
#[derive(Deserialize)]
#[serde(expecting = "a map")]
struct ChangeOutline {
    kind: Kind,
    name: Option<String>,
    document: Option<Outline>,
}

impl Session {
    /// Checks a request with several documents.
    pub fn screen(&self, request: &RequestOutline) -> Result<(), Error> {
        self.screen_at("", request)
    }

    /// Checks the document for `key`, which stands at `path` in its request.
    pub fn screen_document(&self, path: &str, key: &Key, outline: &Outline) -> Result<(), Error> {
        if key.kind() == Kind::Distribution {
            self.require_distribution(key.name())?;
        }
        outline.check().map_err(|misfit| invalid(path, misfit))
    }

    /// Checks that the caller may change the values of a store.
    pub fn screen_store(&self, name: DefinitionName) -> Result<(), Error> {
        self.authorize(&Batch { values: [(name, Vec::new())].into(), ..Batch::default() })
    }

    /// Checks that the caller may change the entries of an address set.
    pub fn screen_addresses(&self, name: DefinitionName) -> Result<(), Error> {
        self.authorize(&Batch { addresses: [(name, Vec::new())].into(), ..Batch::default() })
    }

    /// Checks that the caller may write the distribution `name`. An invalid name is left to the
    /// parser.
    pub fn require_distribution(&self, name: &str) -> Result<(), Error> {
        match name.parse::<DistributionName>() {
            Ok(name) if !self.token.covers(name.as_str()) => {
                Err(Denial::Resource((&name).into()).into())
            }
            Ok(_) | Err(_) => Ok(()),
        }
    }

    pub(crate) fn authorize(&self, batch: &Batch) -> Result<(), Error> {
        Ok(self.log.state().authorize_batch(&self.token, batch)?)
    }

    fn screen_at(&self, path: &str, request: &RequestOutline) -> Result<(), Error> {
        let RequestOutline {
            changes,
            publish,
            resources,
            distributions,
            known,
            candidate,
            backup,
            document: _,
        } = request;
        if publish.len() > FUNCTIONS_MAX {
            let problem = format!("{} functions, expected at most {FUNCTIONS_MAX}", publish.len());
            return Err(Error::Invalid(format!("publish: {problem}")));
        }
        for (key, list) in [("changes", changes), ("resources", resources)] {
            let mut sites = Outlines::default();
            for (at, ChangeOutline { kind, name, document }) in list.iter().enumerate() {
                let Some(outline) = document else { continue };
                let invalid = |misfit| invalid(&format!("{path}{key}[{at}].document"), misfit);
                if *kind == Kind::Distribution {
                    let name = name.as_deref().or(outline.name.as_deref()).unwrap_or_default();
                    self.require_distribution(name)?;
                    sites.add(name, outline).map_err(invalid)?;
                } else {
                    outline.check().map_err(invalid)?;
                }
            }
        }
        for (key, list) in [("distributions", distributions), ("known", known)] {
            let mut sites = Outlines::default();
            for (at, outline) in list.iter().enumerate() {
                let name = outline.name.as_deref().unwrap_or_default();
                self.require_distribution(name)?;
                sites.add(name, outline).map_err(|it| invalid(&format!("{key}[{at}]"), it))?;
            }
        }
        // The paths of a candidate are those of a rehearsal, where it is the whole request.
        candidate.iter().try_for_each(|candidate| self.screen_at("", candidate))?;
        backup.iter().try_for_each(|backup| self.screen_at("backup.", backup))
    }
}

fn invalid(path: &str, Misfit { key, problem }: Misfit) -> Error {
    let key = format!("{path}.{key}");
    let key = Some(key.trim_matches('.')).filter(|key| !key.is_empty());
    Error::Invalid(format!("{}: {problem}", key.unwrap_or("body")))
}

/// Reads a list, and stops at the first item that is one too many.
fn bounded<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    from.deserialize_seq(Bounded(PhantomData))
}

struct Bounded<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Bounded<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<T>, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            if items.len() == RESOURCE_CHANGES_MAX {
                return Err(A::Error::custom(format!("expected at most {RESOURCE_CHANGES_MAX}")));
            }
            items.push(item);
        }
        Ok(items)
    }
}
