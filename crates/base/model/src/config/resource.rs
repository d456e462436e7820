//! Resources: what operators configure, as rows of one table. A row has a [`Key`], a [`Document`],
//! and the metadata of [`Resource`].
//!
//! A new kind is one entry of `kinds!` below and an implementation of `Spec`.

mod definitions;
mod key;
mod policies;
mod record;
mod row;
mod spec;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize};

use crate::address_set::AddressSet;
use crate::certificate::{CertificateName, NamedCertificate};
use crate::certificate_authority::CertificateAuthority;
use crate::definition_name::DefinitionName;
use crate::definitions::{
    CountriesFile, FieldLevelEncryption, KeyGroup, NamedKey, OriginAccessControl,
};
use crate::distribution::Distribution;
use crate::dns_provider::DnsProvider;
use crate::function::{FunctionStages, Store};
use crate::limits::access::{KEY_GROUPS_MAX, PUBLIC_KEYS_MAX};
use crate::limits::functions::{FUNCTIONS_MAX, STORES_MAX};
use crate::limits::management::{NOTIFICATIONS_MAX, TOKENS_MAX};
use crate::limits::routing::DNS_PROVIDERS_MAX;
use crate::limits::rules::{ADDRESS_SETS_MAX, REDIRECT_LISTS_MAX};
use crate::limits::secrets::CERTIFICATES_MAX;
use crate::limits::{DISTRIBUTIONS_MAX, POLICIES_MAX};
use crate::mesh_settings::MeshSettings;
use crate::misfit::Misfit;
use crate::name::{DistributionName, Invalid};
use crate::notification::Notification;
use crate::policy::{CachePolicy, Named, OriginRequestPolicy, ResponseHeadersPolicy};
use crate::real_time_log::RealTimeLogConfig;
use crate::redirect_list::RedirectList;
use crate::token::Token;

pub use key::Key;
pub use record::Record;
pub use row::{Resource, ResourceTags, TAGS_MAX, Version, check_tags};
pub use spec::{Reference, SINGLETON_NAME};

pub(crate) use spec::Spec;

macro_rules! kinds {
    ($($kind:ident($document:ty, $name_type:ty)
        $name:literal $plural:literal $noun:literal $limit:expr,)+) => {
        /// A kind of resource.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        #[serde(rename_all = "snake_case")]
        pub enum Kind {
            $(#[doc = $noun] $kind,)+
        }

        /// What an operator writes for one resource. It is serialized without its kind.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize)]
        #[serde(untagged)]
        pub enum Document {
            $(#[doc = $noun] $kind(Arc<$document>),)+
        }

        impl Kind {
            /// All kinds, in the order of their indexes.
            pub const ALL: &[Kind] = &[$(Kind::$kind),+];

            /// Its name in JSON, and that of its table in a site's file: `key_group`.
            pub const fn name(self) -> &'static str {
                match self { $(Kind::$kind => $name,)+ }
            }

            /// The plural of [`Kind::name`].
            pub const fn plural(self) -> &'static str {
                match self { $(Kind::$kind => $plural,)+ }
            }

            /// Its name in sentences: `key group`.
            pub const fn noun(self) -> &'static str {
                match self { $(Kind::$kind => $noun,)+ }
            }

            /// How many resources of this kind a mesh may have.
            pub const fn limit(self) -> usize {
                match self { $(Kind::$kind => $limit,)+ }
            }

            fn check_name(self, name: &str) -> Result<(), Invalid> {
                match self { $(Kind::$kind => name.parse::<$name_type>().map(drop),)+ }
            }
        }

        impl Document {
            /// Reads a document of `kind` from a self-describing format.
            pub fn deserialize_as<'de, D: Deserializer<'de>>(
                kind: Kind,
                from: D,
            ) -> Result<Document, D::Error> {
                match kind {
                    $(Kind::$kind => <$document as Deserialize>::deserialize(from).map(Into::into),)+
                }
            }

            /// The kind of resource that it describes.
            pub fn kind(&self) -> Kind {
                match self { $(Document::$kind(_) => Kind::$kind,)+ }
            }

            fn spec(&self) -> &dyn Spec {
                match self { $(Document::$kind(document) => document.as_ref(),)+ }
            }
        }

        $(impl From<$document> for Document {
            fn from(document: $document) -> Document {
                Document::$kind(Arc::new(document))
            }
        })+
    };
}

// Variant(document, type of its name), name, plural, noun, limit. The log stores a kind as its
// index, so new ones go to the end.
kinds! {
    Distribution(Distribution, DistributionName)
        "distribution" "distributions" "site" DISTRIBUTIONS_MAX,
    PublicKey(NamedKey, DefinitionName)
        "public_key" "public_keys" "public key" PUBLIC_KEYS_MAX,
    KeyGroup(KeyGroup, DefinitionName)
        "key_group" "key_groups" "key group" KEY_GROUPS_MAX,
    FieldLevelEncryption(FieldLevelEncryption, DefinitionName)
        "field_level_encryption" "field_level_encryptions" "field-level encryption" KEY_GROUPS_MAX,
    RealTimeLogConfig(RealTimeLogConfig, DefinitionName)
        "real_time_log_config" "real_time_log_configs" "real-time log" KEY_GROUPS_MAX,
    Function(FunctionStages, DefinitionName)
        "function" "functions" "function" FUNCTIONS_MAX,
    Store(Store, DefinitionName)
        "store" "stores" "key-value store" STORES_MAX,
    Certificate(NamedCertificate, CertificateName)
        "certificate" "certificates" "certificate" CERTIFICATES_MAX,
    Acme(CertificateAuthority, DefinitionName)
        "acme" "acme" "ACME configuration" 1,
    CachePolicy(Named<CachePolicy>, DefinitionName)
        "cache_policy" "cache_policies" "cache policy" POLICIES_MAX,
    OriginRequestPolicy(Named<OriginRequestPolicy>, DefinitionName)
        "origin_request_policy" "origin_request_policies" "origin request policy" POLICIES_MAX,
    ResponseHeadersPolicy(Named<ResponseHeadersPolicy>, DefinitionName)
        "response_headers_policy" "response_headers_policies" "response headers policy"
        POLICIES_MAX,
    Token(Token, DefinitionName)
        "token" "tokens" "token" TOKENS_MAX,
    MeshSettings(MeshSettings, DefinitionName)
        "mesh_settings" "mesh_settings" "mesh configuration" 1,
    AddressSet(AddressSet, DefinitionName)
        "address_set" "address_sets" "address set" ADDRESS_SETS_MAX,
    RedirectList(RedirectList, DefinitionName)
        "redirect_list" "redirect_lists" "redirect list" REDIRECT_LISTS_MAX,
    OriginAccessControl(OriginAccessControl, DefinitionName)
        "origin_access_control" "origin_access_controls" "origin access control" POLICIES_MAX,
    Notification(Notification, DefinitionName)
        "notification" "notifications" "notification" NOTIFICATIONS_MAX,
    DnsProvider(DnsProvider, DefinitionName)
        "dns_provider" "dns_providers" "DNS provider" DNS_PROVIDERS_MAX,
    Countries(CountriesFile, DefinitionName)
        "countries" "countries" "database of countries" 1,
}

impl Kind {
    /// Whether its document is all that it takes to write one, as in a site's file. The others are
    /// compiled, filled or sealed by commands of their own.
    pub fn is_declarative(self) -> bool {
        !matches!(self, Kind::Function | Kind::Store | Kind::Certificate | Kind::Acme)
            && !matches!(self, Kind::OriginAccessControl | Kind::Countries)
            && !self.controls_access()
    }

    /// Whether it decides who may change the mesh, so that only administrators may see or write it.
    pub fn controls_access(self) -> bool {
        matches!(self, Kind::Token | Kind::MeshSettings)
    }

    /// Whether old logs have commands, and snapshots a section, for this kind alone.
    pub fn is_released(self) -> bool {
        self <= Kind::Acme
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// Accepts the name or its plural, also with hyphens.
impl FromStr for Kind {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Kind, Invalid> {
        let name = given.replace('-', "_");
        if matches!(name.as_str(), "site" | "sites") {
            return Ok(Kind::Distribution);
        }
        let found = Kind::ALL.iter().find(|kind| name == kind.name() || name == kind.plural());
        let expected = "a kind of resource, such as site or key_group";
        found.copied().ok_or_else(|| Invalid::new("kind", given, expected))
    }
}

impl Document {
    /// The name of the resource, which is unique within its kind.
    pub fn name(&self) -> &str {
        self.spec().name()
    }

    /// Checks what can be checked without other resources. Every node does that for each document
    /// in the log, so the rules of a released kind never become stricter.
    pub fn check(&self) -> Result<(), Misfit> {
        self.spec().check()
    }

    /// The resources that must exist for as long as this one does.
    pub fn references(&self) -> Vec<Reference> {
        self.spec().references()
    }

    /// The site, if it is one.
    pub fn as_distribution(&self) -> Option<&Arc<Distribution>> {
        if let Document::Distribution(distribution) = self { Some(distribution) } else { None }
    }

    /// The notification, if it is one.
    pub fn as_notification(&self) -> Option<&Notification> {
        if let Document::Notification(notification) = self { Some(notification) } else { None }
    }

    /// The DNS provider, if it is one.
    pub fn as_dns_provider(&self) -> Option<&Arc<DnsProvider>> {
        if let Document::DnsProvider(provider) = self { Some(provider) } else { None }
    }

    /// The same with placeholders for its secrets.
    pub fn without_secrets(&self) -> Document {
        match self {
            Document::Distribution(site) => site.without_secrets().into(),
            Document::Notification(notification) => notification.without_secrets().into(),
            Document::DnsProvider(provider) => provider.without_secrets().into(),
            Document::Token(token) => Token { digest: None, ..Token::clone(token) }.into(),
            _ => self.clone(),
        }
    }

    /// The same with a hash for each secret, by which `shoal apply` sees that nothing has changed;
    /// `None` for kinds that have no such hashes.
    pub fn with_hashes(&self) -> Option<Document> {
        match self {
            Document::Notification(notification) => Some(notification.with_hashes().into()),
            Document::DnsProvider(provider) => Some(provider.with_digest().into()),
            _ => None,
        }
    }

    /// Replaces placeholders by the secrets in `known`, the present document of this resource. The
    /// credential of a DNS provider and the keys of buckets become their digests.
    pub fn complete_from(&mut self, known: Option<&Document>) -> Result<(), Misfit> {
        if let Document::Notification(notification) = self {
            return Arc::make_mut(notification)
                .complete_from(known.and_then(Document::as_notification));
        }
        if let Document::DnsProvider(provider) = self {
            let known = known.and_then(Document::as_dns_provider);
            return Arc::make_mut(provider).complete_from(known.map(Arc::as_ref));
        }
        let Document::Distribution(distribution) = self else { return Ok(()) };
        let known = known.and_then(Document::as_distribution);
        let site = Arc::make_mut(distribution);
        site.complete_from(known.map(Arc::as_ref))?;
        site.hide_keys(|access| access.key_problem().is_none());
        Ok(())
    }
}

/// How errors name each of several documents of these `kinds`: `key_group[1]`.
pub fn paths(kinds: impl Iterator<Item = Kind>) -> impl Iterator<Item = String> {
    let mut counts = BTreeMap::new();
    kinds.map(move |kind| {
        let index = *counts.entry(kind).and_modify(|index| *index += 1).or_insert(0_usize);
        format!("{}[{index}]", if kind == Kind::Distribution { kind.plural() } else { kind.name() })
    })
}

#[cfg(test)]
mod tests {
    use serde::de::IntoDeserializer;
    use serde::de::value::{Error, StrDeserializer};

    use super::*;

    #[test]
    fn every_kind_is_read_by_its_name_and_its_plural() {
        for (index, kind) in Kind::ALL.iter().copied().enumerate() {
            assert_eq!(kind as usize, index);
            let json: StrDeserializer<'_, Error> = kind.name().into_deserializer();
            assert_eq!(Kind::deserialize(json), Ok(kind));
            for name in [kind.name(), kind.plural(), &kind.plural().replace('_', "-")] {
                assert_eq!(name.parse(), Ok(kind));
            }
        }
        assert!("node".parse::<Kind>().is_err());
    }

    #[test]
    fn paths_count_within_each_kind() {
        let kinds = [Kind::KeyGroup, Kind::Distribution, Kind::KeyGroup];
        let paths: Vec<_> = paths(kinds.into_iter()).collect();
        assert_eq!(paths, ["key_group[0]", "distributions[0]", "key_group[1]"]);
    }
}
