//! What a stored head says besides the origin's headers. Released caches and protocols have these
//! as further fields, whose names only this module knows.

use http::{HeaderMap, HeaderName, HeaderValue};

use super::{Fields, remove_where};
use crate::url::Path;

/// Stands for `Referer` and all `Sec-*` headers among those that select a copy. It is never sent.
pub const CONTEXT: HeaderName = HeaderName::from_static("shoal-context");

/// Directives for Shoal alone, as a targeted field (RFC 9213) that goes before all others. A folder
/// sends it if its `_headers` give lifetimes, which are for browsers and further caches.
pub static OWN_CACHE_CONTROL: HeaderName = HeaderName::from_static("shoal-lifetime");

/// Marks a file that is the same whatever credentials a request has. A folder names it as an option
/// of `Connection`, which no proxy passes on. It ends at the node that has asked the folder.
pub static IMPERSONAL: HeaderName = HeaderName::from_static("shoal-impersonal");

static IMPLICIT_VARY: HeaderName = HeaderName::from_static("shoal-vary");
static REWRITTEN_FROM: HeaderName = HeaderName::from_static("shoal-rewritten-from");
static TEMPLATE: HeaderName = HeaderName::from_static("shoal-esi");
static POOL_MEMBER: HeaderName = HeaderName::from_static("shoal-member");
static TARGET_URL: HeaderName = HeaderName::from_static("shoal-target");
static ANONYMOUS: HeaderName = HeaderName::from_static("shoal-anonymous");

/// The member of a pool that has sent a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolMember {
    /// As `policy::pool::mark` names it.
    pub mark: u64,
    /// Whether the member that the request named is up, and has only failed this request.
    pub is_substitute: bool,
}

/// What is known about a response to an anonymous request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anonymous {
    /// It may differ for any credential.
    Uncompared,
    /// It was the same for a cookie or `Authorization`.
    Compared,
}

impl Anonymous {
    fn of(value: &[u8]) -> Anonymous {
        if value == b"compared" { Anonymous::Compared } else { Anonymous::Uncompared }
    }
}

/// Whether `name` is one of these fields.
#[inline]
pub fn is_internal(name: &HeaderName) -> bool {
    name.as_str().starts_with("shoal-")
        && [
            &IMPLICIT_VARY,
            &REWRITTEN_FROM,
            &TEMPLATE,
            &POOL_MEMBER,
            &TARGET_URL,
            &ANONYMOUS,
            &OWN_CACHE_CONTROL,
            &IMPERSONAL,
        ]
        .contains(&name)
}

/// Removes all of them: from what an origin or a function sends, and from what a viewer gets.
#[inline]
pub fn remove_internal(response: &mut HeaderMap) {
    remove_where(response, is_internal);
}

/// The names of the request headers that select the response, although `Vary` lacks them.
#[inline]
pub fn implicit_vary(response: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    response.get_all(&IMPLICIT_VARY).into_iter().map(HeaderValue::as_bytes)
}

/// Replaces these by `names`.
pub fn set_implicit_vary(response: &mut HeaderMap, names: &[HeaderName]) {
    response.remove(&IMPLICIT_VARY);
    for (at, name) in names.iter().enumerate() {
        if !names[..at].contains(name) {
            response.append(&IMPLICIT_VARY, name.clone().into());
        }
    }
}

/// The paths that were rewritten to the copy's own when it was fetched.
pub fn rewritten_from(copy: &Fields) -> impl Iterator<Item = Path> {
    let paths = copy.get(&REWRITTEN_FROM).and_then(|it| str::from_utf8(it).ok());
    paths.into_iter().flat_map(|it| it.split(' ')).filter_map(|it| Path::parse(it).ok())
}

/// Replaces these by `paths`.
pub fn set_rewritten_from(response: &mut HeaderMap, paths: &[&Path]) {
    if paths.is_empty() {
        response.remove(&REWRITTEN_FROM);
        return;
    }
    let paths = Vec::from_iter(paths.iter().map(|path| path.as_str())).join(" ");
    response.insert(&REWRITTEN_FROM, HeaderValue::try_from(paths).expect("paths are printable"));
}

/// The member of a pool that the response is from.
pub fn pool_member(response: &HeaderMap) -> Option<PoolMember> {
    let (mark, role) = response.get(&POOL_MEMBER)?.to_str().ok()?.split_once(' ')?;
    Some(PoolMember { mark: u64::from_str_radix(mark, 16).ok()?, is_substitute: role == "1" })
}

/// Notes that.
pub fn set_pool_member(response: &mut HeaderMap, PoolMember { mark, is_substitute }: PoolMember) {
    let value = format!("{mark:x} {}", u8::from(is_substitute));
    response.insert(&POOL_MEMBER, HeaderValue::try_from(value).expect("digits are printable"));
}

/// Removes that, and returns it.
pub fn take_pool_member(response: &mut HeaderMap) -> Option<PoolMember> {
    pool_member(response).inspect(|_| drop(response.remove(&POOL_MEMBER)))
}

/// Notes the hash of the URL for which the target of a redirect has sent or confirmed the response.
pub fn set_target_url(response: &mut HeaderMap, hash: HeaderValue) {
    response.insert(&TARGET_URL, hash);
}

/// That hash.
pub fn target_url(response: &HeaderMap) -> Option<&HeaderValue> {
    response.get(&TARGET_URL)
}

/// Notes that the response is one to an anonymous request, and does not answer all others.
pub fn set_anonymous(response: &mut HeaderMap, kind: Anonymous) {
    let value = if kind == Anonymous::Compared { "compared" } else { "1" };
    response.insert(&ANONYMOUS, HeaderValue::from_static(value));
}

/// That note.
pub fn anonymous(response: &HeaderMap) -> Option<Anonymous> {
    response.get(&ANONYMOUS).map(|value| Anonymous::of(value.as_bytes()))
}

/// The same for a copy.
pub fn anonymous_copy(copy: &Fields) -> Option<Anonymous> {
    copy.get(&ANONYMOUS).map(Anonymous::of)
}

/// Whether the response is an ESI template.
pub fn is_template(response: &HeaderMap) -> bool {
    response.contains_key(&TEMPLATE)
}

/// Makes it one.
pub fn set_template(response: &mut HeaderMap) {
    response.insert(&TEMPLATE, HeaderValue::from_static("1"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_their_released_forms() {
        let paths = ["/a", "/b?c"].map(|path| Path::parse(path).unwrap());
        let mut response = HeaderMap::new();
        set_implicit_vary(&mut response, &[CONTEXT, http::header::ORIGIN, CONTEXT]);
        set_rewritten_from(&mut response, &paths.each_ref());
        set_template(&mut response);
        let lines = response.iter().map(|(name, value)| (name.as_str(), value.to_str().unwrap()));
        let released = [
            ("shoal-vary", "shoal-context"),
            ("shoal-vary", "origin"),
            ("shoal-rewritten-from", "/a /b?c"),
            ("shoal-esi", "1"),
        ];
        assert_eq!(Vec::from_iter(lines), released);
        assert_eq!(Vec::from_iter(rewritten_from(&Fields::pack(&response))), paths);
        remove_internal(&mut response);
        assert!(response.is_empty());
    }
}
