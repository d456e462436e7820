//! The format of errors: problem details (RFC 9457), with one type for each thing that a caller can
//! do about them.
//!
//! The `type` is for programs, the `title` names the kind of problem, and the `detail` says what
//! happened this time.

use axum::Json;
use axum::response::{IntoResponse, Response};
use control::Refusal;
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderValue, StatusCode};
use manage::Error;
use model::Invalid;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The media type of problems.
pub(crate) const PROBLEM_TYPE: &str = "application/problem+json";

const URN: &str = "urn:shoal:problem:";

/// Why a request was not fulfilled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// Tells the kinds of problems apart: `urn:shoal:problem:` and a word.
    #[serde(rename = "type")]
    #[schema(examples("urn:shoal:problem:alias-taken"))]
    pub kind: String,
    /// The kind in a few words.
    pub title: String,
    /// The HTTP status.
    #[schema(examples(409))]
    pub status: u16,
    /// What happened this time, and what was expected instead.
    pub detail: String,
    /// Present when it is unknown whether a command took effect: send the request again with this
    /// key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<String>,
}

impl Problem {
    /// The last word of the `type`: `alias-taken`.
    pub fn code(&self) -> &str {
        self.kind.strip_prefix(URN).unwrap_or(&self.kind)
    }

    /// Whether the caller lacks a token or a right, or this node cannot tell.
    pub(crate) fn is_denial(&self) -> bool {
        matches!(self.status, 401 | 403) || self.code() == "no-lease"
    }

    pub(crate) fn new(fault: Fault, detail: impl Into<String>) -> Problem {
        Problem::of(fault.terms(), detail.into())
    }

    fn of((status, code, title): Terms, detail: String) -> Problem {
        let (kind, title) = (format!("{URN}{code}"), title.to_owned());
        let detail = model::redact::credentials(&detail);
        Problem { kind, title, status, detail, idempotency_key: None }
    }
}

/// The status, the last word of the type, and the title.
type Terms = (u16, &'static str, &'static str);

/// The kinds of problems that this crate raises itself, or that several errors share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The request cannot be right, whatever the state of the mesh.
    Malformed,
    /// The command cannot enter the log.
    Unacceptable,
    /// No token, or the wrong one.
    Unauthorized,
    /// The token lacks a right.
    Forbidden,
    /// It comes without a token from an account of the machine that may not manage the node.
    OtherAccount,
    /// The `Host` is not this node's: the request may come from a web page (DNS rebinding).
    ForeignHost,
    /// A web page of another origin wants to change something.
    ForeignOrigin,
    /// It came through a proxy, which may forward anybody's requests.
    Proxied,
    /// It came from another machine without TLS.
    Exposed,
    /// No such resource.
    NotFound,
    /// No such site.
    NoSuchDistribution,
    /// No such node.
    NoSuchNode,
    /// The resource does not support the method.
    MethodNotAllowed,
    /// The condition of a write does not hold.
    VersionChanged,
    /// The body is too long.
    TooLarge,
    /// The body is not declared as JSON.
    WrongContentType,
    /// Too many requests are being answered.
    Busy,
}

impl Fault {
    fn terms(self) -> Terms {
        match self {
            Fault::Malformed => (400, "malformed", "The request is malformed"),
            Fault::Unacceptable => {
                (400, "unacceptable", "The command cannot be written to the log")
            }
            Fault::Unauthorized => (401, "unauthorized", "The request needs the admin token"),
            Fault::Forbidden => (403, "forbidden", "The token does not allow this"),
            Fault::OtherAccount => (401, "other-account", "This account needs a token"),
            Fault::ForeignHost => (403, "foreign-host", "The Host header is not accepted"),
            Fault::ForeignOrigin => {
                (403, "foreign-origin", "The request comes from another web page")
            }
            Fault::Proxied => (403, "proxied", "The request came through a proxy"),
            Fault::Exposed => (403, "exposed", "Others could read the request"),
            Fault::NotFound => (404, "not-found", "The path does not exist"),
            Fault::NoSuchDistribution => (404, "no-such-distribution", "There is no such site"),
            Fault::NoSuchNode => (404, "no-such-node", "There is no such node"),
            Fault::MethodNotAllowed => {
                (405, "method-not-allowed", "The method is not allowed here")
            }
            Fault::VersionChanged => (412, "version-changed", "The resource has changed"),
            Fault::TooLarge => (413, "too-large", "The body is too large"),
            Fault::WrongContentType => (415, "wrong-content-type", "The body is not JSON"),
            Fault::Busy => (503, "busy", "Too many requests at once"),
        }
    }
}

impl From<Invalid> for Problem {
    fn from(invalid: Invalid) -> Problem {
        Problem::new(Fault::Malformed, invalid.to_string())
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Problem {
        let terms = match &error {
            Error::Invalid(_) => Fault::Malformed.terms(),
            Error::Token(_) => Fault::Unauthorized.terms(),
            Error::NoLease => (503, "no-lease", "This node cannot check tokens at the moment"),
            Error::Forbidden(_) => Fault::Forbidden.terms(),
            Error::Exists(_) => (409, "exists", "The name is in use"),
            Error::NoSuchVersion(_) => (404, "no-such-version", "There is no such version"),
            Error::NoSuchRehearsal(_) => (404, "no-such-rehearsal", "There is no such rehearsal"),
            Error::KeysUnavailable(_) => {
                (409, "keys-unavailable", "Private keys cannot be exported")
            }
            Error::DnsUnavailable(_) => (503, "dns-unavailable", "DNS records cannot change now"),
            Error::Unacceptable(_) => Fault::Unacceptable.terms(),
            Error::Refused(refusal) => refusal_terms(refusal),
            Error::OutcomeUnknown { .. } => (503, "outcome-unknown", "The outcome is unknown"),
            Error::NoDistribution(_) => Fault::NoSuchDistribution.terms(),
            Error::AmbiguousDistribution(_) => (400, "which-distribution", "The site is not named"),
            Error::NoSuchNode(_) => Fault::NoSuchNode.terms(),
            Error::NodeAlive(_) => (409, "node-alive", "The node is alive"),
            Error::NoSuchPurge(_) => (404, "no-such-invalidation", "There is no such invalidation"),
            Error::NoLeader(..) => (503, "no-leader", "The leader does not answer"),
            Error::CheckFailed(_) => (409, "check-failed", "The settings cannot be used"),
        };
        let mut problem = Problem::of(terms, error.to_string());
        if let Error::OutcomeUnknown { key, .. } = error {
            problem.idempotency_key = Some(key);
        }
        problem
    }
}

fn refusal_terms(refusal: &Refusal) -> Terms {
    match refusal {
        Refusal::AlreadyFormed => (409, "already-formed", "The mesh is already formed"),
        Refusal::NotFormed => (409, "not-formed", "The mesh is not formed yet"),
        Refusal::KeyReused | Refusal::CallerReferenceUsed => {
            (409, "key-reused", "The idempotency key belongs to another command")
        }
        Refusal::NameTaken { .. } | Refusal::RecordTaken(_) => {
            (409, "name-taken", "The name is taken")
        }
        Refusal::NoSuchNode(_) => Fault::NoSuchNode.terms(),
        Refusal::RosterFull(_)
        | Refusal::DistributionsFull(_)
        | Refusal::RevocationsFull(_)
        | Refusal::InvitesFull(_)
        | Refusal::SecretsFull(_)
        | Refusal::CertificatesFull(_) => (409, "full", "A limit of the mesh is reached"),
        Refusal::NoSuchCertificate(_) => {
            (404, "no-such-certificate", "There is no such certificate")
        }
        Refusal::Uncovered { .. } => {
            (409, "uncovered", "A domain would have no imported certificate")
        }
        Refusal::VaultChanged => {
            (409, "vault-changed", "Private keys cannot be stored at the moment")
        }
        Refusal::NoSuchDistribution(_) => Fault::NoSuchDistribution.terms(),
        Refusal::AliasTaken { .. } => (409, "alias-taken", "The domain is taken"),
        Refusal::DistributionChanged(_) => {
            (409, "distribution-changed", "Somebody else has changed the site")
        }
        Refusal::DefinitionChanged(_) | Refusal::ResourceChanged(_) => {
            (409, "definition-changed", "Somebody else has changed the definition")
        }
        Refusal::NoSuchDefinition(_) | Refusal::NoSuchResource(_) => {
            (404, "no-such-definition", "There is no such definition")
        }
        Refusal::DefinitionUsed { .. } | Refusal::ResourceUsed { .. } => {
            (409, "definition-used", "Something refers to the definition")
        }
        Refusal::Misfit { .. }
        | Refusal::Scopes { .. }
        | Refusal::Lease { .. }
        | Refusal::Recheck { .. } => Fault::Malformed.terms(),
        Refusal::TokenRevoked => Fault::Unauthorized.terms(),
        Refusal::Forbidden(_) => Fault::Forbidden.terms(),
        Refusal::NoSuchInvite
        | Refusal::PartsMissing
        | Refusal::InviteUsed
        | Refusal::NoEdge(_)
        | Refusal::VaultClosed(_)
        | Refusal::CertificateImported(_)
        | Refusal::OrderClaimed(_)
        | Refusal::NotOrdered(_)
        | Refusal::AccountKnown => Fault::Unacceptable.terms(),
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).expect("every fault's status is one");
        let mut response = (status, Json(&self)).into_response();
        response.extensions_mut().insert(self);
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(PROBLEM_TYPE));
        if status == StatusCode::SERVICE_UNAVAILABLE {
            headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"shoal\""));
        }
        response
    }
}
