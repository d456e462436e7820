//! The answering side of a stream: a process accepts it and handles it like a real one.
//!
//! Incoming frames are decoded as untrusted bytes, and invalid ones end the stream. The task
//! belongs to the process, and ends with it.

use bytes::Bytes;
use follow::{Channel, Disconnected};
use futures_util::{SinkExt, StreamExt, sink};
use model::{Instance, NodeName};
use ports::{Body, BodyError, Chunk};
use wire::codec;
use wire::exchange::Question;
use wire::log::{Ask, Submission};
use wire::transfer::Response;

use super::pipe::Broken;
use super::{Call, Line, Listener};
use crate::mutants::{Mutant, forget_the_dead};

/// Handles one stream to its end.
pub(super) async fn take(listener: Listener, caller: NodeName, call: Call, line: Line) {
    match call {
        Call::Exchange => question(&listener, caller, line).await.unwrap_or_default(),
        Call::Transfer => transfer(&listener, caller, line).await.unwrap_or_default(),
        Call::Relay => relay(&listener, line).await.unwrap_or_default(),
        Call::Ask => ask(&listener, line).await.unwrap_or_default(),
        Call::Limits => limits(&listener, line).await.unwrap_or_default(),
        Call::Submit => submission(&listener, line).await.unwrap_or_default(),
        // As in the program: two new nodes would follow each other, and try no other seed.
        Call::Follow if listener.follow.replica.state().mesh().is_none() => {}
        Call::Follow => {
            let mut channel = line.into_channel();
            if listener.mutant == Some(Mutant::ForgetTheDead) {
                channel = forget_the_dead(caller.clone(), channel);
            }
            follow::feed(&listener.follow, caller, channel).await;
        }
        Call::Raft(from) => message(&listener, from, line).await.unwrap_or_default(),
    }
}

/// Answers a request for an object. Returns `None` if the stream ended early.
async fn question(listener: &Listener, caller: NodeName, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let question = Question::decode(&frame).ok()?;
    let (answer, body) = serve::peer::answer(&listener.world, caller, question, None).await;
    respond(line, answer.encode(), body).await
}

async fn transfer(listener: &Listener, caller: NodeName, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let request = codec::decode(&frame, frame.len()).ok()?;
    let (mut response, body) = serve::transfer::answer(&listener.world, caller, request).await;
    if let (Some(Mutant::MovedAnew), Response::Copy(head)) = (listener.mutant, &mut response) {
        head.as_of = listener.follow.replica.applied();
    }
    respond(line, codec::encode(&response), body).await
}

async fn relay(listener: &Listener, mut line: Line) -> Option<()> {
    let request = line.back.next().await?.ok()?;
    let mut frames = serve::relay::answer(listener.world.clone(), request);
    while let Some(frame) = frames.next().await {
        line.out.send(frame).await.ok()?;
    }
    line.out.finish();
    Some(())
}

async fn respond(line: Line, head: Bytes, body: Body) -> Option<()> {
    line.out.send(head).await.ok()?;
    let mut body = body.into_stream();
    while let Some(chunk) = body.next().await {
        match chunk {
            Ok(Chunk::Data(frame)) => line.out.send(frame).await.ok()?,
            Ok(Chunk::Trailers(_)) => {}
            Err(BodyError::GivenUp) => {
                line.out.give_up();
                return Some(());
            }
            Err(BodyError::Broken(_) | BodyError::Evicted | BodyError::Closed) => return None,
        }
    }
    line.out.finish();
    Some(())
}

async fn submission(listener: &Listener, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let submission = Submission::decode(&frame).ok()?;
    let fate = follow::accept(&listener.follow, submission).await;
    line.out.send(fate.encode()).await.ok()?;
    line.out.finish();
    Some(())
}

async fn ask(listener: &Listener, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let told = follow::answer(&listener.follow, Ask::decode(&frame).ok()?).await;
    line.out.send(told.encode()).await.ok()?;
    line.out.finish();
    Some(())
}

async fn limits(listener: &Listener, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let grant = serve::receive_limits(&listener.world, codec::decode(&frame, frame.len()).ok()?);
    line.out.send(codec::encode(&grant)).await.ok()?;
    line.out.finish();
    Some(())
}

async fn message(listener: &Listener, from: Instance, mut line: Line) -> Option<()> {
    let frame = line.back.next().await?.ok()?;
    let answer = listener.real.as_ref()?.raft.group.receive(from, frame).await;
    line.out.send(answer).await.ok()?;
    line.out.finish();
    Some(())
}

impl Line {
    /// Converts the stream into a channel for `follow`.
    pub(super) fn into_channel(self) -> Channel {
        let gone = |broken: Broken| Disconnected(broken.to_string());
        let outgoing = sink::unfold(self.out, move |out, frame: Bytes| async move {
            out.send(frame).await.map(|()| out)
        });
        let outgoing = Box::pin(outgoing.sink_map_err(gone));
        let incoming = self.back.map(move |frame| frame.map_err(gone)).boxed();
        Channel { outgoing, incoming }
    }
}
