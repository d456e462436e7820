//! The canonical URL under the settings of a distribution. Viewers' requests, purges and the origin
//! all use it.
//!
//! [`Path::parse`] has already normalised percent-encoding and dot segments. Here slashes are
//! merged if the distribution says so, and a directory becomes its index file. Every node does
//! both before it selects a behavior and computes a key.

use model::{Distribution, Path};

/// The requested path, by which purges cover it.
pub fn asked(distribution: &Distribution, path: Path) -> Path {
    match distribution.merge_slashes {
        true => path.with_slashes_merged(),
        false => path,
    }
}

/// The path of the resource to serve: the default root object for `/`, the index file for a
/// directory, or else the requested path.
pub fn resource(distribution: &Distribution, asked: &Path) -> Path {
    match (&distribution.default_root_object, &distribution.index_file) {
        (Some(root), _) if asked.without_query() == "/" => root.path().with_query(asked.query()),
        (_, Some(index)) if let Some(directory) = asked.without_query().strip_suffix('/') => {
            let file = Path::parse(&[directory, index.path().as_str()].concat());
            file.map_or_else(|_| asked.clone(), |file| file.with_query(asked.query()))
        }
        _ => asked.clone(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::distribution;

    fn shop(merge_slashes: bool, root: Option<&str>) -> Distribution {
        let default_root_object = root.map(|root| root.to_owned().try_into().unwrap());
        Distribution { merge_slashes, default_root_object, ..distribution(Vec::new()) }
    }

    #[test]
    fn only_the_root_itself_has_a_root_object() {
        let shop = shop(false, Some("a/index.html"));
        for (asked, expect) in [
            ("/", "/a/index.html"),
            ("/?b", "/a/index.html?b"),
            ("/x/..", "/a/index.html"),
            ("/dir/", "/dir/"),
            ("//", "//"),
        ] {
            let found = resource(&shop, &Path::parse(asked).unwrap());
            assert_eq!(found.as_str(), expect, "{asked}");
        }
    }

    proptest! {
        #[test]
        fn resolving_twice_changes_nothing(path in "/[a/.%2F]{0,12}", merge in any::<bool>()) {
            let shop = shop(merge, Some("index.html"));
            let one = asked(&shop, Path::parse(&path).unwrap());
            prop_assert_eq!(asked(&shop, one.clone()), one.clone());
            let kept = resource(&shop, &one);
            prop_assert_eq!(resource(&shop, &kept), kept.clone());
            prop_assert_eq!(asked(&shop, kept.clone()), kept);
        }
    }
}
