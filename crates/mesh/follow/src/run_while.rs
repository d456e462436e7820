//! Runs background futures while waiting for another one.

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::FuturesUnordered;

/// Runs `main` to its end, and `others` in the meantime.
pub(crate) async fn run_while<T>(
    mut main: impl Future<Output = T> + Unpin,
    others: &mut FuturesUnordered<BoxFuture<'_, ()>>,
) -> T {
    loop {
        if others.is_empty() {
            return main.await;
        }
        match select(main, others.next()).await {
            Either::Left((done, _)) => return done,
            Either::Right((_, rest)) => main = rest,
        }
    }
}
