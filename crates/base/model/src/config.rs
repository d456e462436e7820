//! The configuration of a mesh: the resources beside distributions, the table that holds them all,
//! and rollouts of changes.

pub mod real_time_log;
pub mod notification;
pub mod dns_provider;
pub mod definitions;
pub mod address_set;
pub mod redirect_list;
pub mod token;
pub mod cloudfront;
pub mod resource;
pub mod rollout;
pub mod protocol;
