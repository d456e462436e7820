//! What follows from the address and the cookies of a connection, which its requests repeat.
//!
//! A browser sends the same cookies for all files of a page. So each thread keeps the last result
//! for some connections, with all that it depends on. It is never compared with another viewer's.

use std::cell::RefCell;
use std::ptr;
use std::sync::{Arc, Weak};

use http::header::{AUTHORIZATION, COOKIE};
use http::{HeaderName, HeaderValue};
use model::{Distribution, Viewer};
use ports::Channel;

use crate::request::ViewerRequest;
use crate::{advice, headers};

/// Connections for which a thread keeps results.
const SLOTS: usize = 64;
/// Bytes of the longest `Cookie` that is kept.
const COOKIE_BYTES_MAX: usize = 4 * 1024;

thread_local! {
    static KNOWN: RefCell<[Option<Box<Known>>; SLOTS]> =
        const { RefCell::new([const { None }; SLOTS]) };
}

struct Known {
    connection: u64,
    viewer: Viewer,
    address: Option<HeaderValue>,
    cookies: Option<Cookies>,
}

struct Cookies {
    /// It keeps another distribution from getting the same place in memory.
    site: Weak<Distribution>,
    /// The address of the behavior within `site`.
    behavior: usize,
    sent: HeaderValue,
    /// What takes the place of `sent`, if any cookie is ignored.
    replacement: Option<Option<HeaderValue>>,
    hash: Option<u32>,
}

/// The lines that [`headers::ignore_cookies`] has replaced, and the result of [`advice::viewer`].
type Ignored = (Vec<(HeaderName, HeaderValue)>, Option<u32>);

/// The viewer's address as a header's value.
pub(crate) fn address(channel: Channel, viewer: Viewer) -> Option<HeaderValue> {
    match connection(channel) {
        Some(connection) => with(connection, viewer, |known| known.address.clone()),
        None => policy::proxies::spelled(viewer),
    }
}

/// Removes the cookies that the site ignores.
pub(crate) fn ignore_cookies(request: &mut ViewerRequest) -> Ignored {
    let headers = &request.headers;
    let has_one_line = headers.len() == headers.keys_len() && !headers.may_have(&AUTHORIZATION);
    match connection(request.channel).zip(request.viewer) {
        Some((connection, viewer)) if has_one_line && headers.may_have(&COOKIE) => {
            with(connection, viewer, |known| as_before(&mut known.cookies, request))
        }
        Some(_) | None => anew(request),
    }
}

fn anew(request: &mut ViewerRequest) -> Ignored {
    (headers::ignore_cookies(request), advice::viewer(request))
}

fn as_before(before: &mut Option<Cookies>, request: &mut ViewerRequest) -> Ignored {
    let line = request.headers.get(COOKIE).filter(|line| line.len() <= COOKIE_BYTES_MAX);
    let Some(line) = line else { return anew(request) };
    let site = &request.resolved.distribution;
    let behavior = ptr::from_ref(request.behavior()).addr();
    if let Some(before) = before
        && before.site.as_ptr() == Arc::as_ptr(site)
        && before.behavior == behavior
        && before.sent == line
    {
        let sent = match before.replacement.clone() {
            Some(Some(kept)) => request.headers.insert(COOKIE, kept),
            Some(None) => request.headers.remove(COOKIE),
            None => None,
        };
        return (sent.map_or_else(Vec::new, |line| vec![(COOKIE, line)]), before.hash);
    }
    // The line itself would keep the connection's buffer in memory.
    let sent = HeaderValue::from_bytes(line.as_bytes()).ok();
    let site = Arc::downgrade(site);
    let (lines, hash) = anew(request);
    let replacement = (!lines.is_empty()).then(|| request.headers.get(COOKIE).cloned());
    *before = sent.map(|sent| Cookies { site, behavior, sent, replacement, hash });
    (lines, hash)
}

/// The number of a connection that belongs to one viewer.
fn connection(channel: Channel) -> Option<u64> {
    channel.id.filter(|_| !channel.is_from_proxy).map(u64::from)
}

#[inline]
fn with<T>(connection: u64, viewer: Viewer, then: impl FnOnce(&mut Known) -> T) -> T {
    KNOWN.with_borrow_mut(|all| {
        let slot = &mut all[connection as usize % SLOTS];
        slot.take_if(|known| known.connection != connection || known.viewer != viewer);
        then(slot.get_or_insert_with(|| {
            let address = policy::proxies::spelled(viewer);
            Box::new(Known { connection, viewer, address, cookies: None })
        }))
    })
}
