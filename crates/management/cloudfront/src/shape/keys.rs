//! Public keys, their groups, field-level encryption and origin access control.

use super::{List, shapes};

shapes! {
    struct PublicKeyConfig {
        caller_reference: String,
        name: String,
        encoded_key: String,
        #[serde(default)] comment: String,
    }

    struct KeyGroupConfig {
        name: String,
        items: Vec<String>,
        #[serde(default)] comment: String,
    }

    struct OriginAccessControlConfig {
        name: String,
        #[serde(default)] description: String,
        signing_protocol: String,
        signing_behavior: String,
        origin_access_control_origin_type: String,
    }

    struct OriginAccessIdentityConfig {
        caller_reference: String,
        #[serde(default)] comment: String,
    }

    struct EncryptionProfileConfig {
        name: String,
        caller_reference: String,
        #[serde(default)] comment: String,
        encryption_entities: List<EncryptionEntity>,
    }

    struct EncryptionEntity {
        public_key_id: String,
        provider_id: String,
        field_patterns: List<String>,
    }

    struct EncryptionConfig {
        caller_reference: String,
        #[serde(default)] comment: String,
        query_arg_profile_config: Option<QueryArgProfileConfig>,
        #[serde(default)] content_type_profile_config: ContentTypeProfileConfig,
    }

    struct QueryArgProfileConfig {
        forward_when_query_arg_profile_is_unknown: bool,
        #[serde(default)] query_arg_profiles: List<serde_json::Value>,
    }

    struct ContentTypeProfileConfig {
        forward_when_content_type_is_unknown: bool,
        #[serde(default)] content_type_profiles: List<ContentTypeProfile>,
    }

    struct ContentTypeProfile {
        format: String,
        profile_id: Option<String>,
        content_type: String,
    }
}
