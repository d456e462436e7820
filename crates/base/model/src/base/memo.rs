//! The latest results of a pure function of a few short strings, for one thread.

use xxhash_rust::xxh3::xxh3_64;

/// Longer arguments are not kept.
const ARGUMENT_BYTES_MAX: usize = 256;

/// Up to `SLOTS` results of a function with `N` arguments. A new one replaces the one in its slot.
pub struct Memo<T, const N: usize, const SLOTS: usize>(Box<[Slot<T, N>; SLOTS]>);

struct Slot<T, const N: usize> {
    /// It is compared first, so that the time says nothing about the bytes of other arguments.
    hash: u64,
    arguments: [Vec<u8>; N],
    result: Option<T>,
}

impl<T, const N: usize, const SLOTS: usize> Default for Memo<T, N, SLOTS> {
    fn default() -> Self {
        let empty = || Slot { hash: 0, arguments: [const { Vec::new() }; N], result: None };
        Memo(Box::new(std::array::from_fn(|_| empty())))
    }
}

impl<T: Clone, const N: usize, const SLOTS: usize> Memo<T, N, SLOTS> {
    /// The result of `compute`, which must depend on nothing but `arguments`.
    #[inline]
    pub fn get(&mut self, arguments: [&[u8]; N], compute: impl FnOnce() -> T) -> T {
        if arguments.iter().any(|argument| argument.len() > ARGUMENT_BYTES_MAX) {
            return compute();
        }
        let hash = arguments.iter().fold(0_u64, |hash, it| hash.rotate_left(21) ^ xxh3_64(it));
        let slot = &mut self.0[hash as usize % SLOTS];
        if let Some(result) = &slot.result
            && slot.hash == hash
            && slot.arguments == arguments
        {
            return result.clone();
        }
        let result = compute();
        slot.hash = hash;
        for (kept, argument) in slot.arguments.iter_mut().zip(arguments) {
            argument.clone_into(kept);
        }
        slot.result.insert(result).clone()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_result_is_that_of_its_own_arguments(
            calls in prop::collection::vec(("[ab]{0,2}", "[ab]{0,2}"), 0..60),
        ) {
            let mut memo = Memo::<String, 2, 4>::default();
            for (one, two) in calls {
                let joined = || format!("{one}|{two}");
                prop_assert_eq!(memo.get([one.as_bytes(), two.as_bytes()], joined), joined());
            }
        }
    }

    #[test]
    fn only_a_result_of_short_arguments_is_kept() {
        let mut memo = Memo::<u8, 1, 4>::default();
        for (bytes, second) in [(ARGUMENT_BYTES_MAX, 1), (ARGUMENT_BYTES_MAX + 1, 2)] {
            let argument = vec![b'a'; bytes];
            assert_eq!([1, 2].map(|call| memo.get([&argument], || call)), [1, second]);
        }
    }
}
