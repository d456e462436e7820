//! The management layer.

pub mod diagnosis;
pub mod view;
