//! A copy that was fetched for a rewritten request notes the viewer's URL, so that commands which
//! count, list or erase copies by URL find it. Whether it is purged does not depend on that: the
//! gate takes the URLs from each request.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::{Attributes, Object, Path};
use ports::resolved::Resolved;

/// The header of a stored head that has the paths. It never leaves the node.
pub(crate) static REWRITTEN_FROM: HeaderName = HeaderName::from_static("shoal-rewritten-from");

/// Notes in the `headers` of a copy the paths that were rewritten to `resolved`.
pub(crate) fn note(resolved: &Resolved, headers: &mut HeaderMap) {
    let paths: Vec<&str> = resolved.earlier_paths().map(Path::as_str).collect();
    let value = HeaderValue::try_from(paths.join(" ")).expect("paths are printable");
    headers.insert(&REWRITTEN_FROM, value);
}

/// The URLs that are noted in `object`.
pub(crate) fn urls(object: &Object) -> impl Iterator<Item = Attributes> {
    let noted = object.head.headers.get(&REWRITTEN_FROM).and_then(|it| str::from_utf8(it).ok());
    let paths =
        noted.into_iter().flat_map(|it| it.split(' ')).filter_map(|it| Path::parse(it).ok());
    paths.map(|path| Attributes { path, ..object.attributes.as_ref().clone() })
}
