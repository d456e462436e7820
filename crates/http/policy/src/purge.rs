//! Purges on the viewer port, in the dialects of Varnish's, nginx's and Fastly's clients.
//!
//! A request is read as URLs, patterns, tags or everything. It may cover more than its sender
//! meant, but never less: what is not fully understood is an error.

mod pattern;
mod sender;
mod tags;
#[cfg(test)]
mod tests;

use http::{HeaderMap, HeaderName, Method};
use model::limits::SCOPES_MAX;
use model::{Distribution, Effect, Host, Invalid, Invalidation, Path, Scope, Tag, Url, percent};
use serde::Deserialize;

pub use sender::{Sender, is_forwarding_header};

const FASTLY_KEY: HeaderName = HeaderName::from_static("fastly-key");
const FASTLY_URL_PREFIX: &str = "/purge/";

/// The headers that say what to purge, besides those with tags.
const KNOWN: [&str; 6] =
    ["clear-cache", "fastly-soft-purge", "x-content-type", "x-host", "x-purge-method", "x-url"];

/// Words in the name of a header that probably selects what to purge.
const SELECTING: [&str; 13] = [
    "ban",
    "clear",
    "groups",
    "invalidate",
    "invalidation",
    "keys",
    "pattern",
    "purge",
    "regex",
    "softpurge",
    "tag",
    "tags",
    "xkey",
];

/// How a request asks for a purge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// `PURGE`: its URL, unless headers name something else.
    Purge,
    /// `BAN`: headers, or a pattern as its target.
    Ban,
    /// `PURGEKEYS` or `PURGETAGS`: the same, but its target `/` means nothing.
    Keys,
    /// `GET` of this path below the distribution's `get_prefix`.
    Get(Path),
    /// A route of Fastly's API, with the service's id.
    Fastly(String, FastlyRoute),
    /// Fastly's `POST /purge/HOST/PATH`.
    FastlyUrl,
    /// Any other request with `Fastly-Key`, which must not take the token to the origin.
    FastlyUnknown,
}

/// What follows `/service/ID` in Fastly's API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FastlyRoute {
    /// `GET` of the service, by which clients test their settings.
    Describe,
    /// `POST …/purge_all`.
    All,
    /// `POST …/purge`, with tags in a header or in JSON.
    Tags,
    /// `POST …/purge/TAG`.
    Tag(String),
}

/// Why a purge is not understood.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PurgeError {
    /// It has a header that may select what to purge.
    #[error("the header {0} is not understood: remove it, or list it in ignore_headers")]
    Header(HeaderName),
    /// This header has a value that is not known.
    #[error("{0} has a value that is not understood: see docs/guides/purging.md")]
    Value(HeaderName),
    /// A regular expression has none of the known shapes.
    #[error("regular expressions are not run, and this is no known shape: send URLs or tags")]
    Pattern,
    /// It has tags from a response header that the distribution does not read.
    #[error("no copy has these tags: add {0} to purging.tag_headers")]
    UnreadTags(&'static str),
    /// It is for a route of Fastly's API that does not purge.
    #[error("only the purge routes of Fastly's API are supported: see docs/reference/purging.md")]
    Route,
    /// It says nothing about what to purge.
    #[error("this purge names no URL, pattern or tag")]
    Empty,
    /// It has a body that is not a list of tags for Fastly's API.
    #[error("the body is not understood: name what to purge in the URL or in headers")]
    Body,
    /// It names more than a purge may have.
    #[error("more than {SCOPES_MAX} tags or URLs: send several purges")]
    TooMany,
    /// It names a host or service of another distribution, or of none.
    #[error("{0} is not part of the site that the Host header selects")]
    Elsewhere(String),
    /// A URL, host or tag is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
}

/// The dialect of a request, if it is a purge. Except for `PURGE` and Fastly's purges, they belong
/// to the origin while the distribution has no use for them.
pub fn dialect(
    distribution: &Distribution,
    (method, path): (&Method, &Path),
    headers: &HeaderMap,
) -> Option<Dialect> {
    let purging = &distribution.purging;
    match method.as_str() {
        "PURGE" => Some(Dialect::Purge),
        "BAN" | "PURGEKEYS" | "PURGETAGS" => {
            let dialect = if method == "BAN" { Dialect::Ban } else { Dialect::Keys };
            (purging.has_senders() || !purging.tag_headers.is_empty()).then_some(dialect)
        }
        "POST" if !purging.has_senders() => {
            fastly(method, path).filter(|_| headers.contains_key(FASTLY_KEY))
        }
        _ if !purging.has_senders() => None,
        "GET"
            if let Some(prefix) = &purging.get_prefix
                && let Some(rest) = path.as_str().strip_prefix(prefix.as_str())
                && let Ok(path) = Path::parse(rest) =>
        {
            Some(Dialect::Get(path))
        }
        _ if !headers.contains_key(FASTLY_KEY) => None,
        _ => Some(fastly(method, path).unwrap_or(Dialect::FastlyUnknown)),
    }
}

fn fastly(method: &Method, path: &Path) -> Option<Dialect> {
    if method == Method::POST && path.as_str().starts_with(FASTLY_URL_PREFIX) {
        return Some(Dialect::FastlyUrl);
    }
    let mut segments = path.without_query().strip_prefix("/service/")?.splitn(3, '/');
    let (id, rest) = (segments.next()?, (segments.next(), segments.next()));
    let route = match (method.as_str(), rest) {
        ("GET", (None, _)) => FastlyRoute::Describe,
        ("POST", (Some("purge_all"), None | Some(""))) => FastlyRoute::All,
        ("POST", (Some("purge"), None | Some(""))) => FastlyRoute::Tags,
        ("POST", (Some("purge"), Some(tag))) => FastlyRoute::Tag(tag.to_owned()),
        _ => return None,
    };
    Some(Dialect::Fastly(id.to_owned(), route))
}

/// Whether HTTP clients and proxies send this header whatever a request is for.
fn is_ordinary(name: &HeaderName) -> bool {
    crate::behalf::is_general(name)
        || is_forwarding_header(name)
        || *name == FASTLY_KEY
        || ["host", "connection", "date", "origin"].contains(&name.as_str())
        || name.as_str().starts_with("x-forwarded-")
}

/// A request in one of the dialects.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The distribution that its `Host` selects.
    pub distribution: &'a Distribution,
    /// Whether a host belongs to that distribution.
    pub is_alias: &'a dyn Fn(&Host) -> bool,
    /// Its `Host`.
    pub host: &'a Host,
    /// Its path and query, as sent.
    pub target: &'a str,
    /// Its headers.
    pub headers: &'a HeaderMap,
    /// Its body.
    pub body: &'a [u8],
}

impl Request<'_> {
    /// The purge that it asks for.
    pub fn read(self, dialect: &Dialect) -> Result<Invalidation, PurgeError> {
        // Clients send the root when a header says what to purge.
        let is_by_method = matches!(dialect, Dialect::Purge | Dialect::Ban | Dialect::Keys);
        let is_for_root = is_by_method && self.is_for_root();
        let is_unknown = |name: &&HeaderName| self.is_unknown_selector(name, is_for_root);
        if let Some(name) = self.headers.keys().find(is_unknown) {
            return Err(PurgeError::Header(name.clone()));
        }
        let mut scopes = tags::scopes(&self.distribution.purging, self.headers)?;
        match dialect {
            Dialect::FastlyUnknown => return Err(PurgeError::Route),
            Dialect::Fastly(_, FastlyRoute::Tags) => scopes.extend(self.json_tags()?),
            _ if !self.body.trim_ascii().is_empty() => return Err(PurgeError::Body),
            Dialect::Fastly(_, FastlyRoute::Tag(tag)) => {
                let tag = percent::decode(tag.as_bytes());
                scopes.push(Scope::Tag(Tag::parse(&String::from_utf8_lossy(&tag))?));
            }
            Dialect::Fastly(_, FastlyRoute::All) => scopes = vec![Scope::All],
            Dialect::Fastly(_, FastlyRoute::Describe) => {}
            Dialect::FastlyUrl => scopes.extend(self.fastly_url()?),
            Dialect::Get(path) => {
                scopes.extend(self.on_hosts(&self.own_host(), &[path.to_string()])?)
            }
            Dialect::Purge | Dialect::Ban | Dialect::Keys => {
                scopes = self.by_method(dialect, scopes)?;
            }
        }
        if scopes.contains(&Scope::All) {
            scopes = vec![Scope::All];
        }
        match scopes.len() {
            0 => Err(PurgeError::Empty),
            1..=SCOPES_MAX => {
                let distribution = self.distribution.name.clone();
                Ok(Invalidation { distribution, scopes, effect: self.effect() })
            }
            _ => Err(PurgeError::TooMany),
        }
    }

    fn by_method(self, dialect: &Dialect, tags: Vec<Scope>) -> Result<Vec<Scope>, PurgeError> {
        let is_regex = match self.text("x-purge-method")?.map(str::to_ascii_lowercase).as_deref() {
            None | Some("default" | "exact") => false,
            Some("regex") => true,
            Some(_) => return Err(PurgeError::Value(HeaderName::from_static("x-purge-method"))),
        };
        if self.text("x-content-type")?.is_some_and(|types| !pattern::is_any(types)) {
            return Err(PurgeError::Value(HeaderName::from_static("x-content-type")));
        }
        let hosts = self.text("x-host")?.map(|hosts| self.hosts(hosts)).transpose()?;
        if self.headers.contains_key("clear-cache") || self.target == "/purgeall" {
            return Ok(vec![Scope::All]);
        }
        if !tags.is_empty() {
            return Ok(tags);
        }
        let paths = match (self.text("x-url")?, pattern::of_target(self.target, is_regex)?) {
            (Some(regex), _) => pattern::of_url_regex(regex)?,
            (None, Some(patterns)) => patterns,
            (None, None) if *dialect == Dialect::Purge => vec![self.target.to_owned()],
            // As a regular expression, which is how Shopware means it, `/` finds every URL.
            (None, None) if *dialect == Dialect::Ban && self.is_for_root() => vec!["/*".to_owned()],
            (None, None) => Vec::new(),
        };
        self.on_hosts(&hosts.unwrap_or_else(|| self.own_host()), &paths)
    }

    /// Clients send the URL with or without its scheme, and some escape all of it.
    fn fastly_url(self) -> Result<Vec<Scope>, PurgeError> {
        let sent = self.target.strip_prefix(FASTLY_URL_PREFIX).ok_or(PurgeError::Route)?;
        let decoded = percent::decode_text(sent).filter(|_| !sent.contains('/'));
        let Url { authority, path, .. } = Url::parse(decoded.as_deref().unwrap_or(sent))?;
        if !(self.is_alias)(&authority.host) {
            return Err(PurgeError::Elsewhere(authority.host.to_string()));
        }
        self.on_hosts(&[Some(authority.host)], &[path.to_string()])
    }

    fn own_host(self) -> Vec<Option<Host>> {
        vec![Some(self.host.clone())]
    }

    /// The hosts in an `X-Host`; `None` stands for all.
    fn hosts(self, regex: &str) -> Result<Vec<Option<Host>>, PurgeError> {
        if pattern::is_any(regex) {
            return Ok(vec![None]);
        }
        let host = |name: String| match Host::parse(&name)? {
            host if (self.is_alias)(&host) => Ok(Some(host)),
            _ => Err(PurgeError::Elsewhere(name)),
        };
        pattern::alternatives(regex)?.into_iter().map(host).collect()
    }

    /// The scopes of each of `paths` on each of `hosts`, with what they imply.
    fn on_hosts(self, hosts: &[Option<Host>], paths: &[String]) -> Result<Vec<Scope>, PurgeError> {
        let mut scopes = Vec::new();
        for (host, path) in hosts.iter().flat_map(|host| paths.iter().map(move |it| (host, it))) {
            let path = crate::url::asked(self.distribution, Path::parse(path)?);
            let start = host.as_ref().map(|host| format!("http://{host}")).unwrap_or_default();
            let scope = Scope::parse(&format!("{start}{path}"))?;
            let implied = crate::rules::purges::implied(Some(self.distribution), &scope);
            scopes.push(crate::rules::purges::widened(Some(self.distribution), scope));
            scopes.extend(implied);
        }
        Ok(scopes)
    }

    fn json_tags(self) -> Result<Vec<Scope>, PurgeError> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Json {
            #[serde(default)]
            surrogate_keys: Vec<Tag>,
        }

        if self.body.trim_ascii().is_empty() {
            return Ok(Vec::new());
        }
        let json: Json = serde_json::from_slice(self.body).map_err(|_| PurgeError::Body)?;
        Ok(json.surrogate_keys.into_iter().map(Scope::Tag).collect())
    }

    fn effect(self) -> Effect {
        let has = |name| self.headers.contains_key(name);
        let is_soft = self.headers.get("fastly-soft-purge").is_some_and(|value| value == "1")
            || has("xkey-softpurge") && !has("xkey-purge");
        if is_soft { Effect::Soft } else { Effect::Hard }
    }

    /// The value of a header that may be there once.
    fn text(&self, name: &'static str) -> Result<Option<&str>, PurgeError> {
        let mut lines = self.headers.get_all(name).iter();
        match (lines.next().map(|line| line.to_str()), lines.next()) {
            (None, _) => Ok(None),
            (Some(Ok(text)), None) => Ok(Some(text)),
            _ => Err(PurgeError::Value(HeaderName::from_static(name))),
        }
    }

    /// Whether it is for `/`, and no known header says what to purge.
    fn is_for_root(self) -> bool {
        let is_tags = |name| tags::is_tag_header(&self.distribution.purging, name);
        let selects = |name| is_tags(name) || name == "x-url" || name == "clear-cache";
        self.target == "/" && !self.headers.keys().any(selects)
    }

    /// Secrets for an earlier cache, such as `X-Purge-Token`, select nothing.
    fn is_unknown_selector(self, name: &HeaderName, is_for_root: bool) -> bool {
        let text = name.as_str();
        let is_secret =
            ["-token", "-secret", "-auth", "purge-key"].iter().any(|it| text.ends_with(it));
        let selects = text.split(['-', '_']).any(|word| SELECTING.contains(&word))
            || text.contains("surrogate-key")
            || is_for_root && !is_ordinary(name);
        selects
            && !is_secret
            && !KNOWN.contains(&text)
            && !tags::is_tag_header(&self.distribution.purging, name)
            && !self.distribution.ignore_headers.iter().any(|it| it.matches_header(name))
    }
}
