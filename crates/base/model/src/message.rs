//! The parts of HTTP messages: URLs, headers and media types.

pub mod url;
pub mod field;
pub mod image;
pub mod redirect;
pub mod fields;
pub mod media_type;
pub mod playlist;
