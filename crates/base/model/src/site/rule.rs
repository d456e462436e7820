//! Rules: what edges do with a viewer's request before the cache is searched.

mod auth;
mod challenge;
mod conditions;
mod jwt;
mod list;
mod password;
mod path;
mod rate_limit;
mod status;
mod summary;
mod target;
mod values;
mod variables;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::definition_name::DefinitionName;
use crate::field::{FieldName, FieldValue};
use crate::tag::Tag;
use crate::url::{Authority, Path};

pub use auth::{Auth, BasicAuth, ClientCertificate, ForwardAuth, ServiceUrl};
pub use challenge::{Beyond, ChallengeSettings, Crawler, OriginBudget};
pub use conditions::{Conditions, MethodName, Patterns};
pub use jwt::{AnyOf, Jwk, Jwt, JwtAlgorithm, discovery_url};
pub use list::RuleList;
pub use password::{HashScheme, PasswordHash};
pub use path::{PathRegex, PathWildcard};
pub use rate_limit::{Client, Period, RateLimit};
pub use status::StatusPattern;
pub use target::{Target, with_query};
pub use variables::{Variable, Variables};

/// Conditions, and one action for the requests that meet all of them. Rules apply in their order,
/// until one answers the request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Rule {
    /// Its name in metrics and logs. The third rule is `rule-3` by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<DefinitionName>,
    /// `count` only records what the rule would do, and `off` switches it off.
    #[serde(skip_serializing_if = "Mode::is_enforce")]
    #[cfg_attr(feature = "schema", schema(default = "enforce"))]
    pub mode: Mode,
    /// Its conditions. Without any, it applies to every request.
    pub when: Conditions,
    /// Action: later rules do not block, limit or challenge the request, and it goes first within
    /// the origin's budget.
    #[serde(skip_serializing_if = "Not::not")]
    pub allow: bool,
    /// Action: answer with 403.
    #[serde(skip_serializing_if = "Not::not")]
    pub block: bool,
    /// Action: answer with a redirect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect: Option<Redirect>,
    /// Action: answer with a redirect if this `[[redirect_list]]` has the URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect_list: Option<DefinitionName>,
    /// Action: serve this path instead. `$1` to `$9` stand for the captures of the condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rewrite: Option<Target>,
    /// Action, alone or with `rewrite`: send the request to the origin or group with this id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// Action: answer with this response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub respond: Option<Box<Respond>>,
    /// Action: limit the speed of the response's body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth_limit: Option<BandwidthLimit>,
    /// Action: change the request's headers. Those that it sets are in the cache key, except for
    /// `${address}` and `${request_id}`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_headers: Option<HeaderChanges>,
    /// Action: change the headers that the viewer gets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_headers: Option<HeaderChanges>,
    /// Action: neither read nor fill the cache.
    #[serde(skip_serializing_if = "Not::not")]
    pub bypass_cache: bool,
    /// Action: answer with 429 above a rate, counted over the whole mesh.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<RateLimit>,
    /// Action: ask for a password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub basic_auth: Option<Box<BasicAuth>>,
    /// Action: require a JSON Web Token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwt: Option<Box<Jwt>>,
    /// Action: let another server decide, such as oauth2-proxy or Authelia.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forward_auth: Option<Box<ForwardAuth>>,
    /// Action: require a certificate that one of the site's `client_roots` has issued.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_certificate: Option<Box<ClientCertificate>>,
    /// Action: challenge viewers who have no pass and are no verified crawler.
    #[serde(skip_serializing_if = "Not::not")]
    pub challenge: bool,
    /// Action: bypass the cache, and purge these tags if the origin's response meets the conditions.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub purge_tags: Vec<Tag>,
}

/// Whether a rule takes effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// It does.
    #[default]
    Enforce,
    /// Its matches are only recorded.
    Count,
    /// It matches no request.
    Off,
}

/// The action of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    Allow,
    Block,
    Redirect(&'a Redirect),
    RedirectList(&'a DefinitionName),
    Rewrite(&'a Target),
    Origin(&'a str),
    Respond(&'a Respond),
    BandwidthLimit(BandwidthLimit),
    RequestHeaders(&'a HeaderChanges),
    ResponseHeaders(&'a HeaderChanges),
    BypassCache,
    RateLimit(&'a RateLimit),
    Authenticate(Auth<'a>),
    Challenge,
    PurgeTags(&'a [Tag]),
}

/// A redirect to another host or URL. It does not apply to a request for its own target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Redirect {
    /// Redirects to the same scheme, port and path on this host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub host: Option<Authority>,
    /// Redirects to this URL or path. `$1` to `$9` stand for the captures of the condition, and
    /// `$0` for the whole path. It may have variables such as `${host}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Target>,
    /// 301, 302, 303, 307 or 308.
    #[serde(default = "permanent")]
    #[cfg_attr(feature = "schema", schema(default = 301))]
    pub status: u16,
    /// Whether the request's query is appended.
    #[serde(default = "yes")]
    #[cfg_attr(feature = "schema", schema(default = true))]
    pub keep_query: bool,
}

/// A response of the edge itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Respond {
    /// Its status.
    #[serde(deserialize_with = "bounds::Status::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::Status))]
    pub status: u16,
    /// Its body.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_length = 8_192))]
    pub body: String,
    /// The type of `body`; plain text by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_type: Option<FieldValue>,
    /// A path of the site whose content is sent instead of `body`, like an error page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<Path>,
}

/// The speed of one response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct BandwidthLimit {
    /// Bytes of the body in each second.
    #[serde(deserialize_with = "bounds::BytesPerSecond::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::BytesPerSecond))]
    pub bytes_per_second: u32,
    /// Bytes at its start that are sent without a limit.
    #[serde(default)]
    pub after_bytes: u64,
}

/// Headers to set and to remove.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct HeaderChanges {
    /// Names and values, which may have variables such as `${address}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, String>))]
    pub set: BTreeMap<FieldName, FieldValue>,
    /// Names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<FieldName>,
}

/// The statuses that a redirect may have.
pub const REDIRECT_STATUSES: [u16; 5] = [301, 302, 303, 307, 308];

impl Rule {
    /// Its name, if it stands at `index` in its list.
    pub fn label(&self, index: usize) -> Cow<'_, str> {
        let unnamed = || format!("rule-{}", index + 1).into();
        self.name.as_ref().map_or_else(unnamed, |name| name.as_str().into())
    }

    /// Its action. A checked rule has exactly one.
    pub fn action(&self) -> Option<Action<'_>> {
        self.actions().next()
    }

    /// How it authenticates viewers, if it does.
    #[inline]
    pub fn auth(&self) -> Option<Auth<'_>> {
        match (&self.basic_auth, &self.jwt, &self.forward_auth, &self.client_certificate) {
            (Some(basic), ..) => Some(Auth::Basic(basic)),
            (_, Some(jwt), ..) => Some(Auth::Jwt(jwt)),
            (.., Some(forward), _) => Some(Auth::Forward(forward)),
            (.., Some(certificate)) => Some(Auth::Certificate(certificate)),
            (None, None, None, None) => None,
        }
    }

    /// The variables that it inserts.
    pub fn variables(&self) -> impl Iterator<Item = Variable> {
        let headers = self.request_headers.iter().chain(&self.response_headers);
        let values = headers.flat_map(|changes| changes.set.values().map(FieldValue::as_str));
        let target = self.redirect.as_ref().and_then(|it| it.to.as_ref()).map(Target::as_str);
        values.chain(target).flat_map(Variable::all_in)
    }

    pub(crate) fn actions(&self) -> impl Iterator<Item = Action<'_>> {
        let all = [
            self.allow.then_some(Action::Allow),
            self.block.then_some(Action::Block),
            self.redirect.as_ref().map(Action::Redirect),
            self.redirect_list.as_ref().map(Action::RedirectList),
            self.rewrite.as_ref().map(Action::Rewrite),
            self.origin.as_deref().filter(|_| self.rewrite.is_none()).map(Action::Origin),
            self.respond.as_deref().map(Action::Respond),
            self.bandwidth_limit.map(Action::BandwidthLimit),
            self.request_headers.as_ref().map(Action::RequestHeaders),
            self.response_headers.as_ref().map(Action::ResponseHeaders),
            self.bypass_cache.then_some(Action::BypassCache),
            self.rate_limit.as_ref().map(Action::RateLimit),
            self.basic_auth.as_deref().map(|it| Action::Authenticate(Auth::Basic(it))),
            self.jwt.as_deref().map(|it| Action::Authenticate(Auth::Jwt(it))),
            self.forward_auth.as_deref().map(|it| Action::Authenticate(Auth::Forward(it))),
            self.client_certificate.as_deref().map(Auth::Certificate).map(Action::Authenticate),
            self.challenge.then_some(Action::Challenge),
            (!self.purge_tags.is_empty()).then_some(Action::PurgeTags(&self.purge_tags)),
        ];
        all.into_iter().flatten()
    }
}

impl Mode {
    fn is_enforce(&self) -> bool {
        *self == Mode::Enforce
    }
}

impl Action<'_> {
    /// Its key in a rule.
    pub const fn key(self) -> &'static str {
        match self {
            Action::Allow => "allow",
            Action::Block => "block",
            Action::Redirect(_) => "redirect",
            Action::RedirectList(_) => "redirect_list",
            Action::Rewrite(_) => "rewrite",
            Action::Origin(_) => "origin",
            Action::Respond(_) => "respond",
            Action::BandwidthLimit(_) => "bandwidth_limit",
            Action::RequestHeaders(_) => "request_headers",
            Action::ResponseHeaders(_) => "response_headers",
            Action::BypassCache => "bypass_cache",
            Action::RateLimit(_) => "rate_limit",
            Action::Authenticate(Auth::Basic(_)) => "basic_auth",
            Action::Authenticate(Auth::Jwt(_)) => "jwt",
            Action::Authenticate(Auth::Forward(_)) => "forward_auth",
            Action::Authenticate(Auth::Certificate(_)) => "client_certificate",
            Action::Challenge => "challenge",
            Action::PurgeTags(_) => "purge_tags",
        }
    }
}

pub(crate) const fn permanent() -> u16 {
    301
}

pub(crate) const fn yes() -> bool {
    true
}
