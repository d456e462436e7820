//! Waits for several futures, with code that is compiled once.

use futures_util::FutureExt;
use futures_util::future::{self, BoxFuture};

/// Like [`future::join_all`], which compiles 40 kB for each type of future. This one boxes each
/// future instead, and is for code that requests do not run through.
pub fn join_all<'a, F>(futures: impl IntoIterator<Item = F>) -> BoxFuture<'a, Vec<F::Output>>
where
    F: Future<Output: Send> + Send + 'a,
{
    let futures = Vec::from_iter(futures);
    Box::pin(async move {
        let mut outputs = Vec::new();
        outputs.resize_with(futures.len(), || None);
        let mut boxed = Vec::new();
        for (future, output) in futures.into_iter().zip(&mut outputs) {
            boxed.push(async move { *output = Some(future.await) }.boxed());
        }
        join_boxed(boxed).await;
        outputs.into_iter().flatten().collect()
    })
}

fn join_boxed(futures: Vec<BoxFuture<'_, ()>>) -> BoxFuture<'_, Vec<()>> {
    future::join_all(futures).boxed()
}

#[cfg(test)]
mod tests {
    use futures_util::future::{pending, ready};

    use super::*;

    #[test]
    fn outputs_have_the_order_of_their_futures() {
        let outputs = [Some(2), None, Some(1)];
        assert_eq!(join_all(outputs.map(ready)).now_or_never().unwrap(), outputs);
    }

    #[test]
    fn a_future_runs_while_an_earlier_one_waits() {
        let mut has_run = false;
        let futures = [pending().boxed(), async { has_run = true }.boxed()];
        assert_eq!(join_all(futures).now_or_never(), None);
        assert!(has_run);
    }
}
