//! The reasons for which a response is not stored.

/// Why a response is not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unstorable {
    /// Only responses to GET are stored.
    Method,
    /// The cache policy's maximum is zero.
    Disabled,
    /// A part of a representation (206).
    Partial,
    /// An interim status, one that depends on the request's conditions, or one that is neither
    /// explicitly nor by default cacheable.
    Status,
    /// `no-store` in the request or the response.
    NoStore,
    /// `private`.
    Private,
    /// The request has `Authorization`, and the response is not known to be for everybody.
    Authorization,
    /// `Vary: *`, or an invalid field name.
    VaryAny,
    /// More `Vary` fields than [`model::limits::VARY_FIELDS_MAX`].
    VaryTooMany,
    /// It sets a cookie, which the policy neither strips nor shares.
    SetCookie,
    /// The request has a cookie, and the response is not known to be for everybody.
    Cookie,
    /// More tags than [`model::limits::TAGS_MAX`], or an invalid one, which no purge could name.
    Tags,
    /// Never fresh and without a validator: it could never be served.
    NeverFresh,
    /// It says that a versioned file is missing, and would take the place of that.
    MissingFile,
    /// It is a stream, to which the origin has given no lifetime.
    Endless,
}

impl Unstorable {
    /// All of them.
    pub const ALL: [Unstorable; 15] = [
        Unstorable::Method,
        Unstorable::Disabled,
        Unstorable::Partial,
        Unstorable::Status,
        Unstorable::NoStore,
        Unstorable::Private,
        Unstorable::Authorization,
        Unstorable::VaryAny,
        Unstorable::VaryTooMany,
        Unstorable::SetCookie,
        Unstorable::Cookie,
        Unstorable::Tags,
        Unstorable::NeverFresh,
        Unstorable::MissingFile,
        Unstorable::Endless,
    ];

    /// The reason for `detail` in `Cache-Status`, logs and metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Unstorable::Method => "method",
            Unstorable::Disabled => "disabled",
            Unstorable::Partial => "partial",
            Unstorable::Status => "status",
            Unstorable::NoStore => "no-store",
            Unstorable::Private => "private",
            Unstorable::Authorization => "authorization",
            Unstorable::VaryAny => "vary-any",
            Unstorable::VaryTooMany => "vary-too-many",
            Unstorable::SetCookie => "set-cookie",
            Unstorable::Cookie => "cookie",
            Unstorable::Tags => "tags",
            Unstorable::NeverFresh => "never-fresh",
            Unstorable::MissingFile => "missing-file",
            Unstorable::Endless => "endless",
        }
    }
}
