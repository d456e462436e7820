//! Requests that an origin's own signature may cover, with their method, range and conditions: S3's
//! has all of these.

use http::header::AUTHORIZATION;
use model::{Path, RequestHeaders};

use crate::rules::headers::has_credentials;

/// Whether a request has an `Authorization` that no rule has checked, or a signature in its query.
/// Those that the edge has checked are no longer in `path`.
pub fn is_signed_for_origin(path: &Path, headers: &RequestHeaders) -> bool {
    let names = path.query().into_iter().flat_map(|query| query.split('&'));
    let mut names = names.filter_map(|pair| Some(pair.split_once('=')?.0));
    headers.contains_key(AUTHORIZATION) && !has_credentials(headers) || names.any(is_signature)
}

/// Whether an image's parameters may be taken out of the URL of a request with `headers`.
/// Most kinds of `Authorization` sign it.
pub fn is_unsigned_image(path: &Path, headers: &RequestHeaders) -> bool {
    let scheme = headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok()?.split(' ').next());
    let is_plain = scheme
        .is_some_and(|it| ["basic", "bearer"].iter().any(|plain| it.eq_ignore_ascii_case(plain)));
    // Drupal resizes these itself, and has a hash in `h`.
    let is_drupal_style =
        path.query().is_some_and(|it| it.split('&').any(|it| it.starts_with("itok=")));
    let unsigned = RequestHeaders::default();
    !is_drupal_style && !is_signed_for_origin(path, if is_plain { &unsigned } else { headers })
}

/// `X-Amz-Signature` and `X-Goog-Signature`, Azure's `sig`, Swift's `temp_url_sig`, and their like.
fn is_signature(name: &str) -> bool {
    let last_word = name.rsplit(['-', '_']).next().unwrap_or(name);
    ["signature", "sig"].iter().any(|word| last_word.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_of_object_stores_are_recognized_by_their_names() {
        let is_signed = |target| {
            is_signed_for_origin(&Path::parse(target).unwrap(), &RequestHeaders::default())
        };
        for target in ["/a?X-Amz-Signature=1", "/a?b=c&sig=1", "/?Signature=1", "/?temp_url_sig=1"]
        {
            assert!(is_signed(target), "{target}");
        }
        for target in ["/signature", "/a?design=1", "/a?q=signature", "/a?signature"] {
            assert!(!is_signed(target), "{target}");
        }
    }
}
