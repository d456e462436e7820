//! Integration tests: one binary, a file per theme.

mod apps;
mod clients;
mod cluster;
mod conformance;
mod instructions;
mod offload;
mod reference;
mod runner;
mod scripted_origin;
mod service;
mod skip;
mod tidy;
