//! Why a response is not cached, and what would change that.

use caching::{Unstorable, Why};
use model::explanation::NotCached;
use model::limits::OBJECT_BYTES_MAX;
use policy::bypass::Match;
use ports::Account;
use ports::account::Verdict;
use serve::Credentials;

use crate::decision::PassReason;

/// For a request that is passed.
pub(super) fn passed(reason: PassReason) -> NotCached {
    let remedy = match reason {
        PassReason::WebSocket
        | PassReason::Method
        | PassReason::Body
        | PassReason::ConnectionAuth => None,
        PassReason::Bypass(Match::Rule) => Some("narrow the `when` of that rule"),
        PassReason::Bypass(_) => Some("remove it from the behavior's `bypass`"),
        PassReason::CachingDisabled => return unstorable(Unstorable::Disabled),
        PassReason::AsSent => Some("a GET of the whole object, without conditions, is cached"),
        PassReason::Uncacheable => {
            Some("send the request again: this response could have been stored")
        }
        PassReason::NotShared => {
            Some("raise cache_policy.collapse_timeout_ms, if the origin is slow")
        }
    };
    NotCached {
        reason: reason.as_str().to_owned(),
        cause: reason.cause().to_owned(),
        remedy: remedy.map(str::to_owned),
    }
}

/// For the last response to requests of this `class`.
pub(super) fn remembered(class: Credentials, reason: Unstorable) -> NotCached {
    let requests = match class {
        Credentials::None => "",
        Credentials::Cookie => "for requests with a cookie, ",
        Credentials::Authorization => "for requests with Authorization, ",
    };
    let not_cached = unstorable(reason);
    NotCached { cause: format!("{requests}{}", not_cached.cause), ..not_cached }
}

/// For a request that has got its response.
pub(super) fn after(account: &Account) -> Option<NotCached> {
    let is_fetched = matches!(account.verdict, Verdict::Forwarded(_) | Verdict::Revalidated(_));
    if !is_fetched || account.stored || account.fault.is_some() {
        return None;
    }
    let is_detail = |word: &str| account.detail == Some(word);
    if let Some(reason) = Unstorable::ALL.into_iter().find(|it| is_detail(it.as_str())) {
        return Some(unstorable(reason));
    }
    let bypasses = [Match::Path, Match::Cookie, Match::Header, Match::Query, Match::Rule];
    if let Some(matched) = bypasses.into_iter().find(|it| is_detail(it.as_str())) {
        return Some(passed(PassReason::Bypass(matched)));
    }
    match account.verdict {
        _ if is_detail(PassReason::AsSent.as_str()) => Some(passed(PassReason::AsSent)),
        Verdict::Forwarded(Why::Bypass) => Some(passed(PassReason::Uncacheable)),
        Verdict::Forwarded(_) => Some(NotCached {
            reason: "not-stored".into(),
            cause: format!(
                "it has more than {} MiB and no slices, memory is short, or a purge covered it",
                OBJECT_BYTES_MAX >> 20
            ),
            remedy: Some("for large files, have the origin serve ranges with a strong ETag".into()),
        }),
        _ => None,
    }
}

fn unstorable(reason: Unstorable) -> NotCached {
    let (cause, remedy) = match reason {
        Unstorable::Method => ("only responses to GET are stored", None),
        Unstorable::Disabled => (
            "the cache policy has a maximum TTL of 0",
            Some("choose another cache_policy, or raise its max_ttl_seconds"),
        ),
        Unstorable::Partial => (
            "the origin sent a part (206) that cannot be stored as slices",
            Some("have the origin send a strong ETag or Last-Modified with ranges"),
        ),
        Unstorable::Status => (
            "its status is not cached without a TTL",
            Some(
                "send Cache-Control: s-maxage, or set default_ttl_seconds with status_codes in \
                 origin_responses",
            ),
        ),
        Unstorable::NoStore => (
            "the response or the request has Cache-Control: no-store",
            Some("if it is the same for everybody, send Cache-Control: s-maxage instead"),
        ),
        Unstorable::Private => (
            "the response has Cache-Control: private",
            Some("if it is the same for everybody, send Cache-Control: s-maxage instead"),
        ),
        Unstorable::Authorization => (
            "the request has credentials, and the response is not known to be the same without",
            Some(
                "if all viewers may get it, send Cache-Control: public, and set \
                 cache_policy.share_if_public; or put Authorization in cache_policy.headers",
            ),
        ),
        Unstorable::VaryAny => (
            "the response has Vary: *, or an invalid Vary",
            Some("have the origin name in Vary the headers that it uses"),
        ),
        Unstorable::VaryTooMany => (
            "the response depends on too many request headers",
            Some(
                "shorten its Vary, or list headers that the origin does not use in ignore_headers",
            ),
        ),
        Unstorable::SetCookie => (
            "the response has Set-Cookie",
            Some(
                "stop that at the origin; or, if the page is the same for everybody, set \
                 cache_policy.set_cookie = \"strip\" in its behavior",
            ),
        ),
        Unstorable::Cookie => (
            "the request has a cookie, and the response is not known to be the same without",
            Some(
                "it is cached once a request without the cookie has got the same; if the origin \
                 does not read the cookie, list it in ignore_cookies",
            ),
        ),
        Unstorable::Tags => (
            "the response has too many tags, or an invalid one",
            Some("correct its Surrogate-Key or Cache-Tag"),
        ),
        Unstorable::MissingFile => (
            "the origin has sent a page or a 404 in place of a versioned file",
            Some("check that the release at the origin has this file"),
        ),
        Unstorable::Endless => {
            ("the response is a live stream, which would be replayed from its start", None)
        }
        Unstorable::NeverFresh => (
            "the response has no TTL, and neither ETag nor Last-Modified",
            Some("send Cache-Control: s-maxage, or set cache_policy.default_ttl_seconds"),
        ),
    };
    NotCached {
        reason: reason.as_str().to_owned(),
        cause: cause.to_owned(),
        remedy: remedy.map(str::to_owned),
    }
}
