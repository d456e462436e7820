//! A cache behavior.

use super::{List, Ttls, shapes};

shapes! {
    struct CacheBehavior {
        path_pattern: Option<String>,
        target_origin_id: String,
        #[serde(default)] trusted_signers: Trusted,
        #[serde(default)] trusted_key_groups: Trusted,
        viewer_protocol_policy: String,
        #[serde(default)] allowed_methods: AllowedMethods,
        #[serde(default)] smooth_streaming: bool,
        #[serde(default)] compress: bool,
        #[serde(default)] lambda_function_associations: List<serde_json::Value>,
        #[serde(default)] function_associations: List<FunctionAssociation>,
        #[serde(default)] field_level_encryption_id: String,
        realtime_log_config_arn: Option<String>,
        cache_policy_id: Option<String>,
        origin_request_policy_id: Option<String>,
        response_headers_policy_id: Option<String>,
        #[serde(default)] grpc_config: GrpcConfig,
        forwarded_values: Option<ForwardedValues>,
        #[serde(rename = "MinTTL")] min_ttl: Option<u64>,
        #[serde(rename = "DefaultTTL")] default_ttl: Option<u64>,
        #[serde(rename = "MaxTTL")] max_ttl: Option<u64>,
    }

    struct Trusted {
        enabled: bool,
        #[serde(default)] items: Vec<String>,
    }

    #[serde(default)]
    struct AllowedMethods {
        items: Vec<String>,
        cached_methods: List<String>,
    }

    struct FunctionAssociation {
        #[serde(rename = "FunctionARN")] function_arn: String,
        event_type: String,
    }

    struct GrpcConfig {
        enabled: bool,
    }

    struct ForwardedValues {
        query_string: bool,
        cookies: CookiePreference,
        #[serde(default)] headers: List<String>,
        #[serde(default)] query_string_cache_keys: List<String>,
    }

    struct CookiePreference {
        forward: String,
        whitelisted_names: Option<List<String>>,
    }
}

impl CacheBehavior {
    pub(crate) fn fill(&mut self) {
        let AllowedMethods { items, cached_methods } = &mut self.allowed_methods;
        for methods in [items, &mut cached_methods.items].into_iter().filter(|it| it.is_empty()) {
            *methods = vec!["HEAD".into(), "GET".into()];
        }
        // Terraform sends TTLs of 0 beside a cache policy, and CloudFront drops them.
        let Ttls { min, default, max } = self.ttls();
        [self.min_ttl, self.default_ttl, self.max_ttl] =
            [min, default, max].map(|ttl| self.forwarded_values.is_some().then_some(ttl));
    }

    pub(crate) fn ttls(&self) -> Ttls {
        Ttls::new(self.min_ttl.unwrap_or(0), self.default_ttl, self.max_ttl)
    }
}
