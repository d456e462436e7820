//! Field-level encryption: profiles, and the configurations that are copies of them. One from a
//! site file is both.

use control::{Change, Condition, State};
use model::FieldLevelEncryption;
use model::definitions::FormType;
use model::limits::access::ENCRYPTED_PATTERNS_MAX;
use model::resource::{Document, Key, Kind, Record};
use serde_json::Value;

use super::simple::Simple;
use crate::error::{Error, Result};
use crate::id;
use crate::shape::{
    ContentTypeProfile, ContentTypeProfileConfig, EncryptionConfig, EncryptionEntity,
    EncryptionProfileConfig, List,
};
use crate::store::{Codes, Config, check_text, keep_reference};
use crate::translate::{self, Context};

impl Config for EncryptionProfileConfig {
    const KIND: Kind = Kind::FieldLevelEncryption;
    const NAME: &'static str = "FieldLevelEncryptionProfile";
    const CODES: Codes = Codes {
        missing: "NoSuchFieldLevelEncryptionProfile",
        exists: "FieldLevelEncryptionProfileAlreadyExists",
        in_use: "FieldLevelEncryptionProfileInUse",
        too_many: "TooManyFieldLevelEncryptionProfiles",
    };

    fn new_id(random: u128) -> String {
        id::short('E', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), Some(&mut self.caller_reference)]
    }

    fn prepare(&mut self, before: Option<&Self>) -> Result<()> {
        keep_reference(&self.caller_reference, before.map(|it| &it.caller_reference))?;
        let patterns = self.encryption_entities.iter().map(|it| it.field_patterns.len()).sum();
        let (code, max) = ("TooManyFieldLevelEncryptionFieldPatterns", ENCRYPTED_PATTERNS_MAX);
        Error::at_most(code, "FieldPatterns", patterns, max)?;
        check_text("Comment", &self.comment)
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::keys::profile(self, cx)
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::FieldLevelEncryption(native) = document else { return earlier };
        let entity = EncryptionEntity {
            public_key_id: native.public_key.to_string(),
            provider_id: native.provider.clone(),
            field_patterns: List::of(&native.fields),
        };
        EncryptionProfileConfig { encryption_entities: [entity].into_iter().collect(), ..earlier }
    }

    fn includes(record: Option<&Record>) -> bool {
        record.is_none_or(|record| record.is_outdated || record.shape == Self::NAME)
    }

    /// New copies. The log refuses the change if there is one more by then.
    fn companions(document: &Document, _: &[Key], state: &State) -> Vec<Change> {
        let Document::FieldLevelEncryption(profile) = document else { return Vec::new() };
        let copies = state.resources(Self::KIND).filter_map(|row| {
            let record = row.record.filter(|record| record.uses.contains(&document.key()))?;
            let copy = FieldLevelEncryption { name: row.name.parse().ok()?, ..(**profile).clone() };
            Some(
                Change::put(copy)
                    .with_record(Some(record))
                    .only_if(Condition::Version(row.version)),
            )
        });
        copies.collect()
    }
}

impl Simple for EncryptionProfileConfig {
    const IS_UPDATED_AT_CONFIG: bool = true;
}

impl Config for EncryptionConfig {
    const KIND: Kind = Kind::FieldLevelEncryption;
    const NAME: &'static str = "FieldLevelEncryption";
    const CODES: Codes = Codes {
        missing: "NoSuchFieldLevelEncryptionConfig",
        exists: "FieldLevelEncryptionConfigAlreadyExists",
        in_use: "FieldLevelEncryptionConfigInUse",
        too_many: "TooManyFieldLevelEncryptionConfigs",
    };

    fn new_id(random: u128) -> String {
        id::short('E', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [None, Some(&mut self.caller_reference)]
    }

    fn prepare(&mut self, before: Option<&Self>) -> Result<()> {
        keep_reference(&self.caller_reference, before.map(|it| &it.caller_reference))?;
        check_text("Comment", &self.comment)
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::keys::encryption(self, cx)
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let itself = ContentTypeProfile {
            format: "URLEncoded".into(),
            profile_id: Some(document.name().to_owned()),
            content_type: FormType::UrlEncoded.as_str().into(),
        };
        let content_type_profile_config = ContentTypeProfileConfig {
            forward_when_content_type_is_unknown: false,
            content_type_profiles: [itself].into_iter().collect(),
        };
        EncryptionConfig { content_type_profile_config, ..earlier }
    }

    fn includes(record: Option<&Record>) -> bool {
        record.is_none_or(|record| record.shape == Self::NAME)
    }

    /// The condition that the profile is still what was copied.
    fn companions(document: &Document, uses: &[Key], _: &State) -> Vec<Change> {
        let Document::FieldLevelEncryption(copy) = document else { return Vec::new() };
        let profiles = uses.iter().filter_map(|key| {
            let copied =
                FieldLevelEncryption { name: key.name().parse().ok()?, ..(**copy).clone() };
            Some(Change::put(copied.clone()).only_if(Condition::Equals(copied.into())))
        });
        profiles.collect()
    }
}

impl Simple for EncryptionConfig {
    const IS_UPDATED_AT_CONFIG: bool = true;
}
