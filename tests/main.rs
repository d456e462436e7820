//! Integration tests: one binary, a file per theme.

mod apps;
mod clients;
mod cluster;
mod conformance;
mod instructions;
mod reference;
mod skip;
mod tidy;
