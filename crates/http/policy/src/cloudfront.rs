//! CloudFront's headers, for distributions with `cloudfront_headers`. Tools search for these words.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE;
use http::header::{USER_AGENT, VIA};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Version};
use model::NodeName;
use sha2::{Digest, Sha256, Sha512};

/// Names a request, for its viewer, the origin, functions and logs.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-cf-id");
const POP: HeaderName = HeaderName::from_static("x-amz-cf-pop");
const X_CACHE: HeaderName = HeaderName::from_static("x-cache");

/// The `User-Agent` that the origin gets if the viewer's is not sent.
pub(crate) const US: HeaderValue = HeaderValue::from_static("Shoal");

/// The id of a request: 56 characters of Base64.
pub fn request_id(random: u128) -> HeaderValue {
    let text = BASE64_URL_SAFE.encode(&Sha512::digest(random.to_le_bytes())[..40]);
    HeaderValue::try_from(text).expect("Base64 is a header value")
}

/// Names CloudFront in a request that `node` sends to an origin, in place of the last `Via`.
pub fn mark_request(node: &NodeName, headers: &mut HeaderMap) {
    if headers.get(USER_AGENT).is_none_or(|agent| agent == US) {
        headers.insert(USER_AGENT, HeaderValue::from_static("Amazon CloudFront"));
    }
    replace_via(node, Version::HTTP_11, headers);
}

/// The same in a response of `node` to the viewer of the request `id`.
pub fn mark_response(
    (node, id): (&NodeName, HeaderValue),
    (version, status): (Version, StatusCode),
    headers: &mut HeaderMap,
) {
    let own = headers.get(X_CACHE).and_then(|it| it.to_str().ok()?.strip_suffix(" from shoal"));
    if let Some(Ok(value)) = own.map(|own| x_cache(own, status).try_into()) {
        headers.insert(X_CACHE, value);
    }
    replace_via(node, version, headers);
    headers.insert(POP, HeaderValue::try_from(node.as_str()).expect("a node name is a DNS label"));
    headers.insert(REQUEST_ID, id);
}

fn x_cache(own: &str, status: StatusCode) -> String {
    let result = match own {
        _ if own.starts_with("Function") => own,
        _ if status >= StatusCode::BAD_REQUEST => "Error",
        // Without an origin, only this node can have redirected.
        "Error" if status.is_redirection() => "Redirect",
        _ => own,
    };
    format!("{result} from cloudfront")
}

fn replace_via(node: &NodeName, version: Version, headers: &mut HeaderMap) {
    let version = match version {
        Version::HTTP_2 => "2.0",
        Version::HTTP_3 => "3.0",
        _ => "1.1",
    };
    let host = hex::encode(&Sha256::digest(node.as_str())[..16]);
    let own = HeaderValue::try_from(format!("{version} {host}.cloudfront.net (CloudFront)"));
    let mut lines: Vec<_> = headers.get_all(VIA).iter().cloned().collect();
    lines.pop_if(|line| line.as_bytes().ends_with(b".shoal"));
    headers.remove(VIA);
    lines.into_iter().chain(own).for_each(|line| _ = headers.append(VIA, line));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn x_cache_has_cloudfronts_results() {
        for (own, status, expected) in [
            ("Hit", 200, "Hit"),
            ("Miss", 302, "Miss"),
            ("Hit", 404, "Error"),
            ("Error", 301, "Redirect"),
            ("FunctionGeneratedResponse", 403, "FunctionGeneratedResponse"),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(x_cache(own, status), format!("{expected} from cloudfront"));
        }
    }

    #[test]
    fn via_of_others_is_kept() {
        let mut headers = HeaderMap::new();
        headers.append(VIA, HeaderValue::from_static("1.1 varnish"));
        headers.append(VIA, HeaderValue::from_static("1.1 edge.shoal"));
        let of = (&"edge".parse().unwrap(), request_id(1));
        mark_response(of, (Version::HTTP_2, StatusCode::OK), &mut headers);
        let lines: Vec<_> = headers.get_all(VIA).iter().map(|it| it.to_str().unwrap()).collect();
        assert!(matches!(lines[..], ["1.1 varnish", own] if own.starts_with("2.0 ")), "{lines:?}");
        assert_eq!(headers[REQUEST_ID].len(), 56);
    }
}
