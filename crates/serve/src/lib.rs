//! The cache of a node, and its tiers. The `edge` crate asks it for viewers, and [`peer::answer`]
//! for other nodes. Both call [`obtain`], which finds the response in the cache or fetches it.
//!
//! This crate knows no sockets, clocks or files: they are the ports of a [`World`]. It leaves HTTP
//! rules to `caching`, owners to `placement`, and purges to `control`. Its main modules are `cache`
//! (what is stored, and whether it may be served), `fetch` (from the next tier, once for all waiting
//! requests), `slice` (large objects), `origin` and `respond`.

// Data, and the state of a node. None of them imports a step.
pub mod quota;
pub mod refusal;
pub mod race;
pub mod ruled;
pub mod cache_request;
mod lend;
mod manifest;
pub mod shares;
mod shields;
pub mod fill;
pub mod world;
mod route;

// The steps.
pub mod cache;
pub mod representation;
pub mod delivery;
mod message;
pub mod trace;
pub mod limits;
pub mod origin;
mod legacy;
pub mod fetch;
pub mod slice;
pub mod obtain;
pub mod respond;
pub mod pass;
pub mod peer;

pub use cache::describe::{delete_if, describe, find, rewritten_to, stored_as};
pub use cache::inventory::{Search, Swept, is_purged, judge, sweep};
pub use delivery::Delivery;
pub use limits::receive_limits;
pub use message::{Headers, Request, Response};
pub use origin::check::tend;
pub use origin::nearest::{keep_nearest, time};
pub use origin::shields::shields_before;
pub use respond::guard::stop_old;
pub use world::World;
pub use world::changes::Changes;
pub use world::fills::Fills;
pub use world::flights::Flights;
pub use world::key_sets::KeySets;
pub use world::limiter::Limiter;
pub use world::rehearsals::Rehearsals;
pub use world::rollouts::RolloutCounts;
pub use world::signatures::Signatures;
pub use world::standing::{Mark, Sight, Standings};
pub use world::websockets::WebSockets;
