//! Faults: why a request to an origin did not do what it should.

use std::fmt;

/// Why a request failed, or counts as failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// The connection was refused or broke before a response, or the name has no address.
    Unreachable,
    /// There was no connection in time.
    Unconnected,
    /// There was a connection, but no response in time.
    Silent,
    /// The response had a status that means failure.
    Status,
    /// The response took much longer than usual.
    Slow,
    /// The body of the response broke off.
    Broken,
}

impl Fault {
    /// All of them.
    pub const ALL: [Fault; 6] = [
        Fault::Unreachable,
        Fault::Unconnected,
        Fault::Silent,
        Fault::Status,
        Fault::Slow,
        Fault::Broken,
    ];

    /// Whether no request reached the origin, so that others will hardly reach it either. The other
    /// faults may be those of a single page.
    pub const fn is_about_connections(self) -> bool {
        matches!(self, Fault::Unreachable | Fault::Unconnected)
    }

    /// The name in metrics and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Fault::Unreachable => "unreachable",
            Fault::Unconnected => "connect-timeout",
            Fault::Silent => "response-timeout",
            Fault::Status => "status",
            Fault::Slow => "slow",
            Fault::Broken => "broken-body",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault::Unreachable => "connections fail",
            Fault::Unconnected => "connect timeout",
            Fault::Silent => "response timeout",
            Fault::Status => "responses with errors",
            Fault::Slow => "much slower than usual",
            Fault::Broken => "responses break off",
        })
    }
}
