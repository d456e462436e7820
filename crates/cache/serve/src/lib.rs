//! The cache of a node, and its tiers. The `edge` crate asks it through [`viewer`], and other nodes
//! through [`peer`]. Both call `obtain`, which finds the response in the cache or fetches it.
//!
//! This crate knows no sockets, clocks or files: they are the ports of a [`World`]. It leaves HTTP
//! rules to `caching`, owners to `placement`, and purges to `control`. Its main modules are `cache`
//! (what is stored, and whether it may be served), `fill` (the driver of all fills), `slice` (large
//! objects), `derived` (what is computed from objects), [`transfer`] (between caches), [`origin`]
//! and [`respond`]. `states` has the states of requests and fills on one screen.

// Data, and the state of a node. None of them imports a step.
mod states;
mod quota;
pub mod failure;
mod race;
mod miss_limits;
mod offered;
mod cache_request;
mod lend;
mod manifest;
mod shares;
mod outliers;
mod shields;
mod lineage;
mod buffer;
mod upstream;
mod world;
mod route;

// The steps.
mod cache;
mod representation;
mod delivery;
mod message;
pub mod trace;
pub mod limits;
pub mod transfer;
mod versioned;
pub mod origin;
pub mod cache_status;
mod upkeep;
mod fill;
mod slice;
mod derived;
mod resize;
mod obtain;
pub mod respond;
pub mod post;
pub mod pass;
pub mod relay;
mod renewal;
pub mod viewer;
pub mod redirect;
pub mod dictionary;
pub mod image;
pub mod peer;

pub use cache::describe::{delete_if, describe, find, rewritten_to, stored_as};
pub use cache::inventory::{Search, Swept, is_purged, judge, sweep};
pub use cache_request::{CacheBypass, CacheRequest, Consistency, Occasion, Purpose};
pub use delivery::recall::Parts;
pub use delivery::traffic::Traffic;
pub use delivery::{Delivery, Recorder};
pub use limits::receive_limits;
pub use message::{Headers, Request, Response};
pub use miss_limits::{Counting, MissLimits};
pub use offered::Dictionary;
pub use origin::check::tend;
pub use origin::nearest::time;
pub use origin::shields::{shield_region, shields_before};
pub use outliers::{Outliers, PeerMeter};
pub use quota::{Quota, QuotaPermit};
pub use race::within;
pub use respond::guard::stop_old;
pub use shares::{Share, Shares};
pub use transfer::offer::hand_over;
pub use upkeep::upkeep;
pub use upstream::UpstreamResponse;
pub use versioned::prepare_stop;
pub use world::World;
pub use world::fills::Fills;
pub use world::flights::Flights;
pub use world::health::outages::Outage;
pub use world::health::{HealthTable, Mark, Sight};
pub use world::limiter::Limiter;
pub use world::marks::Credentials;
pub use world::permit::{OriginClient, OriginPermit};
