//! Public keys, key groups and origin access control.

use control::State;
use model::DefinitionName;
use model::resource::{Document, Kind, Record};
use serde_json::{Value, json};

use super::simple::{Simple, describe};
use crate::error::{Error, Result};
use crate::id;
use crate::shape::{
    KeyGroupConfig, List, OriginAccessControlConfig, OriginAccessIdentityConfig, PublicKeyConfig,
};
use crate::store::{Codes, Config, View, check_text};
use crate::translate::{self, Context};

/// CloudFront's quota for the keys of a group.
const GROUP_KEYS_MAX: usize = 5;

impl Config for PublicKeyConfig {
    const KIND: Kind = Kind::PublicKey;
    const NAME: &'static str = "PublicKey";
    const CODES: Codes = Codes {
        missing: "NoSuchPublicKey",
        exists: "PublicKeyAlreadyExists",
        in_use: "PublicKeyInUse",
        too_many: "TooManyPublicKeys",
    };

    fn new_id(random: u128) -> String {
        id::short('K', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), Some(&mut self.caller_reference)]
    }

    fn prepare(&mut self, before: Option<&Self>) -> Result<()> {
        // Encrypted values carry the name.
        self.name.parse::<DefinitionName>().map_err(|it| Error::invalid(format!("Name: {it}")))?;
        let fixed = |it: &Self| {
            [&it.name, &it.caller_reference, &it.encoded_key].map(|it| it.trim().to_owned())
        };
        if before.is_some_and(|before| fixed(before) != fixed(self)) {
            let message = "only the Comment of a public key can change: create another key";
            return Err(Error::new("CannotChangeImmutablePublicKeyFields", message));
        }
        check_text("Comment", &self.comment)
    }

    fn translate(&self, _: &mut Context<'_>) -> Result<Value> {
        Ok(json!({ "pem": self.encoded_key }))
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::PublicKey(key) = document else { return earlier };
        PublicKeyConfig { encoded_key: key.pem.clone().into(), ..earlier }
    }

    /// Natively, deleting a key takes it out of its groups.
    fn check_deletion(view: &View<Self>, state: &State) -> Result<()> {
        let has_it =
            |group: &&Document| group.references().iter().any(|it| it.target.name() == view.id);
        let Some(group) = state.documents(Kind::KeyGroup).find(has_it) else { return Ok(()) };
        let id = id::of(Kind::KeyGroup, group.name());
        Err(Error::new(Self::CODES.in_use, format!("remove it from the key group {id} first")))
    }
}

impl Simple for PublicKeyConfig {
    const IS_UPDATED_AT_CONFIG: bool = true;

    fn times(view: &View<Self>) -> Value {
        json!({ "CreatedTime": view.created })
    }
}

impl Config for KeyGroupConfig {
    const KIND: Kind = Kind::KeyGroup;
    const NAME: &'static str = "KeyGroup";
    const CODES: Codes = Codes {
        missing: "NoSuchResource",
        exists: "KeyGroupAlreadyExists",
        in_use: "ResourceInUse",
        too_many: "TooManyKeyGroups",
    };

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), None]
    }

    fn prepare(&mut self, _: Option<&Self>) -> Result<()> {
        Error::at_most("TooManyPublicKeysInKeyGroup", "Items", self.items.len(), GROUP_KEYS_MAX)?;
        check_text("Comment", &self.comment)
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::keys::key_group(self, cx)
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::KeyGroup(group) = document else { return earlier };
        KeyGroupConfig { items: List::of(&group.keys).items, ..earlier }
    }
}

impl Simple for KeyGroupConfig {
    const IS_UPDATED_AT_CONFIG: bool = false;

    fn summary(view: &View<Self>) -> Value {
        json!({ "KeyGroup": describe(view) })
    }
}

impl Config for OriginAccessControlConfig {
    const KIND: Kind = Kind::OriginAccessControl;
    const NAME: &'static str = "OriginAccessControl";
    const CODES: Codes = Codes {
        missing: "NoSuchOriginAccessControl",
        exists: "OriginAccessControlAlreadyExists",
        in_use: "OriginAccessControlInUse",
        too_many: "TooManyOriginAccessControls",
    };

    fn new_id(random: u128) -> String {
        id::short('E', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), None]
    }

    fn prepare(&mut self, _: Option<&Self>) -> Result<()> {
        let chars = self.description.chars().count();
        Error::at_most("InvalidArgument", "characters of Description", chars, 256)
    }

    fn translate(&self, _: &mut Context<'_>) -> Result<Value> {
        translate::keys::access_control(self)
    }

    fn includes(record: Option<&Record>) -> bool {
        !OriginAccessIdentityConfig::includes(record)
    }

    /// Its document has nothing that could change.
    fn derive(_: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        earlier
    }
}

impl Simple for OriginAccessControlConfig {
    const IS_UPDATED_AT_CONFIG: bool = true;

    fn times(_: &View<Self>) -> Value {
        json!({})
    }
}
