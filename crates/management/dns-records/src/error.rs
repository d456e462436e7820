//! Why records were not read or written.

/// Characters of a provider's message that an error quotes.
const MESSAGE_CHARS_MAX: usize = 300;

/// Why a provider has not read or written records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No voter has given it to this node.
    #[error("the leader lacks the credential: apply the [[dns_provider]] again")]
    NoCredential,
    /// This node cannot run a provider of the kind `program`.
    #[error("the leader has no routing.dns_program: set it on every regional and shield")]
    NoProgram,
    /// No zone of the provider contains the name.
    #[error("it has no public zone for {0} that the credential may read")]
    NoZone(String),
    /// Several have the same name.
    #[error("it has several public zones called {0}: set zone_id")]
    SeveralZones(String),
    /// The name of a challenge is a CNAME.
    #[error("{0} is a CNAME: delete it, or set https.dns_hook to write where it leads")]
    Delegated(String),
    /// The name has weighted or other special records.
    #[error("{0} has records with a routing policy, which Shoal does not replace: delete them")]
    RoutingPolicy(String),
    /// A list is too long.
    #[error("it has more than {1} {0}")]
    TooMany(&'static str, usize),
    /// Its rate limit is reached for so many seconds.
    #[error("its rate limit is reached, for up to {0} s")]
    Throttled(u64),
    /// It has answered with an error, and changed nothing.
    #[error("it refuses: {0}")]
    Refused(String),
    /// A write may have taken effect.
    #[error("no response: {0}")]
    Unanswered(String),
    /// The response is not what the provider documents.
    #[error("its response is not valid: {0}")]
    Malformed(&'static str),
}

/// Why a task of a domain has failed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum SyncError {
    #[error(transparent)]
    Provider(#[from] Error),
    #[error("the log takes no entry, so nothing is written: {0}")]
    Log(String),
    #[error(
        "it has accepted the change, and still has other records: see its log. A name with records \
         of other types, such as TXT, cannot be a CNAME"
    )]
    NotApplied,
    #[error(
        "{0} has only the addresses of a wildcard, and any record below it would end that: first \
         give {0} records of its own, or add it to the domains of a site with `dns`"
    )]
    WouldHide(String),
    #[error("it is in use, since it has {0}: choose another name for `delegate`, or delete them")]
    InUse(String),
    #[error("the records are not the mesh's own")]
    Foreign,
}

impl Error {
    /// A refusal with the provider's own words, on one line.
    pub fn refused(message: &str) -> Error {
        let words = Vec::from_iter(message.split(|it: char| it.is_whitespace() || it.is_control()));
        let line = Vec::from_iter(words.into_iter().filter(|it| !it.is_empty())).join(" ");
        Error::Refused(line.chars().take(MESSAGE_CHARS_MAX).collect())
    }
}
