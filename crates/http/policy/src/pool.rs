//! The cookie that keeps a viewer on one member of a pool.
//!
//! It is the edge's own: no cache and no origin sees it. Between tiers, a [`mark`] takes its place.

use http::HeaderValue;
use model::origin::Balance;
use model::{CacheBehavior, CacheKey, Distribution, Host, Origin, RequestHeaders, Secret};

use crate::cookies;
use crate::verdict::Scheme;

/// Stands for a member between tiers.
pub fn mark(member: &Origin) -> u64 {
    CacheKey::of(&[b"member", member.id.as_bytes()]).ring_point()
}

/// Stands for the member with this `mark` in a cookie. Viewers cannot compute it.
pub fn cookie_value(secret: &Secret, site: &Distribution, mark: u64) -> u64 {
    let mac = secret.mac("pool cookie 1", &[site.name.as_str().as_bytes(), &mark.to_le_bytes()]);
    u128::from_le_bytes(mac) as u64
}

/// The name of the cookie for the pool of `behavior`, if it has one.
pub fn cookie_name(site: &Distribution, behavior: &CacheBehavior) -> Option<String> {
    sticky(site).find(|(id, _)| *id == behavior.target_origin_id).map(|(_, name)| name)
}

/// Removes the cookies of all pools of `site`, and returns the value of the one called `wanted`.
pub fn take(
    site: &Distribution,
    wanted: Option<&str>,
    headers: &mut RequestHeaders,
) -> Option<u64> {
    let mark = wanted.and_then(|name| cookies::values(headers, name).find_map(read));
    sticky(site).for_each(|(_, name)| cookies::remove(headers, &name));
    mark
}

/// The `Set-Cookie` with this `value`. It lasts until the browser is closed. Login and payment
/// providers send viewers back with a cross-site `POST`, and `SameSite=None` needs `Secure`.
pub fn set_cookie(name: &str, value: u64, scheme: Scheme) -> HeaderValue {
    let secure = if scheme == Scheme::Https { "; SameSite=None; Secure" } else { "" };
    let line = format!("{name}={value:016x}; Path=/; HttpOnly{secure}");
    HeaderValue::try_from(line).expect("letters and digits")
}

/// Whether a browser may have a cookie although it has sent none: it submits another site's form
/// over plain HTTP. A new cookie would replace that one.
pub fn may_be_withheld(scheme: Scheme, host: &Host, headers: &RequestHeaders) -> bool {
    let is_own = |origin: &HeaderValue| {
        let authority = origin.to_str().ok().and_then(|it| it.strip_prefix("http://"));
        authority.is_some_and(|it| Host::parse(it).is_ok_and(|it| it == *host))
    };
    scheme == Scheme::Http
        && crate::accept::is_navigation(headers)
        && headers.get(http::header::ORIGIN).is_some_and(|origin| !is_own(origin))
}

fn read(value: &[u8]) -> Option<u64> {
    u64::from_str_radix(std::str::from_utf8(value).ok()?, 16).ok()
}

/// The ids of the pools that have a cookie, with its name.
fn sticky(site: &Distribution) -> impl Iterator<Item = (&str, String)> {
    let groups = site.origin_groups.iter().filter(|group| group.balance == Some(Balance::Cookie));
    groups.map(|group| {
        let hash = CacheKey::of(&[group.id.as_bytes()]).ring_point() >> 40;
        (group.id.as_str(), format!("shoal_pool_{hash:06x}"))
    })
}
