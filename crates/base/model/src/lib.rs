//! The nouns that all crates share: plain data, parsed once into types that cannot be wrong.
//!
//! Nothing here takes decisions, waits or does I/O. Read the files in the order of the `mod` lines.
//! The folders group them by subject, and are no part of their paths: `site/rule.rs` is [`rule`].

pub mod limits;
mod base;
mod message;
mod viewers;
mod mesh;
mod pki;
mod cache;
mod site;
mod reports;
mod config;

pub use base::{
    bounded, date, definition_name, duration, listen, misfit, moment, name, name_pattern, percent,
    redact, rollout_id, size, sort, test_switches, transit, wildcard,
};
pub use cache::{glob, guessed, invalidation, key, object, tag};
pub use config::{
    address_set, cloudfront, definitions, dns_provider, notification, protocol, real_time_log,
    redirect_list, resource, rollout, token,
};
pub use mesh::{mesh_settings, node, position, secret, zone};
pub use message::{field, fields, image, media_type, playlist, redirect, url};
pub use pki::{certificate, certificate_authority, sealed, site_key, ticket_key};
pub use reports::{dns, evidence, explanation, rehearsal, traffic};
use site::bounds;
pub use site::{
    behavior, cache_share, classification, distribution, error_page, function, images, logging,
    need, origin, origin_response, policy, price_class, purging, rule, versioned,
    viewer_certificate,
};
pub use viewers::{country, network, party, prefix, viewer};

pub use address_set::AddressSet;
pub use behavior::CacheBehavior;
pub use bounded::Bounded;
pub use cache_share::CacheShare;
pub use certificate::{
    Certificate, CertificateName, CertificateOrigin, NamedCertificate, certificate_names,
};
pub use certificate_authority::CertificateAuthority;
pub use country::{Country, GeoRestriction, RestrictionType};
pub use definition_name::DefinitionName;
pub use definitions::{
    Definition, Definitions, FieldLevelEncryption, FormType, KeyGroup, NamedKey,
};
pub use distribution::Distribution;
pub use error_page::CustomErrorResponse;
pub use field::{FieldName, FieldValue};
pub use fields::{Fields, RequestHeaders};
pub use function::{EdgeFunctions, FunctionCode, FunctionStages, Store};
pub use glob::Glob;
pub use guessed::Guessed;
pub use images::Images;
pub use invalidation::{Effect, Invalidation, Level, Scope};
pub use key::CacheKey;
pub use logging::{LogFormat, Logging};
pub use media_type::MediaType;
pub use mesh_settings::MeshSettings;
pub use moment::Moment;
pub use name::{DistributionName, Invalid, NodeName, Region};
pub use name_pattern::NamePattern;
pub use need::Need;
pub use network::{Distance, Network};
pub use node::{Instance, Member, Tier, Tiers};
pub use notification::Notification;
pub use object::{Attributes, Object};
pub use origin::{Origin, OriginGroup};
pub use origin_response::OriginResponseRule;
pub use party::Party;
pub use policy::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
pub use position::LogPosition;
pub use prefix::Prefix;
pub use price_class::PriceClass;
pub use purging::{Freshness, Purging, UnsafeMethods, WhenFenced};
pub use real_time_log::RealTimeLogConfig;
pub use redirect_list::RedirectList;
pub use rule::Rule;
pub use sealed::{PublicKey, Sealed, SecretName, SignedKey};
pub use secret::Secret;
pub use site_key::{KeyKind, SiteKey};
pub use tag::{Tag, Tags};
pub use token::{Right, Token, TokenSecret};
pub use url::{Authority, Host, Path, Url};
pub use versioned::VersionedFiles;
pub use viewer::{Subscriber, Viewer};
pub use viewer_certificate::{
    CertificateChoice, ClientRoots, HttpVersion, SecurityPolicy, ViewerCertificate,
};
pub use wildcard::Wildcard;
pub use zone::Zone;
