//! The two parsers, for `tests/fuzz`.

use http::HeaderMap;

use crate::lookup::normalized;
use crate::settings::{Action, Parsed, Settings};

/// What a folder without files does with a request.
#[derive(Debug)]
pub struct Verdict {
    /// Where a row redirects it.
    pub location: Option<String>,
    /// What the blocks give it.
    pub headers: HeaderMap,
    /// Whether it needs authentication.
    pub is_restricted: bool,
}

/// That for `target`, with these `_redirects` and `_headers`. `None` if one of the three is refused.
pub fn verdict(redirects: &str, headers: &str, target: &str) -> Option<Verdict> {
    let settings = Settings::after(None, Parsed::new(redirects, headers).ok()?);
    let url = normalized(target)?;
    let location = match settings.action("shop.example", &url, None) {
        Some(Action::Redirect(_, location)) => Some(location),
        Some(Action::Serve { .. }) | None => None,
    };
    let headers = settings.headers(&url, &mut |_, _| {});
    Some(Verdict { location, headers, is_restricted: settings.is_restricted(&url) })
}
