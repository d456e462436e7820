//! Distributions in which one behavior has another origin. Making one takes longer than a hit, so
//! each thread keeps those for the origins that are chosen by their id.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use model::Distribution;
use policy::function::{ChosenOrigin, Flaw};

/// Distributions that a thread keeps.
const KEPT_MAX: usize = 256;

/// The address of a distribution, the index of a behavior, and that of an origin's id.
type Key = (usize, Option<usize>, usize);
/// The first keeps another distribution from getting the same address.
type Kept = (Weak<Distribution>, Arc<Distribution>);

thread_local! {
    static KEPT: RefCell<BTreeMap<Key, Kept>> = const { RefCell::new(BTreeMap::new()) };
}

/// `site` with `origin` for the behavior at `place`.
pub(super) fn get(
    site: &Arc<Distribution>,
    place: Option<usize>,
    origin: &ChosenOrigin,
) -> Result<Arc<Distribution>, Flaw> {
    let Some(index) = site.origin_ids().position(|id| Some(id) == origin.id()) else {
        return origin.within(site, place).map(Arc::new);
    };
    let key = (Arc::as_ptr(site).addr(), place, index);
    KEPT.with_borrow_mut(|all| {
        if let Some((_, kept)) = all.get(&key) {
            return Ok(kept.clone());
        }
        let made = Arc::new(origin.within(site, place)?);
        all.retain(|_, (source, _)| source.strong_count() > 0);
        if all.len() >= KEPT_MAX {
            all.pop_first();
        }
        all.insert(key, (Arc::downgrade(site), made.clone()));
        Ok(made)
    })
}
