//! Responses in HTML that need no origin.

use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use ports::Body;
use serve::Response;

pub(crate) const CONTENT_TYPE: &str = "text/html; charset=utf-8";

/// A page that is stored with its site.
pub(crate) fn stored(html: &str, method: &Method) -> Response {
    let headers = HeaderMap::from_iter([
        (header::CONTENT_TYPE, HeaderValue::from_static(CONTENT_TYPE)),
        (header::CONTENT_LENGTH, html.len().into()),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
    ]);
    let body = match *method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(html.to_owned().into()),
    };
    Response::new(StatusCode::OK, headers, body)
}

/// An error of this node for a browser. The `reason` may quote the request.
pub(crate) fn error(status: StatusCode, reason: &str, footer: &str) -> String {
    let mut reason = reason.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    reason.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    format!(
        r#"<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>{status}</title>
<body style="font-family: system-ui, sans-serif; max-width: 36em; margin: 15vh auto; padding: 1em">
<h1>{status}</h1>
<p>{reason}.</p>
<p style="overflow-wrap: anywhere"><small>{footer}</small></p>
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_stays_text() {
        let page = error(StatusCode::BAD_GATEWAY, "no <script>&", "");
        assert!(page.contains("<h1>502 Bad Gateway</h1>\n<p>No &lt;script&gt;&amp;.</p>\n"));
    }
}
