//! The names of fields that browsers and proxies send with most requests.
//!
//! `HeaderName::from_bytes` converts every name to lower case, and allocates for those that it does
//! not know. The usual spellings of these names need neither.

use http::HeaderName;

macro_rules! common {
    ($($lower:literal | $title:literal,)*) => {
        /// The name that is spelled so, if it is a common one.
        pub(super) fn request_name(spelled: &[u8]) -> Option<HeaderName> {
            match spelled {
                $($lower | $title => Some(const { named($lower) }),)*
                _ => None,
            }
        }

        #[test]
        fn both_spellings_stand_for_their_name() {
            for spelled in [$(&$lower[..], $title,)*] {
                assert_eq!(request_name(spelled), HeaderName::from_bytes(spelled).ok());
            }
        }
    };
}

common! {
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

const fn named(lower: &'static [u8]) -> HeaderName {
    let Ok(lower) = str::from_utf8(lower) else { panic!("a name is ASCII") };
    HeaderName::from_static(lower)
}
