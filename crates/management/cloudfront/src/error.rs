//! CloudFront's errors, and which of them stands for each of ours.

use std::fmt::Display;

use control::{Refusal, TokenError};
use http::StatusCode;
use model::distribution::Misfit;
use model::redact;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The error for a native key, by the first of these words that it has.
const MISFITS: [(&str, &str); 12] = [
    ("default_root_object", "InvalidDefaultRootObject"),
    ("origin_path", "InvalidRelativePath"),
    ("response_page_path", "InvalidRelativePath"),
    ("error_code", "InvalidErrorCode"),
    ("response_code", "InvalidResponseCode"),
    ("target_origin_id", "NoSuchOrigin"),
    ("members", "NoSuchOrigin"),
    ("response_timeout_seconds", "InvalidOriginReadTimeout"),
    ("keepalive_timeout_seconds", "InvalidOriginKeepaliveTimeout"),
    ("domain_name", "InvalidOrigin"),
    ("locations", "InvalidLocationCode"),
    ("geo_restriction", "InvalidGeoRestrictionParameter"),
];

/// An error as clients get it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// Its name in CloudFront's API, from which SDKs make an exception.
    pub code: &'static str,
    /// The cause and the next step.
    pub message: String,
}

impl Error {
    /// An error with this code.
    pub fn new(code: &'static str, message: impl Display) -> Error {
        Error { code, message: redact::credentials(&message.to_string()) }
    }

    pub(crate) fn invalid(message: impl Display) -> Error {
        Error::new("InvalidArgument", message)
    }

    /// Refuses more than `max` of `what`.
    pub(crate) fn at_most(code: &'static str, what: &str, given: usize, max: usize) -> Result<()> {
        let error = || Error::new(code, format!("{what}: {given} given, expected at most {max}"));
        (given <= max).then_some(()).ok_or_else(error)
    }

    pub(crate) fn status(&self) -> StatusCode {
        match self.code {
            "AccessDenied" | "ExpiredToken" | "InvalidClientTokenId" | "SignatureDoesNotMatch" => {
                StatusCode::FORBIDDEN
            }
            "PreconditionFailed" => StatusCode::PRECONDITION_FAILED,
            "BatchTooLarge" | "FunctionSizeLimitExceeded" | "RequestEntityTooLarge" => {
                StatusCode::PAYLOAD_TOO_LARGE
            }
            "ServiceUnavailable" => StatusCode::SERVICE_UNAVAILABLE,
            "RealtimeLogConfigInUse" => StatusCode::BAD_REQUEST,
            "DistributionNotDisabled" => StatusCode::CONFLICT,
            code if code.ends_with("AlreadyExists") || code.ends_with("InUse") => {
                StatusCode::CONFLICT
            }
            code if code.starts_with("NoSuch") => StatusCode::NOT_FOUND,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}

impl From<Misfit> for Error {
    fn from(misfit: Misfit) -> Error {
        let known = MISFITS.iter().find(|(word, _)| misfit.key.contains(word));
        Error::new(known.map_or("InvalidArgument", |(_, code)| code), misfit)
    }
}

impl From<manage::Error> for Error {
    fn from(error: manage::Error) -> Error {
        use manage::Error::{Forbidden, KeysUnavailable, NoLease, OutcomeUnknown, Refused, Token};
        let code = match &error {
            Token(TokenError::Expired(_)) => "ExpiredToken",
            Token(TokenError::Unknown) | Refused(Refusal::TokenRevoked) => "InvalidClientTokenId",
            Forbidden(_) | Refused(Refusal::Forbidden(_)) => "AccessDenied",
            OutcomeUnknown { reason, .. } => {
                let message = format!("{reason}: the change may or may not take effect");
                return Error::new("ServiceUnavailable", message);
            }
            NoLease | KeysUnavailable(_) | Refused(Refusal::NotFormed) => "ServiceUnavailable",
            Refused(Refusal::AliasTaken { .. }) => "CNAMEAlreadyExists",
            Refused(Refusal::CallerReferenceUsed) => "InvalidationBatchAlreadyExists",
            Refused(Refusal::NoSuchDistribution(_)) => "NoSuchDistribution",
            Refused(Refusal::Uncovered { .. }) => "InvalidViewerCertificate",
            _ => "InvalidArgument",
        };
        Error::new(code, error)
    }
}
