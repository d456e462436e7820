//! A crowd: many requests that wait for one response.
//!
//! Each piece that arrives wakes all of them, and each then writes to its viewer. That takes longer
//! than the next pieces do to arrive. So what follows the head at once is gathered before any of
//! them is woken, and they write it together.

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use model::limits::CROWD_PIECES_MAX;
use ports::BodyStream;

/// The same body, once its start has arrived or the `pause` is over.
pub(super) async fn gather(body: BodyStream, pause: BoxFuture<'static, ()>) -> BodyStream {
    let (mut body, mut start) = (body.fuse(), Vec::new());
    let mut prompt = body.by_ref().take(CROWD_PIECES_MAX).take_until(pause);
    while start.last().is_none_or(Result::is_ok)
        && let Some(piece) = prompt.next().await
    {
        start.push(piece);
    }
    stream::iter(start).chain(body).boxed()
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::FutureExt;
    use ports::{BodyError, Chunk};

    use super::*;

    #[test]
    fn a_crowd_waits_for_neither_too_many_pieces_nor_those_after_an_error() {
        let pieces = |count| vec![Ok(Chunk::Data("x".into())); count];
        for (arrived, waits) in [
            (pieces(CROWD_PIECES_MAX - 1), true),
            (pieces(CROWD_PIECES_MAX), false),
            (pieces(CROWD_PIECES_MAX + 1), false),
            (vec![Err(BodyError::GivenUp)], false),
        ] {
            let count = arrived.len();
            let body = stream::iter(arrived).chain(stream::pending()).boxed();
            let gathered = gather(body, pending().boxed()).now_or_never();
            let read = gathered.map(|body| body.take(count).count().now_or_never());
            assert_eq!(read, (!waits).then_some(Some(count)));
        }
    }
}
