//! Rules for the repository that rustfmt and clippy cannot check: layers, links, file sizes and words.
//!
//! A failure lists all violations of its rule, as `path:line: problem`.

mod cycles;
mod features;
mod layers;
mod libraries;
mod links;
mod manifests;
mod protocols;
mod report;
mod sizes;
mod tree;
mod words;
mod workspace;
