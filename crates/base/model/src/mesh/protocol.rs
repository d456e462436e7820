//! What nodes must speak to read a part of a command. `wire` has the protocols themselves.

/// The newest protocol of the last release, and so the oldest that this one speaks.
pub const OLDEST: u16 = 7;
/// The protocol of this release.
pub const NEWEST: u16 = 8;

/// Whether a node whose newest protocol is `newest` has what came with `N`. Every gate goes through
/// this, and so stops compiling once all supported nodes pass it.
pub const fn has<const N: u16>(newest: u16) -> bool {
    const { assert!(N > OLDEST, "all nodes speak this protocol: delete the gate") };
    newest >= N
}

/// The release whose newest protocol is `protocol`.
pub fn release_of(protocol: u16) -> String {
    format!("0.{}", protocol.saturating_sub(1))
}

/// The first protocol with [`Scope::Path`](crate::Scope::Path), the keys `nextjs_images` and
/// `images.convert`, and the flags of a [`Transform`](crate::image::Transform).
pub const IMAGE_URLS_PROTOCOL: u16 = 7;

/// The first protocol whose questions can name the target of a redirect.
pub const REDIRECTS_PROTOCOL: u16 = 7;

/// The first protocol with DNS providers.
pub const DNS_PROVIDERS_PROTOCOL: u16 = 7;

/// The first protocol whose nodes share no response to credentials on the origin's word alone.
pub const SHARING: u16 = 8;

/// Settings of earlier protocols are written whatever the members speak, as their releases did.
const FIRST_ENFORCED: u16 = 5;

/// A setting at which a node with an older protocol would stop applying the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    /// The first protocol that knows it.
    pub protocol: u16,
    /// What an error calls it.
    pub setting: String,
}

impl Requirement {
    /// That of something that errors call `setting`.
    pub fn new(protocol: u16, setting: &str) -> Requirement {
        Requirement { protocol, setting: setting.to_owned() }
    }

    /// That of a key.
    pub fn of_key(protocol: u16, key: &str) -> Requirement {
        Requirement { protocol, setting: format!("the key {key}") }
    }

    /// Whether a command with it is refused beside older members.
    pub fn is_enforced(&self) -> bool {
        self.protocol >= FIRST_ENFORCED
    }
}
