//! HTTP/1: the syntax of both versions, and the connections of viewers who use it.
//!
//! Parsing and writing are pure functions without sockets: what a head contains ([`request`], over
//! the syntax in `http_core`), chunked bodies ([`chunked`]), and how our heads are written
//! ([`answer`]). Around them is a thin shell: one task per connection ([`connection`]), which runs
//! one exchange after another ([`exchange`]).
//!
//! We do not use hyper's server, because a cache must not be lenient: hyper accepts a bare LF as a
//! line end, hides a `Content-Length` next to `Transfer-Encoding`, and cannot send `103`.

pub(crate) mod answer;
pub(crate) mod connection;
pub(crate) mod exchange;
pub(crate) mod link;
pub(crate) mod request;
pub(crate) mod upload;

#[cfg(test)]
mod tests;
