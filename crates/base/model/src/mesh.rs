//! The mesh itself: its nodes, its log, its secret and its DNS zone.

pub mod node;
pub mod position;
pub mod secret;
pub mod zone;
pub mod mesh_settings;
