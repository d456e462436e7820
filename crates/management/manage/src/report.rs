//! Reports: what this node knows of the mesh, and what all nodes answer to a query.

mod sections;
mod regions;
mod status;
mod certificates;
mod cache_size;
mod caches;
mod erase;
mod origins;
mod traffic;
mod timeline;
mod ranking;
mod request_log;
pub(crate) mod problems;
mod health;
pub(crate) mod expiries;
mod functions;
mod advice;
mod handling;
mod versioned;
mod images;
mod distances;
mod site_check;
