//! Sends the replacements of a zone in as few requests as their size allows.

use std::collections::VecDeque;
use std::ops::Range;

use dns_records::{Error, Replacement};

use crate::Call;

/// Further requests of one call that look for the names at fault. A credential that may write nothing
/// must not use up the rate limit.
const SPLITS_MAX: usize = 20;

/// How a provider takes replacements.
pub(crate) trait Batches: Sync {
    /// How much of a request `replacement` takes, and how much one has.
    fn size(&self, replacement: &Replacement) -> (usize, usize);
    /// Sends one request, which has all its effects or none.
    fn send<'a>(&'a self, batch: &'a [&'a Replacement]) -> Call<'a, Option<String>>;
}

/// A request that is refused is sent again in halves, so that one name does not block the others.
pub(crate) async fn send_all(
    provider: &dyn Batches,
    all: &[&Replacement],
) -> Vec<Result<Option<String>, Error>> {
    let mut open = VecDeque::<Range<usize>>::new();
    let mut room = 0_usize;
    for (at, replacement) in all.iter().enumerate() {
        let (size, size_max) = provider.size(replacement);
        match open.back_mut() {
            Some(last) if size <= room => last.end += 1,
            _ => {
                open.push_back(at..at + 1);
                room = size_max;
            }
        }
        room = room.saturating_sub(size);
    }
    let mut results = vec![Ok(()); all.len()];
    let mut last_change = None;
    let mut splits = 0;
    while let Some(batch) = open.pop_front() {
        match provider.send(&all[batch.clone()]).await {
            Ok(change) => last_change = change,
            Err(Error::Refused(_)) if batch.len() > 1 && splits < SPLITS_MAX => {
                splits += 1;
                let middle = batch.start.midpoint(batch.end);
                open.extend([batch.start..middle, middle..batch.end]);
            }
            Err(error @ Error::Refused(_)) => results[batch].fill(Err(error)),
            // The others would wait as long.
            Err(error) => {
                open.drain(..).chain([batch]).for_each(|it| results[it].fill(Err(error.clone())))
            }
        }
    }
    // The changes of a zone propagate in their order.
    results.into_iter().map(|it| it.map(|()| last_change.clone())).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use dns_records::{Listing, Purpose};
    use futures_util::FutureExt;

    use super::*;

    /// Takes 100 names at once, and refuses those that begin with its text.
    struct Refusing(&'static str, AtomicUsize);

    impl Batches for Refusing {
        fn size(&self, _: &Replacement) -> (usize, usize) {
            (2, 200)
        }

        fn send<'a>(&'a self, batch: &'a [&'a Replacement]) -> Call<'a, Option<String>> {
            assert!(batch.len() <= 100);
            self.1.fetch_add(1, Ordering::Relaxed);
            let is_refused = batch.iter().any(|it| it.from.set.name.starts_with(self.0));
            async move { if is_refused { Err(Error::refused("no")) } else { Ok(None) } }.boxed()
        }
    }

    #[test]
    fn a_refused_name_fails_alone_and_refusals_cost_few_requests() {
        let all = Vec::from_iter((0..500).map(|it| Replacement {
            from: Listing::empty(Purpose::Addresses.at(format!("{it:03}")), String::new()),
            to: Vec::new(),
            details: Default::default(),
        }));
        for (refused, failures, requests_max) in [("none", 0, 5), ("317", 1, 19), ("", 500, 45)] {
            let provider = Refusing(refused, AtomicUsize::new(0));
            let results = send_all(&provider, &Vec::from_iter(&all)).now_or_never().unwrap();
            assert_eq!(results.iter().filter(|it| it.is_err()).count(), failures);
            assert!(provider.1.into_inner() <= requests_max, "{refused}");
        }
    }
}
