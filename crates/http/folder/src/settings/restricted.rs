//! The paths that have `Basic-Auth` or `Role=`.

use std::collections::{BTreeMap, BTreeSet};

use model::fields::folder::spellings;
use model::redirect_list::leading_name;
use model::{Path, Wildcard, percent};

/// Wildcards for decoded paths in lower case, by the text before their first `*`.
#[derive(Default)]
pub(super) struct Restricted {
    by_start: BTreeMap<Vec<u8>, BTreeSet<Vec<u8>>>,
    start_lengths: BTreeSet<usize>,
}

impl Restricted {
    /// Restricts at least all that `source` may match, even if it is no valid source.
    pub(super) fn add(&mut self, source: &str) {
        let (_, _, path) = model::url::split(source);
        let path = if source.contains("://") { path } else { source };
        let segments = path.split('?').next().unwrap_or_default().split('/');
        let segments = segments.filter(|it| !it.is_empty()).map(with_stars);
        let wildcard = format!("/{}", Vec::from_iter(segments).join("/"));
        let wildcard = percent::decode(wildcard.as_bytes()).to_ascii_lowercase();
        let start = wildcard.split(|byte| *byte == b'*').next().unwrap_or_default();
        self.start_lengths.insert(start.len());
        self.by_start.entry(start.to_vec()).or_default().insert(wildcard);
    }

    /// Whether only authenticated viewers may have `url`, in any spelling.
    pub(super) fn covers(&self, url: &Path) -> bool {
        let is_match = |path: &str| {
            let path = percent::decode(path.trim_end_matches('/').as_bytes()).to_ascii_lowercase();
            self.matches(&path) || self.matches(&[&path[..], b"/"].concat())
        };
        !self.by_start.is_empty() && spellings(url.without_query()).iter().any(|it| is_match(it))
    }

    fn matches(&self, path: &[u8]) -> bool {
        let starts = self.start_lengths.range(..=path.len()).map(|length| &path[..*length]);
        let mut wildcards = starts.filter_map(|start| self.by_start.get(start)).flatten();
        wildcards.any(|it| Wildcard::Star.matches(it, path))
    }
}

/// `segment` with a `*` for all that may be a placeholder.
fn with_stars(segment: &str) -> String {
    let mut parts = segment.split(':');
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |text, part| match leading_name(part) {
        "" if !text.is_empty() => text + ":" + part,
        "" => "*".to_owned(),
        name => text + "*" + &part[name.len()..],
    })
}
