//! Which edge a viewer is sent to: of those that may serve, the one with the lowest cost.
//!
//! Edges measure how far their viewers' networks are ([`Samples`]). A node that answers DNS knows
//! what all of them have measured ([`Known`]), and ranks its [`Fleet`] of edges for each viewer.
//! Nothing here is certain: an edge that is asked serves, whoever sent the viewer.

mod place;
mod edge;
mod known;
mod apart;
mod fleet;
mod last;
mod samples;
mod paths;
mod busy;
mod watch;
mod announce;
mod health;
mod records;
mod name_servers;

pub use announce::{Announcer, Door, Stand};
pub use apart::Apart;
pub use busy::{Busy, Recent};
pub use edge::{Condition, Edge, EdgeId, Family, Terms};
pub use fleet::{Choice, Fleet, Here, Ranked, Viewer};
pub use health::{Demand, EdgeFault, EdgeStatus, ProbedAddress, Service, WebPorts, survey};
pub use known::{Known, Row};
pub use last::Last;
pub use name_servers::{NameServer, assign_names};
pub use paths::Paths;
pub use place::Place;
pub use records::{AddressHealth, AddressSelector, EdgeSurvey, Hold};
pub use samples::Samples;
pub use watch::{is_unreached, watchers};

#[cfg(test)]
mod tests;
