//! Races between two requests: the second one is sent when the first one takes long, and the first
//! good answer counts. The other request is dropped.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::{BoxFuture, Either, select};
use ports::Host;

/// The answer of `request`, or the request itself if it takes longer than `patience`.
pub async fn within<'a, T>(
    host: &dyn Host,
    patience: Duration,
    request: BoxFuture<'a, T>,
) -> Either<T, BoxFuture<'a, T>> {
    match select(request, host.sleep(patience)).await {
        Either::Left((answer, _)) => Either::Left(answer),
        Either::Right(((), request)) => Either::Right(request),
    }
}

/// The first good answer of two, or else the first one; says which of them it was.
pub(crate) async fn best<T>(
    one: BoxFuture<'_, T>,
    other: BoxFuture<'_, T>,
    is_good: impl Fn(&T) -> bool,
) -> Either<T, T> {
    match select(one, other).await {
        Either::Left((answer, rest)) if !is_good(&answer) => match rest.await {
            late if is_good(&late) => Either::Right(late),
            _ => Either::Left(answer),
        },
        Either::Right((answer, rest)) if !is_good(&answer) => match rest.await {
            late if is_good(&late) => Either::Left(late),
            _ => Either::Right(answer),
        },
        Either::Left((answer, _)) => Either::Left(answer),
        Either::Right((answer, _)) => Either::Right(answer),
    }
}

/// Lets other tasks run during work that never waits, such as compression.
pub(crate) async fn yield_now() {
    let mut yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
