//! The settings of one site: a distribution, and all that it consists of.

pub mod price_class;
pub mod origin;
pub mod policy;
pub mod function;
pub mod behavior;
pub mod origin_response;
pub mod error_page;
pub mod viewer_certificate;
pub mod logging;
pub mod purging;
pub mod cache_share;
pub(crate) mod bounds;
pub mod rule;
pub mod versioned;
pub mod images;
pub mod distribution;
pub mod need;
pub(crate) mod transitions;
pub mod classification;
