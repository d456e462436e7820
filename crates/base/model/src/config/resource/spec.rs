//! What the table needs to know about each kind of document: its name, whether it is valid, and
//! what it refers to.

use super::{Key, Kind};
use crate::address_set::AddressSet;
use crate::certificate::NamedCertificate;
use crate::certificate_authority::CertificateAuthority;
use crate::definition_name::DefinitionName;
use crate::definitions::{
    CountriesFile, FieldLevelEncryption, KeyGroup, NamedKey, OriginAccessControl,
};
use crate::distribution::Distribution;
use crate::dns_provider::DnsProvider;
use crate::function::{EdgeFunctions, FunctionStages, Store};
use crate::limits::access::{ENCRYPTED_PATTERNS_MAX, KEYS_IN_GROUP_MAX, PROVIDER_BYTES_MAX};
use crate::limits::functions::CODE_BYTES_MAX;
use crate::limits::rules::FIXED_ADDRESSES_MAX;
use crate::limits::secrets::CERTIFICATE_BYTES_MAX;
use crate::mesh_settings::MeshSettings;
use crate::misfit::Misfit;
use crate::notification::Notification;
use crate::real_time_log::RealTimeLogConfig;
use crate::redirect_list::RedirectList;
use crate::token::Token;

/// The name of the only resource of the kinds that have at most one.
pub const SINGLETON_NAME: &str = "default";

/// A place where a document names another resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The key in the document: `cache_behaviors[1].trusted_key_groups`.
    pub path: String,
    /// The resource that it names.
    pub target: Key,
}

pub(crate) trait Spec {
    fn name(&self) -> &str;

    fn check(&self) -> Result<(), Misfit> {
        Ok(())
    }

    fn references(&self) -> Vec<Reference> {
        Vec::new()
    }
}

impl Spec for Distribution {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        Distribution::check(self)
    }

    fn references(&self) -> Vec<Reference> {
        let mut all = Vec::new();
        for (at, behavior) in self.behaviors() {
            let mut add = |key: &str, kind, names: &mut dyn Iterator<Item = &DefinitionName>| {
                all.extend(names.map(|name| reference(&format!("{at}.{key}"), kind, name)));
            };
            let mut functions = behavior.functions.iter().flat_map(EdgeFunctions::names);
            add("functions", Kind::Function, &mut functions);
            add("trusted_key_groups", Kind::KeyGroup, &mut behavior.trusted_key_groups.iter());
            for (kind, name) in [
                (Kind::FieldLevelEncryption, &behavior.field_level_encryption),
                (Kind::RealTimeLogConfig, &behavior.real_time_log_config),
            ] {
                add(kind.name(), kind, &mut name.iter());
            }
            for (kind, name) in behavior.named_policies() {
                add(kind.name(), kind, &mut [name].into_iter());
            }
        }
        for (at, rule) in self.rules.iter().enumerate() {
            for name in rule.when.and_negated().flat_map(|when| &when.address_set) {
                all.push(reference(&format!("rules[{at}].when"), Kind::AddressSet, name));
            }
            if let Some(name) = &rule.redirect_list {
                all.push(reference(
                    &format!("rules[{at}].redirect_list"),
                    Kind::RedirectList,
                    name,
                ));
            }
        }
        for (at, crawler) in self.crawlers.iter().enumerate() {
            let key = format!("crawlers[{at}].address_set");
            all.push(reference(&key, Kind::AddressSet, &crawler.address_set));
        }
        all.extend(self.dns.iter().map(|name| reference("dns", Kind::DnsProvider, name)));
        all
    }
}

impl Spec for AddressSet {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        match self.addresses.len() {
            ..=FIXED_ADDRESSES_MAX => Ok(()),
            given => {
                let how = "add more with `shoal addresses import`";
                misfit("addresses", format!("{given} given, expected at most 100: {how}"))
            }
        }
    }
}

impl Spec for RedirectList {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        RedirectList::check(self)
    }
}

impl Spec for NamedKey {
    fn name(&self) -> &str {
        self.name.as_str()
    }
}

impl Spec for KeyGroup {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        one_to("keys", self.keys.len(), KEYS_IN_GROUP_MAX)
    }

    fn references(&self) -> Vec<Reference> {
        self.keys.iter().map(|key| reference("keys", Kind::PublicKey, key)).collect()
    }
}

impl Spec for FieldLevelEncryption {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        if !(1..=PROVIDER_BYTES_MAX).contains(&self.provider.len()) {
            return misfit("provider", format!("expected 1 to {PROVIDER_BYTES_MAX} characters"));
        }
        one_to("fields", self.fields.len(), ENCRYPTED_PATTERNS_MAX)?;
        if self.content_types.is_empty() {
            return misfit("content_types", "none given, expected one or both".into());
        }
        Ok(())
    }

    fn references(&self) -> Vec<Reference> {
        vec![reference("public_key", Kind::PublicKey, &self.public_key)]
    }
}

impl Spec for RealTimeLogConfig {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        RealTimeLogConfig::check(self)
    }
}

impl Spec for Notification {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        Notification::check(self)
    }
}

impl Spec for DnsProvider {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        DnsProvider::check(self)
    }
}

impl Spec for FunctionStages {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        let live = self.live.as_ref().map_or(0, |live| live.code.len());
        let bytes = self.development.code.len().max(live);
        if bytes > CODE_BYTES_MAX {
            let problem = format!("{bytes} bytes of code, expected at most 10,240");
            return misfit(&format!("function {}", self.name), problem);
        }
        Ok(())
    }

    fn references(&self) -> Vec<Reference> {
        let stages = [&self.development].into_iter().chain(&self.live);
        let stores = stages.filter_map(|stage| stage.store.as_ref());
        stores.map(|store| reference("store", Kind::Store, store)).collect()
    }
}

impl Spec for OriginAccessControl {
    fn name(&self) -> &str {
        self.name.as_str()
    }
}

impl Spec for Store {
    fn name(&self) -> &str {
        self.name.as_str()
    }
}

impl Spec for NamedCertificate {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        let chain = self.certificate.chain.iter().map(Vec::len);
        let hosts = self.certificate.hosts.iter().map(|host| host.as_str().len());
        if chain.chain(hosts).sum::<usize>() > CERTIFICATE_BYTES_MAX {
            let problem = format!("too long, expected at most {CERTIFICATE_BYTES_MAX} bytes");
            return misfit(&format!("certificate {}", self.name), problem);
        }
        Ok(())
    }
}

impl Spec for CertificateAuthority {
    fn name(&self) -> &str {
        SINGLETON_NAME
    }

    fn check(&self) -> Result<(), Misfit> {
        CertificateAuthority::check(self)
    }
}

impl Spec for Token {
    fn name(&self) -> &str {
        self.name.as_str()
    }

    fn check(&self) -> Result<(), Misfit> {
        Token::check(self)
    }
}

impl Spec for MeshSettings {
    fn name(&self) -> &str {
        SINGLETON_NAME
    }
}

impl Spec for CountriesFile {
    fn name(&self) -> &str {
        SINGLETON_NAME
    }
}

fn reference(path: &str, kind: Kind, name: &DefinitionName) -> Reference {
    Reference { path: path.to_owned(), target: Key(kind, name.as_str().into()) }
}

fn one_to(key: &str, given: usize, max: usize) -> Result<(), Misfit> {
    match (1..=max).contains(&given) {
        true => Ok(()),
        false => misfit(key, format!("{given} given, expected 1 to {max}")),
    }
}

fn misfit(key: &str, problem: String) -> Result<(), Misfit> {
    Err(Misfit { key: key.to_owned(), problem })
}
