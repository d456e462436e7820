//! Which behavior a path may have had before a change of its site.

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;

/// The pairs of a behavior of `old` and one of `new` that may cover the same path.
pub(crate) fn behavior_transitions<'a>(
    old: &'a Distribution,
    new: &'a Distribution,
) -> Vec<(&'a CacheBehavior, &'a CacheBehavior)> {
    let before = in_order(old);
    let after = in_order(new);
    let mut pairs = Vec::new();
    for (at, new) in after.iter().enumerate() {
        pairs.extend(predecessors(&before, &after, at).map(|old| (old, *new)));
    }
    pairs
}

/// The behaviors in `before` of all paths that `after[at]` may get.
pub(crate) fn predecessors<'a>(
    before: &[&'a CacheBehavior],
    after: &[&CacheBehavior],
    at: usize,
) -> impl Iterator<Item = &'a CacheBehavior> {
    let precedes = |list: &[&CacheBehavior], other: &CacheBehavior| {
        list.iter().any(|it| it.path_pattern == other.path_pattern)
    };
    let olds = before.iter().enumerate().filter(move |(index, old)| {
        may_overlap(pattern(old), pattern(after[at]))
            && !precedes(&after[..at], old)
            && !precedes(&before[..*index], after[at])
    });
    olds.map(|(_, old)| *old)
}

pub(crate) fn in_order(site: &Distribution) -> Vec<&CacheBehavior> {
    site.cache_behaviors.iter().chain([&site.default_cache_behavior]).collect()
}

pub(crate) fn pattern(behavior: &CacheBehavior) -> &str {
    behavior.path_pattern.as_ref().map_or("", |pattern| pattern.as_str())
}

/// False only if no path matches both patterns, by their literal beginnings and ends.
fn may_overlap(one: &str, other: &str) -> bool {
    fn agree(one: impl Iterator<Item = u8>, other: impl Iterator<Item = u8>) -> bool {
        let literal = one.zip(other).take_while(|(one, other)| *one != b'*' && *other != b'*');
        literal.into_iter().all(|(one, other)| one == other || one == b'?' || other == b'?')
    }
    let [one, other] = [one, other].map(|it| it.strip_prefix('/').unwrap_or(it).bytes());
    agree(one.clone(), other.clone()) && agree(one.rev(), other.rev())
}
