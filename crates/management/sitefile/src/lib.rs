//! The TOML files of sites: [`Site`] reads one, and [`print()`] writes one.
//!
//! `shoal apply` and the console's editor share this, so both accept the same text and report the
//! same mistakes.

mod site;
mod written;
mod schema;
mod short_forms;
mod screening;
mod spelling;
mod aliases;
mod layers;
mod preset;
mod inheritance;
mod expansion;
mod mesh;
mod acme;

mod sources;
mod contents;
mod secrets;
mod key_files;
mod rule_files;

mod brief;
mod shortest;
mod print;

#[cfg(test)]
mod generated;
#[cfg(test)]
mod mistakes;

pub use acme::Acme;
pub use brief::Spelling;
pub use contents::Unusable;
pub use expansion::Expansion;
pub use mesh::Mesh;
pub use preset::{Preset, names as preset_names};
pub use print::{print, print_all};
pub use schema::{SITE_SCHEMA, Schema, parse_gib};
pub use screening::Authorize;
pub use site::{Site, cache_policy, name_of, with_defaults};
pub use sources::from_variable;
pub use written::{Error, Mistake, plain_words};
