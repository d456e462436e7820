//! Finds responses that are kept for nobody although they are the same for everybody.

use model::evidence::Obstacle;

use crate::sameness::{PAIRS_MIN, Pairs, pairs};
use crate::trace::Request;

/// The pairs that show that nobody gets a response of his own, if all do. Only requests count that
/// different viewers have sent, or viewers whom the origin cannot tell apart.
pub(crate) fn common(
    fetches: &[&Request],
    obstacle: Obstacle,
    key: impl Fn(&Request) -> u64,
) -> Option<Pairs> {
    let held = fetches.iter().filter(|fetch| fetch.seen.shelf_life.obstacle == Some(obstacle));
    let held: Vec<&Request> = held.copied().collect();
    let mut found = Pairs::default();
    pairs(&held, key, |one, two, is_same| {
        let [one, two] = [one, two].map(|fetch| fetch.seen.viewer);
        if one != two || one == 0 || !is_same {
            found.count(is_same);
        }
    });
    (found.all() >= PAIRS_MIN && found.different == 0).then_some(found)
}
