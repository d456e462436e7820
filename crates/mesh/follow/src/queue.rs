//! A queue for work that is done in batches.
//!
//! Each caller adds one piece of work, and waits for its own answer.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::future::{Either, select};
use parking_lot::Mutex;

use crate::signal::Signal;

/// The waiting work, the oldest first.
pub(crate) struct Queue<W, A> {
    waiting: Mutex<VecDeque<Waiting<W, A>>>,
    changed: Signal,
}

/// A piece of work, and the place for its answer.
pub(crate) struct Waiting<W, A> {
    pub(crate) work: W,
    answer: Arc<Mutex<Option<A>>>,
}

/// Why a caller got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unanswered {
    /// The queue is full.
    Full,
    /// The timeout is over. The work may still be done.
    Late,
}

impl<W, A> Default for Queue<W, A> {
    fn default() -> Self {
        Queue { waiting: Mutex::default(), changed: Signal::default() }
    }
}

impl<W, A> Queue<W, A> {
    /// Adds `work`, unless `max` pieces are waiting already, and waits for its answer until
    /// `timeout`.
    pub(crate) async fn bring(
        &self,
        work: W,
        max: usize,
        timeout: impl Future<Output = ()> + Unpin,
    ) -> Result<A, Unanswered> {
        let answer = Arc::default();
        {
            let mut waiting = self.waiting.lock();
            if waiting.len() >= max {
                return Err(Unanswered::Full);
            }
            waiting.push_back(Waiting { work, answer: Arc::clone(&answer) });
        }
        self.changed.notify();
        match select(self.changed.until(|| answer.lock().take()), timeout).await {
            Either::Left((answer, _)) => Ok(answer),
            Either::Right(_) => Err(Unanswered::Late),
        }
    }

    /// Waits for work. Takes the oldest piece, and as many after it as together `fit`, by their
    /// number and size.
    pub(crate) async fn next(
        &self,
        size: impl Fn(&W) -> usize,
        fit: impl Fn(usize, usize) -> bool,
    ) -> Vec<Waiting<W, A>> {
        let take = || {
            let (mut waiting, mut total) = (self.waiting.lock(), 0);
            let sizes = waiting.iter().map(|one| size(&one.work)).enumerate();
            let count = sizes.take_while(|(before, size)| {
                total += size;
                fit(before + 1, total)
            });
            let least = count.count().max(1).min(waiting.len());
            (least > 0).then(|| waiting.drain(..least).collect())
        };
        self.changed.until(take).await
    }

    /// Gives each caller its answer.
    pub(crate) fn answer(&self, answers: impl Iterator<Item = (Waiting<W, A>, A)>) {
        answers.for_each(|(waiting, answer)| *waiting.answer.lock() = Some(answer));
        self.changed.notify();
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;

    use super::*;

    type Numbers = Queue<usize, usize>;

    fn bring(queue: &Numbers, work: usize) -> Result<usize, Unanswered> {
        queue.bring(work, 6, ready(())).now_or_never().expect("its time is over at once")
    }

    /// Up to three, whose sum is no more than 10.
    fn next(queue: &Numbers) -> Option<Vec<Waiting<usize, usize>>> {
        queue.next(|work| *work, |count, sum| count <= 3 && sum <= 10).now_or_never()
    }

    #[test]
    fn what_fits_is_done_together_and_one_piece_of_any_size() {
        let queue = Numbers::default();
        assert!(next(&queue).is_none());
        for work in [4, 6, 1, 99, 1, 1] {
            assert_eq!(bring(&queue, work), Err(Unanswered::Late));
        }
        assert_eq!(bring(&queue, 1), Err(Unanswered::Full));
        for expect in [&[4, 6][..], &[1], &[99], &[1, 1]] {
            let taken = next(&queue).unwrap();
            assert_eq!(taken.iter().map(|one| one.work).collect::<Vec<_>>(), expect);
        }
        for _ in 0..4 {
            assert_eq!(bring(&queue, 0), Err(Unanswered::Late));
        }
        assert_eq!(next(&queue).unwrap().len(), 3);
    }

    #[test]
    fn everybody_hears_its_own_answer() {
        let queue = Numbers::default();
        let mut waiting = [1, 2].map(|work| queue.bring(work, 2, pending()).boxed());
        assert!(waiting.iter_mut().all(|one| one.now_or_never().is_none()));
        let taken = next(&queue).unwrap();
        queue.answer(taken.into_iter().map(|one| {
            let answer = one.work * 10;
            (one, answer)
        }));
        assert_eq!(waiting.map(|one| one.now_or_never()), [Some(Ok(10)), Some(Ok(20))]);
    }
}
