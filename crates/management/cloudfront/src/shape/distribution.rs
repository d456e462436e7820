//! A distribution and its origins.

use super::{CacheBehavior, List, number, shapes};

/// Seconds for which an error is cached by default.
pub(crate) const ERROR_TTL: u32 = model::error_page::ERROR_CACHING_MIN_TTL_SECONDS;

shapes! {
    struct DistributionConfig {
        caller_reference: String,
        #[serde(default)] aliases: List<String>,
        #[serde(default)] default_root_object: String,
        origins: List<Origin>,
        #[serde(default)] origin_groups: List<OriginGroup>,
        default_cache_behavior: CacheBehavior,
        #[serde(default)] cache_behaviors: List<CacheBehavior>,
        #[serde(default)] custom_error_responses: List<CustomErrorResponse>,
        #[serde(default)] comment: String,
        #[serde(default)] logging: Logging,
        price_class: Option<String>,
        enabled: bool,
        #[serde(default)] viewer_certificate: ViewerCertificate,
        restrictions: Option<Restrictions>,
        #[serde(default, rename = "WebACLId")] web_acl_id: String,
        http_version: Option<String>,
        #[serde(rename = "IsIPV6Enabled")] is_ipv6_enabled: Option<bool>,
        #[serde(default)] continuous_deployment_policy_id: String,
        #[serde(default)] staging: bool,
        connection_mode: Option<String>,
        cache_tag_config: Option<CacheTagConfig>,
    }

    struct Origin {
        id: String,
        domain_name: String,
        #[serde(default)] origin_path: String,
        #[serde(default)] custom_headers: List<OriginCustomHeader>,
        s3_origin_config: Option<S3OriginConfig>,
        custom_origin_config: Option<CustomOriginConfig>,
        #[serde(default = "number::<3>")] connection_attempts: u32,
        #[serde(default = "number::<10>")] connection_timeout: u32,
        response_completion_timeout: Option<u32>,
        #[serde(default)] origin_shield: OriginShield,
        #[serde(default)] origin_access_control_id: String,
    }

    struct OriginCustomHeader {
        header_name: String,
        #[serde(default)] header_value: String,
    }

    struct S3OriginConfig {
        #[serde(default)] origin_access_identity: String,
        #[serde(default = "number::<30>")] origin_read_timeout: u32,
    }

    struct CustomOriginConfig {
        #[serde(rename = "HTTPPort")] http_port: u16,
        #[serde(rename = "HTTPSPort")] https_port: u16,
        origin_protocol_policy: String,
        origin_ssl_protocols: Option<List<String>>,
        #[serde(default = "number::<30>")] origin_read_timeout: u32,
        #[serde(default = "number::<5>")] origin_keepalive_timeout: u32,
        ip_address_type: Option<String>,
        origin_http_version: Option<String>,
    }

    struct OriginShield {
        enabled: bool,
        origin_shield_region: Option<String>,
    }

    struct OriginGroup {
        id: String,
        failover_criteria: FailoverCriteria,
        members: List<OriginGroupMember>,
        selection_criteria: Option<String>,
    }

    struct FailoverCriteria {
        status_codes: List<u16>,
    }

    struct OriginGroupMember {
        origin_id: String,
    }

    struct CustomErrorResponse {
        error_code: u16,
        #[serde(default)] response_page_path: String,
        #[serde(default)] response_code: String,
        #[serde(default = "number::<ERROR_TTL>", rename = "ErrorCachingMinTTL")] min_ttl: u32,
    }

    #[serde(default)]
    struct Logging {
        enabled: bool,
        include_cookies: bool,
        bucket: String,
        prefix: String,
    }

    struct ViewerCertificate {
        #[serde(default, rename = "CloudFrontDefaultCertificate")] is_default: bool,
        #[serde(rename = "IAMCertificateId")] iam_certificate_id: Option<String>,
        #[serde(rename = "ACMCertificateArn")] acm_certificate_arn: Option<String>,
        #[serde(rename = "SSLSupportMethod")] ssl_support_method: Option<String>,
        minimum_protocol_version: Option<String>,
        certificate: Option<String>,
        certificate_source: Option<String>,
    }

    struct Restrictions {
        geo_restriction: GeoRestriction,
    }

    struct GeoRestriction {
        restriction_type: String,
        #[serde(default)] items: Vec<String>,
    }

    struct CacheTagConfig {
        header_name: String,
    }
}

impl DistributionConfig {
    /// Fills in the defaults that are words, or depend on other members.
    pub(crate) fn fill(&mut self) {
        self.price_class.get_or_insert_with(|| "PriceClass_All".into());
        self.http_version.get_or_insert_with(|| "http2".into());
        self.is_ipv6_enabled.get_or_insert(true);
        let geo_restriction = GeoRestriction { restriction_type: "none".into(), items: Vec::new() };
        self.restrictions.get_or_insert(Restrictions { geo_restriction });
        self.viewer_certificate.fill();
        for custom in self.origins.items.iter_mut().flat_map(|it| &mut it.custom_origin_config) {
            custom.origin_ssl_protocols.get_or_insert_with(|| List::of(["TLSv1.2"]));
        }
        self.default_cache_behavior.fill();
        self.cache_behaviors.items.iter_mut().for_each(CacheBehavior::fill);
    }

    /// All behaviors, with their paths.
    pub(crate) fn behaviors(&self) -> impl Iterator<Item = (String, &CacheBehavior)> {
        let listed = self.cache_behaviors.iter().enumerate();
        let listed = listed.map(|(at, one)| (format!("CacheBehaviors.Items[{at}]"), one));
        [("DefaultCacheBehavior".to_owned(), &self.default_cache_behavior)]
            .into_iter()
            .chain(listed)
    }

    /// The headers for all origins, whose values are secrets.
    pub(crate) fn origin_headers(&mut self) -> impl Iterator<Item = &mut OriginCustomHeader> {
        self.origins.items.iter_mut().flat_map(|origin| &mut origin.custom_headers.items)
    }
}

impl ViewerCertificate {
    fn fill(&mut self) {
        let acm = self.acm_certificate_arn.clone().map(|arn| ("acm", arn));
        let own = acm.or_else(|| self.iam_certificate_id.clone().map(|id| ("iam", id)));
        let (source, certificate) = own.unzip();
        self.is_default = certificate.is_none();
        self.certificate = certificate;
        self.certificate_source = Some(source.unwrap_or("cloudfront").into());
        self.ssl_support_method.get_or_insert_with(|| "vip".into());
        self.minimum_protocol_version.get_or_insert_with(|| "TLSv1".into());
    }
}
