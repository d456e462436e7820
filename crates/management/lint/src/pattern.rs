//! Compares path patterns with each other: `*` is any characters, `?` is one, and the leading slash
//! is optional.

use std::collections::BTreeSet;

/// Sets of positions that [`covers`] follows before it gives up. Patterns without `?` need few.
const STATES_MAX: usize = 64;

/// A character that no pattern has, so only wildcards match it.
const OTHER: u8 = 0;

/// The positions in a pattern that some text leads to, in order.
type State = Vec<usize>;

/// Whether `wide` matches every path that `narrow` matches. In doubt, it does not.
///
/// Runs `wide` on the paths that are hardest for it: those with [`OTHER`] for each wildcard.
pub fn covers(wide: &str, narrow: &str) -> bool {
    let wide = bytes(wide);
    let mut states = BTreeSet::from([closed(wide, vec![0])]);
    for token in bytes(narrow) {
        let read = |states: &BTreeSet<State>, byte| -> BTreeSet<State> {
            states.iter().map(|state| step(wide, state, byte)).collect()
        };
        match token {
            b'*' => {
                let mut new = states.clone();
                while !new.is_empty() && states.len() <= STATES_MAX {
                    new = read(&new, OTHER);
                    new.retain(|state| states.insert(state.clone()));
                }
            }
            b'?' => states = read(&states, OTHER),
            literal => states = read(&states, *literal),
        }
        if states.len() > STATES_MAX || states.contains(&State::new()) {
            return false;
        }
    }
    states.iter().all(|state| state.contains(&wide.len()))
}

/// Whether some path matches both.
pub fn overlap(one: &str, two: &str) -> bool {
    common_path(one, two).is_some()
}

/// A path that matches both.
pub(crate) fn common_path(one: &str, two: &str) -> Option<String> {
    let (one, two) = (bytes(one), bytes(two));
    // For the positions in both that some text leads to: the positions before, and the character.
    let mut reached = vec![vec![None; two.len() + 2]; one.len() + 2];
    reached[0][0] = Some((0, 0, None));
    for (i, j) in (0..=one.len()).flat_map(|i| (0..=two.len()).map(move |j| (i, j))) {
        match (one.get(i).copied(), two.get(j).copied()) {
            _ if reached[i][j].is_none() => {}
            (a @ Some(b'*'), b) | (a, b @ Some(b'*')) => {
                // A star that ends takes a character only if the other one takes it too.
                let read = |own: Option<u8>| own.filter(|it| *it != b'*' || a == b);
                reached[i + 1][j] = Some((i, j, read(a)));
                reached[i][j + 1] = Some((i, j, read(b)));
            }
            (Some(a), Some(b)) if a == b || a == b'?' || b == b'?' => {
                reached[i + 1][j + 1] = Some((i, j, Some(if a == b'?' { b } else { a })));
            }
            _ => {}
        }
    }
    let mut path = Vec::new();
    let mut at = (one.len(), two.len());
    while at != (0, 0) {
        let (i, j, byte) = reached[at.0][at.1]?;
        path.extend(byte.map(|it| if b"*?".contains(&it) { 'a' } else { char::from(it) }));
        at = (i, j);
    }
    Some(['/'].iter().chain(path.iter().rev()).collect())
}

fn bytes(pattern: &str) -> &[u8] {
    pattern.strip_prefix('/').unwrap_or(pattern).as_bytes()
}

fn step(pattern: &[u8], state: &State, byte: u8) -> State {
    let next = state.iter().filter_map(|at| match pattern.get(*at)? {
        b'*' => Some(*at),
        token => (*token == b'?' || *token == byte).then_some(at + 1),
    });
    closed(pattern, next.collect())
}

/// Adds the positions after stars, which may match nothing. Drops those before the last star that
/// is reached, since it matches whatever they would.
fn closed(pattern: &[u8], mut state: State) -> State {
    if let Some(star) = state.iter().rev().copied().find(|at| pattern.get(*at) == Some(&b'*')) {
        let after = star + pattern[star..].iter().take_while(|token| **token == b'*').count();
        state.retain(|at| *at > after);
        state.splice(0..0, [after - 1, after]);
    }
    state.dedup();
    state
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches(pattern: &[u8], path: &[u8]) -> bool {
        match (pattern, path) {
            ([], _) => path.is_empty(),
            ([b'*', rest @ ..], _) => (0..=path.len()).any(|skip| matches(rest, &path[skip..])),
            ([token, rest @ ..], [byte, tail @ ..]) => {
                (*token == b'?' || token == byte) && matches(rest, tail)
            }
            (_, []) => false,
        }
    }

    /// All texts of up to six characters, with one that the patterns lack.
    fn paths() -> Vec<Vec<u8>> {
        let path = |length, number: usize| -> Vec<u8> {
            (0..length).map(|place| b"abx"[number / 3usize.pow(place) % 3]).collect()
        };
        (0..=6).flat_map(|length| (0..3usize.pow(length)).map(move |n| path(length, n))).collect()
    }

    proptest! {
        #[test]
        fn comparisons_agree_with_trying_all_paths(one in "[ab*?]{0,4}", two in "[ab*?]{0,4}") {
            let of_two = paths().into_iter().filter(|path| matches(two.as_bytes(), path));
            let by_one: Vec<bool> = of_two.map(|path| matches(one.as_bytes(), &path)).collect();
            prop_assert_eq!(covers(&one, &two), !by_one.contains(&false));
            prop_assert_eq!(overlap(&one, &two), by_one.contains(&true));
        }
    }

    #[test]
    fn comparison_gives_up_above_the_state_limit() {
        let pattern = |marks| format!("{}a", "?".repeat(marks));
        let is_covered =
            |marks| covers(&format!("*{}", pattern(marks)), &format!("*{}", pattern(marks)));
        assert!(is_covered(STATES_MAX - 1));
        assert!(!is_covered(STATES_MAX));
    }
}
