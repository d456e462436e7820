//! Leads viewers to edges: what this node measures for that, and what it answers as a name server.
//!
//! The decisions are in `placement::routing`.

pub(crate) mod measurements;
pub(crate) mod watch;
pub(crate) mod guide;
pub(crate) mod names;
pub(crate) mod learn;
pub(crate) mod paths;
