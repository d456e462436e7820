//! Next.js's `/_next/image?url=…`, which is a second URL for every image of a site.

use model::{Path, percent, url};

use crate::readings::{self, Readings};

const PATH: &str = "/_next/image";

/// A request that an origin may take for `/_next/image`, with a path of the same site in `url`.
#[derive(Debug, PartialEq, Eq)]
pub struct NextjsUrl {
    /// That path with its query; `None` if there are several, of which the origin may take any.
    pub source: Option<String>,
    /// Whether it is spelled as Next.js does, with a source that cannot be another host. Edges
    /// answer no other.
    pub is_exact: bool,
}

/// What `path` asks of Next.js's optimizer, if anything.
pub fn nextjs_url(path: &Path) -> Option<NextjsUrl> {
    let query = path.query()?;
    let is_exact = path.without_query().strip_prefix(PATH).is_some_and(|it| matches!(it, "" | "/"));
    let is_reading = |reading: &[u8]| {
        reading.strip_suffix(b"/").unwrap_or(reading).eq_ignore_ascii_case(PATH.as_bytes())
    };
    let is_similar = || match readings::plain(path.as_str()) {
        Some(plain) => is_reading(plain.as_bytes()),
        None => Readings::of_path(path).any(is_reading),
    };
    if !is_exact && !is_similar() {
        return None;
    }
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let values = pairs.filter(|(name, _)| percent::decode(name.as_bytes()) == b"url");
    let decode = |value: &str| percent::decode(value.replace('+', " ").as_bytes());
    let targets: Vec<_> = values.map(|(_, value)| url::escape(&decode(value), b" ")).collect();
    let is_exact = is_exact && !targets.iter().any(|it| it.starts_with("//"));
    let source = targets.first().filter(|it| targets.iter().all(|other| other == *it)).cloned();
    targets.iter().any(|it| it.starts_with('/')).then_some(NextjsUrl { source, is_exact })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(target: &str) -> Option<NextjsUrl> {
        nextjs_url(&Path::parse(target).unwrap())
    }

    #[test]
    fn nextjs_source_is_a_path_of_the_same_site() {
        let source = read("/_next/image?w=64&url=%2Fa+%C3%A4.jpg%3Fv%3D1").unwrap().source;
        assert_eq!(source.unwrap(), "/a%20%C3%A4.jpg?v=1");
        for query in ["url=https%3A%2F%2Fa.example%2Fa.jpg", "w=64"] {
            assert_eq!(read(&format!("/_next/image?{query}")), None);
        }
        assert_eq!(read("/_next/image?url=http://a&url=/b").unwrap().source, None);
    }

    #[test]
    fn other_spellings_are_recognized() {
        for path in ["//_next/image", "/_next%2Fimage/", "/_NEXT/image"] {
            let expected = NextjsUrl { source: Some("/a".into()), is_exact: false };
            assert_eq!(read(&format!("{path}?url=/a")), Some(expected));
        }
        assert!(!read("/_next/image?url=%2F%2Fa.example").unwrap().is_exact);
        assert_eq!(read("/_next/images?url=/a"), None);
    }
}
