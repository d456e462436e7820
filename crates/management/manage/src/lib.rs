//! The management layer, which every API of a node calls. It knows nothing of HTTP.
//!
//! [`Manager::authorize`] turns a [`Caller`] into a [`Session`], whose methods are all that an
//! operator can do. A change is validated, submitted to the log, and answered with a receipt;
//! `resources` does that for every kind of resource. A `report` asks all nodes and merges their
//! responses. [`view`] has the types of requests and responses.

mod ports;
mod session;
mod scope;
mod error;
mod options;
mod screening;
mod resources;
mod distributions;
mod certificates;
mod dns;
mod files;
mod functions;
mod addresses;
mod purges;
mod members;
mod retirement;
mod invites;
mod regions;
mod access_keys;
mod tokens;
mod tunnels;
mod history;
mod idempotency;
mod candidates;
mod rollouts;
mod rehearsals;
mod audit;
mod backup;
mod restore;
mod report;
mod notifications;
pub mod difference;
pub mod manual_guards;
pub mod diagnosis;
pub mod view;

pub use access_keys::offer_secrets;
pub use error::Error;
pub use functions::check_code_size;
pub use notifications::incidents::Incidents;
pub use options::KnownId;
pub use ports::{Keys, Log, NodeSetup, Observed, Ports, Process, Readiness, Upload, leader};
pub use report::expiries::Lifetime;
pub use screening::RequestOutline;
pub use session::{Caller, Manager, Session};
