//! This node as a member of its mesh: how it connects, joins, stays in touch and leaves.

pub(crate) mod foundation;
pub(crate) mod seeds;
mod first_address;
pub(crate) mod clock;
pub(crate) mod observations;
pub(crate) mod join;
pub(crate) mod belonging;
pub(crate) mod ways;
pub(crate) mod rtts;
pub(crate) mod news;
pub(crate) mod leaving;
pub mod enrol;
