//! What distributions refer to by name: public keys, groups of them, and field-level encryption.
//!
//! Nothing can refer to a name that does not exist. A deleted key is in no group any more, so every
//! node that has applied its deletion refuses what it signed.

use std::sync::Arc;

use imbl::OrdMap;
use model::limits::access::{KEY_GROUPS_MAX, PUBLIC_KEYS_MAX};
use model::{
    CacheBehavior, Definition, DefinitionName, Definitions, Distribution, FieldLevelEncryption,
    KeyGroup, KeyKind, NamedKey, RealTimeLogConfig, SiteKey,
};
use serde::{Deserialize, Serialize};

use crate::command::{Refusal, Site};
use crate::document;
use crate::state::State;

/// All definitions by name. Serialized as a document.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Written", into = "Written")]
pub(super) struct Defined {
    keys: OrdMap<DefinitionName, NamedKey>,
    groups: OrdMap<DefinitionName, KeyGroup>,
    encryptions: OrdMap<DefinitionName, FieldLevelEncryption>,
    logs: OrdMap<DefinitionName, Arc<RealTimeLogConfig>>,
}

#[derive(Serialize, Deserialize)]
struct Written(#[serde(with = "document")] Definitions);

impl From<Written> for Defined {
    fn from(Written(definitions): Written) -> Defined {
        let mut defined = Defined::default();
        defined.insert(definitions);
        defined
    }
}

impl From<Defined> for Written {
    fn from(defined: Defined) -> Written {
        Written(defined.all())
    }
}

impl State {
    /// All definitions, sorted by name.
    pub fn definitions(&self) -> Definitions {
        self.defined.all()
    }

    /// The public key `name`, if one of the `groups` has it.
    pub fn trusted_key(&self, groups: &[DefinitionName], name: &str) -> Option<&SiteKey> {
        let groups = groups.iter().filter_map(|group| self.defined.groups.get(group));
        let mut keys = groups.flat_map(|group| &group.keys);
        let key = keys.find(|key| key.as_str() == name)?;
        self.defined.keys.get(key).map(|key| &key.pem)
    }

    /// The real-time log `name`.
    pub fn real_time_log(&self, name: &DefinitionName) -> Option<&Arc<RealTimeLogConfig>> {
        self.defined.logs.get(name)
    }

    /// The field-level encryption `name`, with its key.
    pub fn encryption(&self, name: &DefinitionName) -> Option<(&FieldLevelEncryption, &SiteKey)> {
        let encryption = self.defined.encryptions.get(name)?;
        Some((encryption, &self.defined.keys.get(&encryption.public_key)?.pem))
    }

    /// Checks whether everything exists that `distributions` need.
    pub(super) fn check_needs(&self, distributions: &[Distribution]) -> Result<(), Refusal> {
        self.check_covered(distributions)?;
        self.check_functions(distributions)?;
        self.defined.check_used_by(distributions)
    }

    pub(super) fn put_site(&mut self, given: &Site, known: &Site) -> Result<(), Refusal> {
        self.check_covered(&given.distributions)?;
        self.check_functions(&given.distributions)?;
        let defined = self.defined.replaced(&given.definitions, &known.definitions)?;
        defined.check_used_by(&given.distributions)?;
        self.distributions.replace(&known.distributions, &given.distributions)?;
        self.defined = defined;
        Ok(())
    }

    pub(super) fn delete_definition(&mut self, definition: &Definition) -> Result<(), Refusal> {
        let user = match definition {
            Definition::PublicKey(name) => self.defined.encryption_for(name),
            Definition::KeyGroup(name) => {
                self.user(|behavior| behavior.trusted_key_groups.contains(name))
            }
            Definition::FieldLevelEncryption(name) => {
                self.user(|behavior| behavior.field_level_encryption.as_ref() == Some(name))
            }
            Definition::RealTimeLogConfig(name) => {
                self.user(|behavior| behavior.real_time_log_config.as_ref() == Some(name))
            }
            Definition::Function(name) => self.user(|behavior| {
                let mut used = behavior.functions.iter().flat_map(|functions| functions.names());
                used.any(|used| used == name)
            }),
            Definition::Store(name) => self.function_with_store(name),
        };
        if let Some(user) = user {
            return Err(Refusal::DefinitionUsed { definition: definition.clone(), user });
        }
        let is_known = match definition {
            Definition::Function(name) => self.functions.remove(name).is_some(),
            Definition::Store(name) => self.stores.remove(name).is_some(),
            definition => self.defined.remove(definition),
        };
        match is_known {
            true => Ok(()),
            false => Err(Refusal::NoSuchDefinition(definition.clone())),
        }
    }

    /// A distribution of which a behavior `uses` something.
    fn user(&self, uses: impl Fn(&CacheBehavior) -> bool) -> Option<String> {
        let mut all = self.distributions();
        let user = all.find(|distribution| distribution.behaviors().any(|(_, one)| uses(one)))?;
        Some(format!("the distribution {}", user.name))
    }
}

impl Defined {
    fn all(&self) -> Definitions {
        Definitions {
            public_keys: self.keys.values().cloned().collect(),
            key_groups: self.groups.values().cloned().collect(),
            field_level_encryption: self.encryptions.values().cloned().collect(),
            real_time_log_configs: self.logs.values().map(|log| log.as_ref().clone()).collect(),
        }
    }

    fn insert(&mut self, definitions: Definitions) {
        let Definitions { public_keys, key_groups, field_level_encryption, .. } = definitions;
        self.keys.extend(public_keys.into_iter().map(|one| (one.name.clone(), one)));
        self.groups.extend(key_groups.into_iter().map(|one| (one.name.clone(), one)));
        let encryptions = field_level_encryption.into_iter().map(|one| (one.name.clone(), one));
        self.encryptions.extend(encryptions);
        let logs = definitions.real_time_log_configs.into_iter();
        self.logs.extend(logs.map(|one| (one.name.clone(), Arc::new(one))));
    }

    /// The same with `given`, if what this replaces are the `known` definitions.
    fn replaced(&self, given: &Definitions, known: &Definitions) -> Result<Defined, Refusal> {
        given
            .check()
            .map_err(|misfit| Refusal::Misfit { key: misfit.key, problem: misfit.problem })?;
        let known = Defined::from(Written(known.clone()));
        let mut defined = self.clone();
        defined.insert(given.clone());
        let keys = given.public_keys.iter().map(|one| &one.name);
        unchanged(keys, &self.keys, &known.keys, Definition::PublicKey)?;
        let groups = given.key_groups.iter().map(|one| &one.name);
        unchanged(groups, &self.groups, &known.groups, Definition::KeyGroup)?;
        let encryptions = given.field_level_encryption.iter().map(|one| &one.name);
        let definition = Definition::FieldLevelEncryption;
        unchanged(encryptions, &self.encryptions, &known.encryptions, definition)?;
        let logs = given.real_time_log_configs.iter().map(|one| &one.name);
        unchanged(logs, &self.logs, &known.logs, Definition::RealTimeLogConfig)?;
        defined.check()?;
        Ok(defined)
    }

    /// Checks limits, and whether all public keys exist to which groups and encryptions refer.
    fn check(&self) -> Result<(), Refusal> {
        for (key, count, max) in [
            ("public_key", self.keys.len(), PUBLIC_KEYS_MAX),
            ("key_group", self.groups.len(), KEY_GROUPS_MAX),
            ("field_level_encryption", self.encryptions.len(), KEY_GROUPS_MAX),
            ("real_time_log_config", self.logs.len(), KEY_GROUPS_MAX),
        ] {
            if count > max {
                return misfit(key, format!("the mesh would have {count}, expected at most {max}"));
            }
        }
        for KeyGroup { name, keys } in self.groups.values() {
            if let Some(missing) = keys.iter().find(|key| !self.keys.contains_key(*key)) {
                let problem = format!("\"{missing}\" is no public key: add it as [[public_key]]");
                return misfit(&format!("key_group {name}: keys"), problem);
            }
        }
        for FieldLevelEncryption { name, public_key, .. } in self.encryptions.values() {
            let problem = match self.keys.get(public_key).map(|key| key.pem.kind()) {
                Some(KeyKind::Rsa) => continue,
                Some(KeyKind::Ecdsa) => "expected a key of RSA, since ECDSA only signs".to_owned(),
                None => format!("\"{public_key}\" is no public key: add it as [[public_key]]"),
            };
            return misfit(&format!("field_level_encryption {name}: public_key"), problem);
        }
        Ok(())
    }

    /// Checks whether everything exists to which `distributions` refer.
    pub(super) fn check_used_by(&self, distributions: &[Distribution]) -> Result<(), Refusal> {
        for distribution in distributions {
            for (at, behavior) in distribution.behaviors() {
                let within = |key: &str| format!("distribution {}: {at}.{key}", distribution.name);
                let mut groups = behavior.trusted_key_groups.iter();
                if let Some(missing) = groups.find(|group| !self.groups.contains_key(*group)) {
                    let problem = format!("\"{missing}\" is no key group: add it as [[key_group]]");
                    return misfit(&within("trusted_key_groups"), problem);
                }
                let encryption = behavior.field_level_encryption.as_ref();
                let encryption = encryption.filter(|one| !self.encryptions.contains_key(*one));
                let log = behavior.real_time_log_config.as_ref();
                let log = log.filter(|one| !self.logs.contains_key(*one));
                for (key, missing) in
                    [("field_level_encryption", encryption), ("real_time_log_config", log)]
                {
                    if let Some(missing) = missing {
                        let problem = format!("\"{missing}\" does not exist: add it as [[{key}]]");
                        return misfit(&within(key), problem);
                    }
                }
            }
        }
        Ok(())
    }

    /// The field-level encryption that uses the public key `name`.
    fn encryption_for(&self, name: &DefinitionName) -> Option<String> {
        let user = self.encryptions.values().find(|one| one.public_key == *name)?;
        Some(format!("the field-level encryption {}", user.name))
    }

    /// Removes a definition. Returns whether there was one.
    fn remove(&mut self, definition: &Definition) -> bool {
        match definition {
            Definition::PublicKey(name) => {
                let with_it = self.groups.clone().into_iter();
                for (group, mut changed) in with_it.filter(|(_, group)| group.keys.contains(name)) {
                    changed.keys.retain(|key| key != name);
                    self.groups.insert(group, changed);
                }
                self.keys.remove(name).is_some()
            }
            Definition::KeyGroup(name) => self.groups.remove(name).is_some(),
            Definition::FieldLevelEncryption(name) => self.encryptions.remove(name).is_some(),
            Definition::RealTimeLogConfig(name) => self.logs.remove(name).is_some(),
            Definition::Function(_) | Definition::Store(_) => false,
        }
    }
}

/// Checks that what the mesh has under these names is what was `known` of them.
fn unchanged<'a, T: PartialEq>(
    mut names: impl Iterator<Item = &'a DefinitionName>,
    all: &OrdMap<DefinitionName, T>,
    known: &OrdMap<DefinitionName, T>,
    definition: fn(DefinitionName) -> Definition,
) -> Result<(), Refusal> {
    match names.find(|name| all.get(*name) != known.get(*name)) {
        Some(changed) => Err(Refusal::DefinitionChanged(definition(changed.clone()))),
        None => Ok(()),
    }
}

fn misfit(key: &str, problem: String) -> Result<(), Refusal> {
    Err(Refusal::Misfit { key: key.to_owned(), problem })
}
