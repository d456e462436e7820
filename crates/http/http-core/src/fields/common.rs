//! The names of fields that most requests and responses have.
//!
//! `HeaderName::from_bytes` converts every name to lower case, and allocates for those that it does
//! not know. The usual spellings of these names need neither.

use http::HeaderName;

macro_rules! common {
    ($function:ident, $test:ident: $($lower:literal | $title:literal,)*) => {
        /// The name that is spelled so, if it is a common one.
        pub(super) fn $function(spelled: &[u8]) -> Option<HeaderName> {
            match spelled {
                $($lower | $title => Some(const { named($lower) }),)*
                _ => None,
            }
        }

        #[test]
        fn $test() {
            for spelled in [$(&$lower[..], $title,)*] {
                assert_eq!($function(spelled), HeaderName::from_bytes(spelled).ok());
            }
        }
    };
}

common! {
    request_name, both_spellings_stand_for_their_name_in_requests:
    b"accept" | b"Accept",
    b"accept-encoding" | b"Accept-Encoding",
    b"accept-language" | b"Accept-Language",
    b"cache-control" | b"Cache-Control",
    b"connection" | b"Connection",
    b"cookie" | b"Cookie",
    b"host" | b"Host",
    b"if-modified-since" | b"If-Modified-Since",
    b"if-none-match" | b"If-None-Match",
    b"origin" | b"Origin",
    b"priority" | b"Priority",
    b"referer" | b"Referer",
    b"sec-ch-ua" | b"Sec-Ch-Ua",
    b"sec-ch-ua-mobile" | b"Sec-Ch-Ua-Mobile",
    b"sec-ch-ua-platform" | b"Sec-Ch-Ua-Platform",
    b"sec-fetch-dest" | b"Sec-Fetch-Dest",
    b"sec-fetch-mode" | b"Sec-Fetch-Mode",
    b"sec-fetch-site" | b"Sec-Fetch-Site",
    b"sec-fetch-user" | b"Sec-Fetch-User",
    b"upgrade-insecure-requests" | b"Upgrade-Insecure-Requests",
    b"user-agent" | b"User-Agent",
    b"x-forwarded-for" | b"X-Forwarded-For",
    b"x-forwarded-proto" | b"X-Forwarded-Proto",
}

common! {
    response_name, both_spellings_stand_for_their_name_in_responses:
    b"accept-ranges" | b"Accept-Ranges",
    b"cache-control" | b"Cache-Control",
    b"connection" | b"Connection",
    b"content-encoding" | b"Content-Encoding",
    b"content-length" | b"Content-Length",
    b"content-type" | b"Content-Type",
    b"date" | b"Date",
    b"etag" | b"ETag",
    b"expires" | b"Expires",
    b"keep-alive" | b"Keep-Alive",
    b"last-modified" | b"Last-Modified",
    b"referrer-policy" | b"Referrer-Policy",
    b"server" | b"Server",
    b"set-cookie" | b"Set-Cookie",
    b"strict-transport-security" | b"Strict-Transport-Security",
    b"transfer-encoding" | b"Transfer-Encoding",
    b"vary" | b"Vary",
    b"x-content-type-options" | b"X-Content-Type-Options",
    b"x-frame-options" | b"X-Frame-Options",
    b"x-powered-by" | b"X-Powered-By",
    b"x-request-id" | b"X-Request-Id",
}

const fn named(lower: &'static [u8]) -> HeaderName {
    let Ok(lower) = str::from_utf8(lower) else { panic!("a name is ASCII") };
    HeaderName::from_static(lower)
}
