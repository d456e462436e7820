//! Remembers which guards of a site were set by hand, in the console or with `PUT`, so that
//! `shoal apply` asks before a file removes them. A tag of the site lists their digests.

use std::collections::BTreeSet;

use control::State;
use model::Distribution;
use model::resource::ResourceTags;

const TAG: &str = "shoal:manual-guards";
/// As many digests as fit into a tag.
const DIGESTS_MAX: usize = 36;

/// The tags for `site`, which is written by hand, in place of the `given` ones.
pub(crate) fn tags(
    state: &State,
    site: &Distribution,
    given: Option<ResourceTags>,
) -> Option<ResourceTags> {
    let stored = state.resource(&(&site.name).into());
    let known = stored.iter().filter_map(|it| it.document.as_distribution());
    let before: BTreeSet<_> = known.flat_map(|it| it.guards()).collect();
    let present = stored.map(|it| it.tags).unwrap_or_default();
    let guards = site.guards();
    let manual = guards.iter().filter(|it| !before.contains(*it) || is_manual(&present, it));
    let digests = Vec::from_iter(manual.map(|it| digest(it)).take(DIGESTS_MAX));
    if digests.is_empty() || !state.has_batches() {
        return given;
    }
    let mut tags = given.unwrap_or(present);
    tags.insert(TAG.to_owned(), digests.join(" "));
    Some(tags)
}

/// Whether `guard`, one of [`Distribution::guards`], was set by hand in the site with these `tags`.
pub fn is_manual(tags: &ResourceTags, guard: &str) -> bool {
    let digests = Vec::from_iter(tags.get(TAG).into_iter().flat_map(|it| it.split(' ')));
    digests.len() >= DIGESTS_MAX || digests.contains(&digest(guard).as_str())
}

fn digest(guard: &str) -> String {
    blake3::hash(guard.as_bytes()).to_hex()[..6].to_owned()
}
