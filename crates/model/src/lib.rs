//! The nouns that all crates share: plain data, parsed once into types that cannot be wrong.
//!
//! Nothing here takes decisions, waits or does I/O. Read the files in the order of the `mod` lines.

pub mod limits;
pub mod name;
pub mod percent;
pub mod wildcard;
pub mod name_pattern;
pub mod node;
pub mod url;
pub mod prefix;
pub mod viewer;
pub mod network;
pub mod country;
pub mod price_class;
pub mod origin;
pub mod field;
pub mod policy;
pub mod behavior;
pub mod error_page;
pub mod certificate;
pub mod viewer_certificate;
pub mod certificate_authority;
pub mod pem;
pub mod site_key;
pub mod definitions;
pub mod date;
pub mod duration;
pub mod logging;
pub mod real_time_log;
pub mod function;
pub mod traffic;
pub mod evidence;
pub mod purging;
pub mod cache_share;
pub mod distribution;
pub mod resource;
pub mod zone;
pub mod position;
pub mod secret;
pub mod sealed;
pub mod ticket_key;
pub mod tag;
pub mod glob;
pub mod invalidation;
pub mod key;
pub mod party;
pub mod moment;
pub mod fields;
pub mod object;

pub use behavior::CacheBehavior;
pub use cache_share::CacheShare;
pub use certificate::{
    Certificate, CertificateName, CertificateOrigin, NamedCertificate, certificate_names,
};
pub use certificate_authority::CertificateAuthority;
pub use country::{Country, GeoRestriction, RestrictionType};
pub use definitions::{
    Definition, DefinitionName, Definitions, FieldLevelEncryption, FormType, KeyGroup, NamedKey,
};
pub use distribution::Distribution;
pub use error_page::CustomErrorResponse;
pub use field::{FieldName, FieldValue};
pub use fields::Fields;
pub use function::{EdgeFunctions, FunctionCode, FunctionStages, Store};
pub use glob::Glob;
pub use invalidation::{Effect, Invalidation, Level, Scope};
pub use key::CacheKey;
pub use logging::{LogFormat, Logging};
pub use moment::Moment;
pub use name::{DistributionName, Invalid, NodeName, Region};
pub use name_pattern::NamePattern;
pub use network::{Distance, Network};
pub use node::{Instance, Member, Tier, Tiers};
pub use object::{Attributes, Object};
pub use origin::{Origin, OriginGroup};
pub use party::Party;
pub use policy::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
pub use position::LogPosition;
pub use prefix::Prefix;
pub use price_class::PriceClass;
pub use purging::{Freshness, Purging, UnsafeMethods, WhenFenced};
pub use real_time_log::RealTimeLogConfig;
pub use sealed::{PublicKey, Sealed, SecretName, SignedKey};
pub use secret::Secret;
pub use site_key::{KeyKind, SiteKey};
pub use tag::{Tag, Tags};
pub use url::{Authority, Host, Path, Url};
pub use viewer::{Subscriber, Viewer};
pub use viewer_certificate::{CertificateChoice, HttpVersion, SecurityPolicy, ViewerCertificate};
pub use wildcard::Wildcard;
pub use zone::Zone;
