//! What is done with the keys of a site: edges verify the signatures of URLs and encrypt fields of
//! forms with the public halves; `shoal sign` and `shoal decrypt` use the private ones, which no
//! mesh knows.
//!
//! That cryptography is aws-lc-rs's. Backups are [`encrypted`] with age. Rules check the
//! [`password`] or the [`jwt`] of a viewer.

mod verify;
mod private;
mod message;
pub mod encrypted;
pub mod jwt;
pub mod password;

pub use private::{NoKey, PrivateKey};
pub use verify::SiteKeys;
