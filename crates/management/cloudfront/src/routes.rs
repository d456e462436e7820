//! Finds the operation of a request, checks the right that it needs, and writes errors as XML.

use futures_util::future::BoxFuture;
use http::{HeaderName, Method};
use manage::Session;
use model::Right;
use serde_json::json;

use crate::call::{Call, Request, Response, decode, ok, with_header};
use crate::error::{Error, Result};
use crate::id;
use crate::operation::simple::{self, Simple};
use crate::operation::{
    aliases, distributions, functions, invalidations, monitoring, real_time_logs, tags,
};
use crate::shape::{
    CachePolicyConfig, DistributionConfig, EncryptionConfig, EncryptionProfileConfig,
    KeyGroupConfig, OriginAccessControlConfig, OriginAccessIdentityConfig,
    OriginRequestPolicyConfig, PublicKeyConfig, ResponseHeadersPolicyConfig,
};

/// How the path of every operation begins.
pub const PREFIX: &str = "/2020-05-31/";
const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");

/// Carries out a request in the name of `session`.
pub fn answer<'a>(session: &'a Session, request: &'a Request) -> BoxFuture<'a, Result<Response>> {
    Box::pin(async move {
        let path = request.uri().path().strip_prefix(PREFIX).unwrap_or_default();
        let segments: Vec<String> = path.trim_end_matches('/').split('/').map(decode).collect();
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        right(request.method(), &segments).map_or(Ok(()), |right| session.require(right))?;
        let call = Call { session, state: session.state(), request };
        let response = route(&call, request.method().as_str(), &segments).await?;
        Ok(with_header(response, REQUEST_ID, &id::uuid(session.host.dice())))
    })
}

/// The response for `error`. Its request id is made of `random`.
pub fn error_response(error: &Error, random: u128) -> Response {
    let (status, id) = (error.status(), id::uuid(random));
    let side = if status.is_server_error() { "Receiver" } else { "Sender" };
    let error = json!({ "Type": side, "Code": error.code, "Message": error.message });
    let mut response = ok("ErrorResponse", &json!({ "Error": error, "RequestId": id }));
    *response.status_mut() = status;
    with_header(response, REQUEST_ID, &id)
}

/// `None` where any token will do: whoever may purge must be able to wait for that.
fn right(method: &Method, path: &[&str]) -> Option<Right> {
    match (method.as_str(), path) {
        ("GET", ["distribution", _, "invalidation", ..]) => None,
        ("POST", ["distribution", _, "invalidation"]) => Some(Right::Purge),
        ("GET", _) | ("POST", ["get-realtime-log-config" | "distributionsByRealtimeLogConfig"]) => {
            Some(Right::Read)
        }
        _ => Some(Right::Write),
    }
}

async fn route(call: &Call<'_>, method: &str, path: &[&str]) -> Result<Response> {
    use distributions::list_users;
    match (method, path) {
        (_, ["distribution", rest @ ..]) => distribution(call, method, rest).await,
        (_, ["function", rest @ ..]) => function(call, method, rest).await,
        (_, ["cache-policy", rest @ ..]) => kind::<CachePolicyConfig>(call, method, rest).await,
        (_, ["origin-request-policy", rest @ ..]) => {
            kind::<OriginRequestPolicyConfig>(call, method, rest).await
        }
        (_, ["response-headers-policy", rest @ ..]) => {
            kind::<ResponseHeadersPolicyConfig>(call, method, rest).await
        }
        (_, ["public-key", rest @ ..]) => kind::<PublicKeyConfig>(call, method, rest).await,
        (_, ["key-group", rest @ ..]) => kind::<KeyGroupConfig>(call, method, rest).await,
        (_, ["origin-access-control", rest @ ..]) => {
            kind::<OriginAccessControlConfig>(call, method, rest).await
        }
        (_, ["origin-access-identity", "cloudfront", rest @ ..]) => {
            kind::<OriginAccessIdentityConfig>(call, method, rest).await
        }
        ("POST", ["distributions", id, "monitoring-subscription"]) => {
            monitoring::create(call, id).await
        }
        ("GET", ["distributions", id, "monitoring-subscription"]) => monitoring::get(call, id),
        ("DELETE", ["distributions", id, "monitoring-subscription"]) => {
            monitoring::delete(call, id).await
        }
        (_, ["field-level-encryption", rest @ ..]) => {
            kind::<EncryptionConfig>(call, method, rest).await
        }
        (_, ["field-level-encryption-profile", rest @ ..]) => {
            kind::<EncryptionProfileConfig>(call, method, rest).await
        }
        ("GET", ["realtime-log-config"]) => real_time_logs::list(call),
        ("POST", ["realtime-log-config"]) => real_time_logs::create(call).await,
        ("PUT", ["realtime-log-config"]) => real_time_logs::update(call).await,
        ("POST", ["get-realtime-log-config"]) => real_time_logs::get(call),
        ("POST", ["delete-realtime-log-config"]) => real_time_logs::delete(call).await,
        ("POST", ["distributionsByRealtimeLogConfig"]) => real_time_logs::list_users(call).await,
        ("GET", ["distributionsByCachePolicyId", id]) => list_users::<CachePolicyConfig>(call, id),
        ("GET", ["distributionsByOriginRequestPolicyId", id]) => {
            list_users::<OriginRequestPolicyConfig>(call, id)
        }
        ("GET", ["distributionsByResponseHeadersPolicyId", id]) => {
            list_users::<ResponseHeadersPolicyConfig>(call, id)
        }
        ("GET", ["distributionsByKeyGroupId", id]) => list_users::<KeyGroupConfig>(call, id),
        ("GET", ["conflicting-alias"]) => aliases::conflicting(call),
        ("GET", ["tagging"]) => tags::list(call),
        ("POST", ["tagging"]) => tags::change(call).await,
        _ => unsupported(call),
    }
}

async fn distribution(call: &Call<'_>, method: &str, path: &[&str]) -> Result<Response> {
    match (method, path) {
        ("GET", []) => distributions::list(call).await,
        ("POST", []) => distributions::create(call).await,
        ("GET", [id]) => distributions::get(call, id).await,
        ("DELETE", [id]) => simple::delete::<DistributionConfig>(call, id).await,
        ("GET", [id, "config"]) => simple::get_config::<DistributionConfig>(call, id),
        ("PUT", [id, "config"]) => distributions::update(call, id).await,
        ("PUT", [id, "associate-alias"]) => aliases::associate(call, id).await,
        ("GET", [id, "invalidation"]) => invalidations::list(call, id).await,
        ("POST", [id, "invalidation"]) => invalidations::create(call, id).await,
        ("GET", [id, "invalidation", own]) => invalidations::get(call, id, own).await,
        _ => unsupported(call),
    }
}

async fn function(call: &Call<'_>, method: &str, path: &[&str]) -> Result<Response> {
    match (method, path) {
        ("GET", []) => functions::list(call),
        ("POST", []) => functions::create(call).await,
        ("GET", [name]) => functions::get(call, name),
        ("PUT", [name]) => functions::update(call, name).await,
        ("DELETE", [name]) => functions::delete(call, name).await,
        ("GET", [name, "describe"]) => functions::describe(call, name),
        ("POST", [name, "publish"]) => functions::publish(call, name).await,
        ("POST", [name, "test"]) => functions::test(call, name).await,
        _ => unsupported(call),
    }
}

async fn kind<C: Simple>(call: &Call<'_>, method: &str, path: &[&str]) -> Result<Response> {
    match (method, path, C::IS_UPDATED_AT_CONFIG) {
        ("GET", [], _) => simple::list::<C>(call),
        ("POST", [], _) => simple::create::<C>(call).await,
        ("GET", [id], _) => simple::get::<C>(call, id),
        ("GET", [id, "config"], _) => simple::get_config::<C>(call, id),
        ("PUT", [id], false) | ("PUT", [id, "config"], true) => simple::update::<C>(call, id).await,
        ("DELETE", [id], _) => simple::delete::<C>(call, id).await,
        _ => unsupported(call),
    }
}

fn unsupported(call: &Call<'_>) -> Result<Response> {
    let (method, path) = (call.request.method(), call.request.uri().path());
    let message = format!("Shoal does not have {method} {path}: see docs/guides/cloudfront-api.md");
    Err(Error::new("UnsupportedOperation", message))
}
