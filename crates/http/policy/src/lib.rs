//! The policies of a distribution, with CloudFront's names and semantics: what a viewer may ask,
//! what is in the cache key, and what the origin and the viewer get.
//!
//! All functions are pure. For the same request and configuration, every node finds the same
//! behavior, cache key and forwarded request.

pub mod url;
pub mod readings;
pub mod behavior;
pub mod verdict;
pub mod derived;
pub mod proxies;
pub mod tls;
pub mod country;
pub mod access;
pub mod encryption;
pub mod sigv4;
pub mod encoding;
pub mod accept;
pub mod cookies;
mod ignored_cookies;
pub mod query;
pub mod key;
pub mod cloudfront;
pub mod forward;
pub mod behalf;
pub mod signed;
pub mod context;
pub mod cors;
pub mod headers;
pub mod timing;
pub mod error_page;
pub mod function;
pub mod bypass;
pub mod folder;
pub mod origin_response;
pub mod location;
pub mod follow;
pub mod campaign;
pub mod purge;
pub mod esi;
pub mod prefetch;
pub mod pool;
pub mod versioned;
pub mod dictionary;
pub mod image;
pub mod rules;

#[cfg(test)]
mod testing;

pub use access::{NoAccess, guards, is_blocked};
pub use behalf::{Role, SharedRequest, brings_only_content};
pub use behavior::{
    OtherBehavior, Relation, is_file_of, is_same_page, matches, other_behaviors, place,
};
pub use cors::Asked;
pub use country::{CountryConflict, CountryRow, CountryTable};
pub use derived::derive;
pub use encryption::Unencryptable;
pub use error_page::{ErrorPage, error_min_ttl, error_page, stored_page};
pub use forward::{
    Behalf, beyond_the_key, drop_credentials, forwarded_handshake, forwarded_headers,
    forwarded_target, forwarded_within, withhold_cookies,
};
pub use headers::{Dressing, dress, protect, secure_hit};
pub use ignored_cookies::ignore as ignore_cookies;
pub use key::{is_by_url_alone, kept_path, key, parts, salted};
pub use proxies::{Arrival, arrival, came_with_tls, drop_url_overrides, tell_arrival};
pub use readings::{Readings, leaves_origin_path};
pub use timing::{CacheDetail, Timing, is_told, upstream};
pub use tls::{TlsTerms, http3_offer, is_misdirected, tls_terms, uncovered};
pub use url::{asked, resource};
pub use verdict::{
    Denied, Scheme, admit, admit_like_cloudfront, admit_to_origin, https_url, redirect_status,
};
