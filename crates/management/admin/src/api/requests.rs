//! Single requests: as they end, and from the request log.

use std::time::Duration;

use axum::Json;
use manage::view::{RequestFilter, RequestLog, Requests};
use model::behavior::PathPattern;
use model::{DistributionName, Invalid, Prefix, Url};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::traffic::Wanted;

use crate::api::problems::ReadProblems;
use crate::extract::{Asked, Authorized, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(watch_requests, search_request_log)
}

/// Which requests are wanted.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct RequestQuery {
    /// Any number, which identifies the watch. Only for `/v1/requests`, which needs it.
    watch: Option<u64>,
    /// The time range. Only for `/v1/request-log`.
    #[param(default = 4_320, minimum = 1, maximum = 4_320)]
    minutes: Option<u32>,
    /// A request id. Only for `/v1/request-log`.
    id: Option<String>,
    /// A status, or a class of them.
    #[param(example = "5xx")]
    status: Option<String>,
    /// Only those that took at least this long.
    #[serde(default)]
    slower_ms: u64,
    /// A pattern for their path.
    #[param(value_type = Option<String>, example = "/img/*")]
    path: Option<PathPattern>,
    /// Their site.
    #[param(value_type = Option<String>)]
    distribution: Option<DistributionName>,
    /// The viewer's address, or a prefix.
    #[param(example = "203.0.113.7")]
    address: Option<String>,
    /// The name of a rule that they have met.
    rule: Option<String>,
}

/// Requests of viewers, as they end
///
/// The first call starts a watch. Each later call with the same number returns the requests that
/// have ended since. Poll twice a second: a watch ends after ten seconds without a call.
#[utoipa::path(
    get,
    path = "/v1/requests",
    tag = "traffic",
    params(RequestQuery),
    responses((status = 200, description = "Since the last time", body = Requests), ReadProblems)
)]
async fn watch_requests(session: Authorized, Asked(query): Asked<RequestQuery>) -> Reply<Requests> {
    let RequestQuery { watch: Some(watch), minutes: None, id: None, .. } = query else {
        return Err(malformed(
            "expected watch, without minutes and id: those are for /v1/request-log".into(),
        ));
    };
    Ok(Json(session.requests(watch, query.into_filter()?).await?))
}

/// Errors, refusals and slow requests of the last three days
#[utoipa::path(
    get, path = "/v1/request-log", tag = "traffic", params(RequestQuery),
    responses((status = 200, description = "The newest", body = RequestLog), ReadProblems)
)]
async fn search_request_log(
    session: Authorized,
    Asked(query): Asked<RequestQuery>,
) -> Reply<RequestLog> {
    if query.watch.is_some() {
        return Err(malformed("watch is for /v1/requests".into()));
    }
    Ok(Json(session.request_log(query.minutes, query.id.clone(), query.into_filter()?).await?))
}

impl RequestQuery {
    fn into_filter(self) -> Result<RequestFilter, Problem> {
        let RequestQuery { status, slower_ms, path, distribution, address, rule, .. } = self;
        let expected = |key: &str, given: &str, example: &str| {
            malformed(format!("{key}: {given:?} given, expected one such as {example}"))
        };
        let status = status
            .map(|given| range(&given).ok_or_else(|| expected("status", &given, "404 or 5xx")));
        let address = address.map(|given| {
            Prefix::parse_or_address(given.trim())
                .map_err(|_| expected("address", &given, "203.0.113.7 or 2001:db8::/64"))
        });
        let wanted = Wanted {
            status: status.transpose()?,
            slower: Duration::from_millis(slower_ms),
            path: path.map(path_pattern).transpose()?,
        };
        Ok(RequestFilter { wanted, distribution, address: address.transpose()?, rule })
    }
}

fn malformed(detail: String) -> Problem {
    Problem::new(Fault::Malformed, detail)
}

/// The pattern for the path, if a whole URL was given.
fn path_pattern(given: PathPattern) -> Result<PathPattern, Invalid> {
    match given.as_str().contains("://") {
        true => PathPattern::parse(Url::parse(given.as_str())?.path.without_query()),
        false => Ok(given),
    }
}

/// The lowest and the highest status that `given` means.
fn range(given: &str) -> Option<(u16, u16)> {
    if let Some(class) = given.to_ascii_lowercase().strip_suffix("xx") {
        let class: u16 = class.parse().ok().filter(|class| (1..=5).contains(class))?;
        return Some((class * 100, class * 100 + 99));
    }
    let status = given.parse().ok().filter(|status| (100..=599).contains(status))?;
    Some((status, status))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_read_as_typed() {
        assert_eq!(range("5XX"), Some((500, 599)));
        for given in ["/img/*", "https://shop.example/img/*"] {
            let pattern = path_pattern(PathPattern::parse(given).unwrap()).unwrap();
            assert_eq!(pattern.as_str(), "/img/*");
        }
    }
}
