//! Header fields as functions see them, and what comes of their changes. Cookies are apart.

use http::header::{COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::function::Flaw;
use crate::function::table::{One, Table};

/// Adds the wanted `headers` to `table`, unless functions do not see them.
pub(super) fn show(
    headers: &HeaderMap,
    is_wanted: &dyn Fn(&HeaderName) -> bool,
    table: &mut Table,
) {
    for (name, value) in headers {
        if is_wanted(name) && !is_hidden(name.as_str()) {
            table.add(name.as_str(), text(value));
        }
    }
}

/// The header fields after a function, which got them as `before` and returned them as `now`.
pub(super) fn changed(
    headers: &HeaderMap,
    (before, now): (&Table, &Table),
    read_only: &[&str],
) -> Result<HeaderMap, Flaw> {
    let mut next = headers.clone();
    for (name, _) in before.differences(now).filter(|(name, _)| !read_only.contains(name)) {
        next.remove(name);
    }
    write(now, before, headers, read_only, &mut next)?;
    Ok(next)
}

/// A value as text.
pub(super) fn text(value: &HeaderValue) -> One {
    One { value: String::from_utf8_lossy(value.as_bytes()).into_owned(), attributes: None }
}

/// Adds the fields that are not as `before` to `next`. One that only has its name in other letter case
/// keeps its bytes.
fn write(
    now: &Table,
    before: &Table,
    headers: &HeaderMap,
    read_only: &[&str],
    next: &mut HeaderMap,
) -> Result<(), Flaw> {
    for (given, entry) in now.differences(before) {
        let lower = given.to_ascii_lowercase();
        let old = before.get(&lower);
        if read_only.contains(&lower.as_str()) {
            if old.is_some_and(|old| old != entry) {
                return Err(Flaw::ReadOnly(format!("the header {lower}")));
            }
            continue;
        }
        if is_hidden(&lower) {
            return Err(Flaw::Forbidden(lower));
        }
        let invalid = || Flaw::Invalid(format!("the header {given:?}"));
        let name = HeaderName::try_from(&lower).map_err(|_| invalid())?;
        if name == COOKIE || name == SET_COOKIE {
            return Err(Flaw::Forbidden(lower));
        }
        if old == Some(entry) {
            headers.get_all(&name).iter().for_each(|value| _ = next.append(&name, value.clone()));
            continue;
        }
        for One { value, .. } in entry.values(old) {
            next.append(&name, HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?);
        }
    }
    Ok(())
}

/// Whether functions neither see nor set a field.
fn is_hidden(name: &str) -> bool {
    // CloudFront's guide, "Restrictions on all edge functions": disallowed headers.
    const NAMES: [&str; 25] = [
        "connection",
        "expect",
        "keep-alive",
        "proxy-authenticate",
        "proxy-authorization",
        "proxy-connection",
        "trailer",
        "upgrade",
        "x-accel-buffering",
        "x-accel-charset",
        "x-accel-limit-rate",
        "x-accel-redirect",
        "x-amzn-auth",
        "x-amzn-cf-billing",
        "x-amzn-cf-id",
        "x-amzn-cf-xff",
        "x-amzn-errortype",
        "x-amzn-fle-profile",
        "x-amzn-header-count",
        "x-amzn-header-order",
        "x-amzn-lambda-integration-tag",
        "x-amzn-requestid",
        "x-cache",
        "x-forwarded-proto",
        "x-real-ip",
    ];
    const PREFIXES: [&str; 2] = ["x-amz-cf-", "x-edge-"];
    // Without it, a request could go round in circles.
    name == "cdn-loop"
        || NAMES.contains(&name)
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
