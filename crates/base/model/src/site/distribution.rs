//! A distribution: one site, with its host names, its origins, and how its content is cached.

use std::fmt;

use serde::{Deserialize, Serialize};

pub(crate) use check::policies as check_policies;
pub use cookies::USUAL as USUAL_IGNORED_COOKIES;
pub use headers::is_id_header;

use crate::behavior::CacheBehavior;
use crate::bounds;
use crate::cache_share::CacheShare;
use crate::country::GeoRestriction;
use crate::definition_name::DefinitionName;
use crate::error_page::{CustomErrorResponse, StoredPage};
use crate::images::Images;
use crate::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX};
use crate::logging::Logging;
pub use crate::misfit::Misfit;
use crate::name::{DistributionName, Invalid, Region};
use crate::name_pattern::NamePattern;
use crate::origin::{self, Origin, OriginGroup};
use crate::origin_response::OriginResponseRule;
use crate::price_class::PriceClass;
use crate::purging::Purging;
use crate::rollout_id::RolloutId;
use crate::rule::{
    Beyond, ChallengeSettings, Conditions, Crawler, Mode, OriginBudget, RuleList, Variable,
};
use crate::url::{Host, Path};
use crate::versioned::VersionedFiles;
use crate::viewer_certificate::{CertificateChoice, ClientRoots, HttpVersion, ViewerCertificate};

mod check;
mod cookies;
mod guards;
mod headers;
mod hosts;
mod methods;
mod pools;
mod secrets;

/// One site: its host names, its origins, and how its content is cached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields, remote = "Self")]
pub struct Distribution {
    /// The name that commands and purges use for it.
    pub name: DistributionName,
    /// If `false`, every viewer gets a 403, and the cache is kept.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    #[cfg_attr(feature = "schema", schema(default = true))]
    pub enabled: bool,
    /// Host names. `*.example.com` covers every name below `example.com`; `*` covers every host
    /// that no other site names, and is the default.
    #[serde(default = "any_host")]
    #[cfg_attr(feature = "schema", schema(default = any_host))]
    pub aliases: Vec<Host>,
    /// Its origins. `origin = "http://127.0.0.1:3000"` is short for one origin with default
    /// settings, and a list of URLs for a pool.
    #[serde(alias = "origin", deserialize_with = "origin::list_or_url")]
    pub origins: Vec<Origin>,
    /// Pairs of origins for failover, and pools.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 10))]
    pub origin_groups: Vec<OriginGroup>,
    /// Which members its pools ask first. By default, distance does not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefer: Option<origin::Prefer>,
    /// The behavior for paths that no entry of `cache_behaviors` matches.
    #[serde(default = "CacheBehavior::unwritten")]
    pub default_cache_behavior: CacheBehavior,
    /// Behaviors for certain paths. The first one whose pattern matches applies.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(max_items = 75))]
    pub cache_behaviors: Vec<CacheBehavior>,
    /// What viewers see instead of an error, and how long errors are cached.
    #[serde(default)]
    pub custom_error_responses: Vec<CustomErrorResponse>,
    /// Error pages that are stored with the site, and not fetched from an origin: 128 KiB in all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 16))]
    pub pages: Vec<StoredPage>,
    /// The file that a request for exactly `/` gets, such as `index.html`.
    #[serde(default)]
    pub default_root_object: Option<RootObject>,
    /// The file that a request for any path that ends with `/` gets, such as `index.html`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index_file: Option<RootObject>,
    /// Rules that change the origin's responses before they are cached.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 100))]
    pub origin_responses: Vec<OriginResponseRule>,
    /// What edges do with a request before the cache is searched, in this order.
    #[serde(default, skip_serializing_if = "RuleList::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<crate::Rule>, max_items = 100))]
    pub rules: RuleList,
    /// A limit for the requests of the whole mesh to the origins. By default, there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin_budget: Option<OriginBudget>,
    /// How viewers are challenged, if a rule or the budget does that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub challenge: Option<ChallengeSettings>,
    /// Crawlers that get no challenge, and go first within the origin's budget.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 100))]
    pub crawlers: Vec<Crawler>,
    /// Whether `/a//b` is treated as `/a/b`: at the origin, in the cache key, in behaviors and in
    /// purges.
    #[serde(default)]
    pub merge_slashes: bool,
    /// Whether a signature with a custom policy may be the first segment of the path, so that
    /// relative URLs inherit it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub signature_in_path: bool,
    /// Cookies that count as not sent: they are in no cache key, do not prevent caching, and the
    /// origin does not get them with requests for cacheable content. A policy that lists one of
    /// them by name keeps it. By default these are the usual ones of analytics and advertising,
    /// which only scripts in the browser read.
    #[serde(default = "cookies::usual")]
    #[cfg_attr(feature = "schema", schema(default = cookies::usual))]
    pub ignore_cookies: Vec<NamePattern>,
    /// Request headers that count as not sent wherever a response may be shared, unless its `Vary`
    /// names them. By default these are the ones that browsers and load balancers add to every
    /// request. Case does not matter.
    #[serde(default = "headers::usual", skip_serializing_if = "headers::is_usual")]
    #[cfg_attr(feature = "schema", schema(default = headers::usual))]
    pub ignore_headers: Vec<NamePattern>,
    /// Limits for the headers of requests.
    #[serde(default)]
    pub limits: RequestLimits,
    /// How purges act on its content.
    #[serde(default)]
    pub purging: Purging,
    /// The files that have another name in each release. `shoal purge --pages` spares them, they
    /// outlast their removal from the origin, and browsers get their successors as deltas.
    #[serde(default, skip_serializing_if = "VersionedFiles::is_off")]
    pub versioned_files: VersionedFiles,
    /// How long a versioned file is served after the origin has lost it. The default is a week.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::KeepSeconds::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::KeepSeconds>))]
    pub keep_versioned_files_seconds: Option<u32>,
    /// Whether images are resized by parameters such as `?w=640`, and sent as WebP to browsers that
    /// accept it.
    #[serde(default, skip_serializing_if = "Images::is_off")]
    pub images: Images,
    /// With `images`: whether edges answer Next.js's `/_next/image`. That is a second URL for every
    /// image, which a proxy in front does not guard. The preset `nextjs` sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nextjs_images: Option<bool>,
    /// The `[[dns_provider]]` at which the `A` and `AAAA` records of its domains follow the healthy
    /// edges. It also answers their ACME challenges. Without the key, records stay as they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<DefinitionName>,
    /// With `dns`: the regions whose edges are in the address records. While these have no healthy
    /// edge, the others stand in. It does not limit the domains that are CNAMEs to the nearest edge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns_regions: Vec<Region>,
    /// Certificates and TLS versions for viewers.
    #[serde(default)]
    pub viewer_certificate: Option<ViewerCertificate>,
    /// The CA certificates in PEM that issue viewers' certificates, and perhaps their CRLs, for
    /// rules with `client_certificate`. In a site file, `client_ca_file` names a file with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub client_roots: Option<ClientRoots>,
    /// The HTTP versions for viewers with TLS, besides HTTP/1.1. The default is `http2`, and in a
    /// `[[site]]` `http2and3`.
    #[serde(default)]
    pub http_version: Option<HttpVersion>,
    /// Allows or blocks viewers by country. By default, all are allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub geo_restriction: Option<GeoRestriction>,
    /// The access log. By default, there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logging: Option<Logging>,
    /// How long edges keep errors, refusals and slow requests with their viewers' addresses, for
    /// `shoal tail --last`. The default and maximum is three days, and 0 keeps none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::RequestLogSeconds::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::RequestLogSeconds>))]
    pub request_log_seconds: Option<u32>,
    /// The edges to which viewers are routed. Other edges still serve viewers who reach them.
    #[serde(default, skip_serializing_if = "PriceClass::is_all")]
    #[cfg_attr(feature = "schema", schema(default = "PriceClass_All"))]
    pub price_class: PriceClass,
    /// How much of each node's memory and disks is reserved for it, and how much it may take.
    #[serde(default, skip_serializing_if = "CacheShare::is_default")]
    pub cache_share: CacheShare,
    /// Whether all aliases share the copies from origins that do not get the viewer's `Host`. Those
    /// get no `X-Forwarded-Host` then, and a purge for one host covers all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aliases_share_cache: bool,
    /// Whether `X-Cache`, `Via` and the default `User-Agent` name CloudFront, and viewers and
    /// origins get `X-Amz-Cf-Id`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cloudfront_headers: bool,
    /// Whether a method that is not listed and a `GET` with a body get 403, ranges that overlap or
    /// descend get the whole object, and every 4xx in `custom_error_responses` is cached, as in
    /// CloudFront.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cloudfront_statuses: bool,
    /// The rollout from which this version came. It is no part of the document.
    #[serde(skip)]
    pub version: RolloutId,
}

/// Limits for the headers of a request, beyond which it gets a 431. The defaults are also the
/// maximums.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct RequestLimits {
    /// Bytes of all header names and values.
    #[serde(deserialize_with = "bounds::HeaderBytes::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::HeaderBytes))]
    pub header_bytes_max: u32,
    /// Number of headers.
    #[serde(deserialize_with = "bounds::HeaderFields::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::HeaderFields))]
    pub header_fields_max: u32,
}

/// The path of the default root object or of an index file, without its leading slash.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct RootObject(Path);

impl RootObject {
    /// The path that `/` stands for.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl TryFrom<String> for RootObject {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Self, Invalid> {
        let expected = "a path without its leading slash and without a query: index.html";
        let refuse = || Invalid::new("root object", &given, expected);
        if given.is_empty() || given.starts_with('/') || given.contains('?') {
            return Err(refuse());
        }
        Path::parse(&format!("/{given}")).map(RootObject).map_err(|_| refuse())
    }
}

impl From<RootObject> for String {
    fn from(root: RootObject) -> String {
        root.0.as_str()[1..].to_owned()
    }
}

impl fmt::Debug for RootObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl Distribution {
    /// The site `name` with the origin at `url`, such as `http://127.0.0.1:3000`. It answers for
    /// all hosts that no other site names, and has defaults for everything else.
    pub fn of_origin(name: DistributionName, url: &str) -> Result<Distribution, Invalid> {
        Ok(Distribution {
            name,
            enabled: true,
            aliases: any_host(),
            origins: vec![Origin::from_input(url)?],
            origin_groups: Vec::new(),
            prefer: None,
            default_cache_behavior: CacheBehavior::default(),
            cache_behaviors: Vec::new(),
            custom_error_responses: Vec::new(),
            pages: Vec::new(),
            default_root_object: None,
            index_file: None,
            origin_responses: Vec::new(),
            rules: RuleList::default(),
            origin_budget: None,
            challenge: None,
            crawlers: Vec::new(),
            merge_slashes: false,
            ignore_cookies: cookies::usual(),
            ignore_headers: headers::usual(),
            limits: RequestLimits::default(),
            purging: Purging::default(),
            versioned_files: VersionedFiles::default(),
            keep_versioned_files_seconds: None,
            images: Images::default(),
            nextjs_images: None,
            signature_in_path: false,
            dns: None,
            dns_regions: Vec::new(),
            viewer_certificate: None,
            client_roots: None,
            http_version: None,
            geo_restriction: None,
            logging: None,
            request_log_seconds: None,
            price_class: PriceClass::All,
            cache_share: CacheShare::default(),
            aliases_share_cache: false,
            cloudfront_headers: false,
            cloudfront_statuses: false,
            version: RolloutId::default(),
        })
    }

    /// Whether the mesh orders certificates for its aliases.
    pub fn orders_certificates(&self) -> bool {
        let choice = self.viewer_certificate.and_then(|terms| terms.certificate);
        choice == Some(CertificateChoice::Auto)
    }

    /// The aliases whose records its DNS provider keeps: not `*`, addresses or names of one label.
    pub fn dns_domains(&self) -> impl Iterator<Item = &Host> {
        let aliases = self.dns.iter().flat_map(|_| &self.aliases);
        aliases.filter(|host| {
            let name = host.as_str();
            name.contains('.')
                && !name.starts_with('[')
                && name.parse::<std::net::IpAddr>().is_err()
        })
    }

    /// Whether edges log the requests of viewers.
    pub fn is_logged(&self) -> bool {
        self.logging.as_ref().is_some_and(|logging| logging.enabled)
    }

    /// Whether it has rules or a budget.
    #[inline]
    pub fn has_rules(&self) -> bool {
        !self.rules.is_empty() || self.origin_budget.is_some()
    }

    /// Whether any behavior needs a signature.
    #[inline]
    pub fn has_restricted_behavior(&self) -> bool {
        let is_restricted = |behavior: &CacheBehavior| !behavior.trusted_key_groups.is_empty();
        is_restricted(&self.default_cache_behavior)
            || self.cache_behaviors.iter().any(is_restricted)
    }

    /// Whether a viewer can get a challenge.
    pub fn has_challenge(&self) -> bool {
        self.origin_budget.is_some_and(|budget| budget.beyond == Beyond::Challenge)
            || self.rules.iter().any(|rule| rule.challenge && rule.mode == Mode::Enforce)
    }

    /// Whether edges must know the countries of its viewers.
    pub fn needs_countries(&self) -> bool {
        self.geo_restriction.is_some()
            || self.conditions().any(|it| !it.country.is_empty())
            || self.rules.variables().contains(&Variable::Country)
    }

    /// The conditions of all rules, also the negated ones.
    pub fn conditions(&self) -> impl Iterator<Item = &Conditions> {
        self.rules.iter().flat_map(|rule| rule.when.and_negated())
    }

    /// All behaviors, with their keys.
    pub fn behaviors(&self) -> impl Iterator<Item = (String, &CacheBehavior)> {
        let listed = self.cache_behaviors.iter().enumerate();
        let listed = listed.map(|(at, behavior)| (format!("cache_behaviors[{at}]"), behavior));
        let default = ("default_cache_behavior".to_owned(), &self.default_cache_behavior);
        std::iter::once(default).chain(listed)
    }

    /// The behavior at index `place` of the list, or the default one if there is none.
    #[inline]
    pub fn behavior_at(&self, place: Option<usize>) -> &CacheBehavior {
        let listed = place.and_then(|place| self.cache_behaviors.get(place));
        listed.unwrap_or(&self.default_cache_behavior)
    }

    /// The origin that `behavior` targets; of a group, the preferred one.
    pub fn origin_of(&self, behavior: &CacheBehavior) -> Option<&Origin> {
        let id = &behavior.target_origin_id;
        let group = self.group_of(behavior).and_then(|group| group.members.first());
        self.origin_called(group.unwrap_or(id))
    }

    /// The origin that `behavior` targets, or all of its group.
    pub fn origins_of<'a>(
        &'a self,
        behavior: &'a CacheBehavior,
    ) -> impl Iterator<Item = &'a Origin> {
        let alone = std::slice::from_ref(&behavior.target_origin_id);
        let ids = self.group_of(behavior).map_or(alone, |group| &group.members);
        ids.iter().filter_map(|id| self.origin_called(id))
    }

    /// The group that `behavior` targets, if it targets one.
    pub fn group_of(&self, behavior: &CacheBehavior) -> Option<&OriginGroup> {
        self.origin_groups.iter().find(|group| group.id == behavior.target_origin_id)
    }

    /// The origin with the id `id`.
    pub fn origin_called(&self, id: &str) -> Option<&Origin> {
        self.origins.iter().find(|origin| origin.id == id)
    }

    /// Its origins, and the services that its rules ask.
    pub fn servers(&self) -> impl Iterator<Item = &Origin> {
        let servers = self.rules.iter().filter_map(|rule| match &rule.forward_auth {
            Some(auth) => Some(&auth.url.origin),
            None => Some(&rule.jwt.as_ref()?.jwks_url.as_ref()?.origin),
        });
        self.origins.iter().chain(servers)
    }

    /// The ids of its origins and origin groups.
    pub fn origin_ids(&self) -> impl Iterator<Item = &str> {
        let groups = self.origin_groups.iter().map(|group| group.id.as_str());
        self.origins.iter().map(|origin| origin.id.as_str()).chain(groups)
    }

    /// The paths of its error pages, and of the pages that its rules respond with.
    pub fn page_paths(&self) -> impl Iterator<Item = &crate::Path> {
        let of_rules = self.rules.iter().filter_map(|rule| rule.respond.as_ref()?.page.as_ref());
        self.custom_error_responses.iter().flat_map(|it| &it.response_page_path).chain(of_rules)
    }

    /// The custom response for the error `status`, if one is configured.
    pub fn error_response(&self, status: u16) -> Option<&CustomErrorResponse> {
        self.custom_error_responses.iter().find(|custom| custom.error_code == status)
    }

    /// Checks values against each other and against the limits; the first misfit is the error.
    /// Every node does that for each site in the log.
    pub fn check(&self) -> Result<(), Misfit> {
        check::distribution(self)
    }

    /// The same, and checks that sites from the log may fail, since they were added later:
    /// for what people write.
    pub fn check_new(&self) -> Result<(), Misfit> {
        self.check()?;
        check::new(self)
    }
}

fn yes() -> bool {
    true
}

fn any_host() -> Vec<Host> {
    vec![Host::parse("*").expect("a star is a host in configuration")]
}

impl Default for RequestLimits {
    fn default() -> Self {
        RequestLimits {
            header_bytes_max: HEADER_BYTES_MAX as u32,
            header_fields_max: HEADER_FIELDS_MAX as u32,
        }
    }
}
