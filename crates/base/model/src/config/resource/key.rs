//! The kind and name that identify a resource.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Document, Kind, SINGLETON_NAME};
use crate::certificate::CertificateName;
use crate::name::{DistributionName, Invalid};

/// A kind, and a name that is valid for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "(Kind, String)")]
pub struct Key(pub(super) Kind, pub(super) Arc<str>);

impl Key {
    /// Checks `name` by the rules of `kind`.
    pub fn new(kind: Kind, name: &str) -> Result<Key, Invalid> {
        if kind.limit() == 1 && name != SINGLETON_NAME {
            return Err(Invalid::new("name", name, SINGLETON_NAME));
        }
        kind.check_name(name).map(|()| Key(kind, name.into()))
    }

    /// The only resource of [`Kind::Acme`].
    pub fn acme() -> Key {
        Key(Kind::Acme, SINGLETON_NAME.into())
    }

    /// The address set that every distribution refuses.
    pub fn blocked() -> Key {
        Key(Kind::AddressSet, crate::address_set::BLOCKED.into())
    }

    /// The kind of the resource.
    pub fn kind(&self) -> Kind {
        self.0
    }

    /// The name of the resource.
    pub fn name(&self) -> &str {
        &self.1
    }
}

impl Document {
    /// The resource that it describes.
    pub fn key(&self) -> Key {
        Key(self.kind(), self.name().into())
    }
}

impl From<&DistributionName> for Key {
    fn from(name: &DistributionName) -> Key {
        Key(Kind::Distribution, name.as_str().into())
    }
}

impl From<&CertificateName> for Key {
    fn from(name: &CertificateName) -> Key {
        Key(Kind::Certificate, name.as_str().into())
    }
}

impl TryFrom<(Kind, String)> for Key {
    type Error = Invalid;
    fn try_from((kind, name): (Kind, String)) -> Result<Key, Invalid> {
        Key::new(kind, &name)
    }
}

impl Key {
    /// As it is displayed, but a site is a `distribution`: for stored text and values in JSON.
    pub fn stable_text(&self) -> String {
        match self.0 {
            Kind::Distribution => format!("{} {}", self.0, self.1),
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.0.noun(), self.1)
    }
}
