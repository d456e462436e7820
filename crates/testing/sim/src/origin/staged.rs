//! The site that is changed by rollouts, and its origins. All have the same content, and each says
//! its name in a header. A version adds the name of its origin in another one.

use std::sync::Arc;

use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue, StatusCode};
use model::policy::response_headers::CustomHeader;
use model::{Distribution, FieldName, FieldValue, Host};
use ports::{Body, OriginAnswer, OriginError};
use serde_json::json;

use super::{Origin, X_VERSION};

pub(crate) const NAME: &str = "staged";
pub(crate) const HOST: &str = "staged.example";
/// The origin that never answers.
pub(crate) const BROKEN: &str = "broken";
/// The directory that viewers ask for, and the one that some versions rewrite it to.
pub(crate) const PAGES: &str = "/pages/";
pub(crate) const MOVED: &str = "/moved/";
pub(crate) const X_ORIGIN: &str = "x-origin";
pub(crate) const X_CONFIGURED: &str = "x-configured";

/// The version with this origin. Those that differ only in `number` share their copies. With
/// an odd one, it rewrites the pages.
pub(crate) fn distribution(origin: &str, number: usize) -> Distribution {
    let name = NAME.parse().expect("a DNS label");
    let mut site = Distribution::of_origin(name, &format!("http://{origin}")).expect("a URL");
    site.aliases = vec![Host::parse(HOST).expect("a host")];
    let header = |name, value: &str| CustomHeader {
        header: FieldName::parse(name).expect("a token"),
        value: FieldValue::parse(value).expect("printable ASCII"),
        wins: true,
    };
    site.default_cache_behavior.response_headers_policy.custom_headers =
        vec![header(X_CONFIGURED, origin), header("x-number", &number.to_string())];
    if !number.is_multiple_of(2) {
        let rule =
            json!({ "when": { "path": format!("{PAGES}*") }, "rewrite": format!("{MOVED}$1") });
        site.rules = serde_json::from_value(json!([rule])).expect("a rule");
    }
    site
}

pub(super) async fn answer(
    origin: Arc<Origin>,
    node: usize,
    name: String,
) -> Result<OriginAnswer, OriginError> {
    let way = origin.distance(node);
    origin.setting.clock.sleep(way).await;
    let content = origin.setting.history.write().staged.content;
    origin.setting.clock.sleep(way).await;
    if name == BROKEN {
        return Err(OriginError::Unreachable("refused".into()));
    }
    let mut headers = HeaderMap::new();
    headers.insert(X_VERSION, HeaderValue::from(content));
    headers.insert(X_ORIGIN, HeaderValue::try_from(name).expect("a host"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("max-age=600"));
    Ok(OriginAnswer { status: StatusCode::OK, headers, body: Body::Empty })
}
