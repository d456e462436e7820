//! A copy that was fetched for a rewritten request notes the viewer's URL, so that commands which
//! count, list or erase copies by URL find it. Whether it is purged does not depend on that: the
//! gate takes the URLs from each request.

use model::fields::stored;
use model::{Attributes, Object};

/// The URLs that are noted in `object`.
pub(crate) fn urls(object: &Object) -> impl Iterator<Item = Attributes> {
    let paths = stored::rewritten_from(&object.head.headers);
    paths.map(|path| Attributes { path, ..object.attributes.as_ref().clone() })
}
