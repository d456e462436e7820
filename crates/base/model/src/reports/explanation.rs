//! What the steps of a request did, or would do, for operators.

use serde::{Deserialize, Serialize};

/// What one step did with a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = RequestStep))]
pub struct Step {
    /// The name of the step.
    #[cfg_attr(feature = "schema", schema(examples("bypass")))]
    pub step: String,
    /// What it did, and why.
    pub effect: String,
}

/// A rule that a request meets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MatchedRule {
    /// Its name.
    pub name: String,
    /// The key of its action.
    #[cfg_attr(feature = "schema", schema(examples("rate_limit")))]
    pub action: String,
    /// What it does with this request.
    #[cfg_attr(feature = "schema", schema(examples("allows 10 requests per 1m for 203.0.113.7")))]
    pub effect: String,
    /// Whether that takes effect, or is only counted.
    pub is_enforced: bool,
}

/// Why a response is not cached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NotCached {
    /// One word, which is the `detail` of `Cache-Status` if that has one.
    #[cfg_attr(feature = "schema", schema(examples("set-cookie")))]
    pub reason: String,
    /// The same as a sentence.
    pub cause: String,
    /// The setting or header that would change it, if there is one.
    pub remedy: Option<String>,
}

/// What the edge does with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = RequestDecision))]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// It refuses it.
    Refuse,
    /// It answers itself: with a redirect, a fixed response, or that of a function.
    Answer,
    /// It executes it as a purge.
    Purge,
    /// It sends it to the origin, for this viewer alone.
    Pass,
    /// It looks it up in the cache.
    Lookup,
}

/// What an origin gets of a request. Values of headers may be secrets, and are left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ForwardedRequest {
    /// The method.
    pub method: String,
    /// The scheme, name and port of the origin; of a group, the first.
    #[cfg_attr(feature = "schema", schema(examples("https://origin.example:443")))]
    pub server: String,
    /// The `Host` header.
    pub host: String,
    /// Path and query.
    pub target: String,
    /// The names of the headers besides those of the connection, sorted.
    pub headers: Vec<String>,
    /// The names of the cookies, sorted. One without `=` has an empty name.
    pub cookies: Vec<String>,
}
