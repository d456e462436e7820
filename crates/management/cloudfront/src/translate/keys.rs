//! Key groups, field-level encryption and origin access control.
//!
//! A native field-level encryption has both what CloudFront calls a profile and the configuration
//! that selects it. So a profile is one, and a configuration is a copy of its profile.

use model::definitions::FormType;
use model::resource::{Document, Key, Kind};
use serde_json::{Value, json};

use super::Context;
use crate::error::{Error, Result};
use crate::shape::{
    ContentTypeProfile, EncryptionConfig, EncryptionProfileConfig, KeyGroupConfig,
    OriginAccessControlConfig,
};

pub(crate) fn key_group(config: &KeyGroupConfig, cx: &mut Context<'_>) -> Result<Value> {
    let keys = config.items.iter();
    let keys = keys.map(|id| cx.reference("Items", Kind::PublicKey, id, "InvalidArgument"));
    Ok(json!({ "keys": keys.collect::<Result<Vec<_>>>()? }))
}

pub(crate) fn access_control(config: &OriginAccessControlConfig) -> Result<Value> {
    let OriginAccessControlConfig { signing_protocol, signing_behavior, .. } = config;
    let given = [signing_protocol, signing_behavior, &config.origin_access_control_origin_type];
    let message = "Shoal signs only with SigningProtocol sigv4, SigningBehavior always, and \
        OriginAccessControlOriginType s3";
    (given == ["sigv4", "always", "s3"]).then(|| json!({})).ok_or_else(|| Error::invalid(message))
}

pub(crate) fn profile(config: &EncryptionProfileConfig, cx: &mut Context<'_>) -> Result<Value> {
    let [entity] = &config.encryption_entities[..] else {
        let code = "TooManyFieldLevelEncryptionEncryptionEntities";
        return Err(Error::new(code, "EncryptionEntities: expected exactly one"));
    };
    let id = &entity.public_key_id;
    let public_key = cx.reference("PublicKeyId", Kind::PublicKey, id, "NoSuchPublicKey")?;
    let key = Key::new(Kind::PublicKey, &public_key).ok();
    let record = cx.state().zip(key).and_then(|(state, key)| state.record_of(&key));
    Ok(json!({
        "public_key": public_key,
        "key_name": record.map(|record| &record.name),
        "provider": entity.provider_id,
        "fields": entity.field_patterns.items,
    }))
}

pub(crate) fn encryption(config: &EncryptionConfig, cx: &mut Context<'_>) -> Result<Value> {
    let at = "ContentTypeProfileConfig";
    if config.content_type_profile_config.forward_when_content_type_is_unknown {
        let message = "Shoal never forwards fields in clear: set ForwardWhenContentTypeIsUnknown \
            to false";
        cx.refuse("InvalidArgument", at, message);
    }
    if let Some(by_query) = &config.query_arg_profile_config {
        let at = "QueryArgProfileConfig";
        if !by_query.query_arg_profiles.is_empty() {
            cx.refuse("InvalidArgument", at, "Shoal selects no profile by the query: remove them");
        } else if !by_query.forward_when_query_arg_profile_is_unknown {
            cx.warn(at, "a request with fle-profile is encrypted like any other, and not refused");
        }
    }
    let (kind, form) = (Kind::FieldLevelEncryption, FormType::UrlEncoded.as_str());
    let name = match &config.content_type_profile_config.content_type_profiles[..] {
        [ContentTypeProfile { format, profile_id: Some(id), content_type }]
            if format == "URLEncoded" && content_type == form && id != cx.key.name() =>
        {
            cx.reference(at, kind, id, "NoSuchFieldLevelEncryptionProfile")?
        }
        _ => return Err(Error::invalid(format!("{at}: expected one ProfileId, for {form}"))),
    };
    let profile = cx.state().and_then(|state| state.document(kind, &name));
    cx.uses.extend(profile.map(Document::key));
    let mut keys = json!(profile);
    // As null, it removes the name that another profile had.
    keys["key_name"] = keys["key_name"].take();
    Ok(keys)
}
