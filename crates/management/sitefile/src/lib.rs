//! The TOML files of sites: [`Site`] reads one, and [`brief`] and [`file`] write one.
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
mod preset;
mod acme;

mod sources;
mod contents;
mod secrets;
mod key_files;
mod rule_files;

mod brief;

#[cfg(test)]
mod mistakes;

pub use acme::Acme;
pub use brief::{Spelling, brief, file};
pub use contents::Unusable;
pub use preset::{Preset, names as preset_names};
pub use schema::{SITE_SCHEMA, Schema, parse_gib};
pub use screening::Authorize;
pub use site::{Site, name_of};
pub use sources::from_variable;
pub use written::{Error, Mistake, plain_words};
