//! An edge with a fixed state, on which a request has no effect outside.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use control::State;
use control::functions::Function;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::{
    Attributes, Guessed, Invalidation, Level, LogPosition, Moment, NodeName, Origin, Tags, Tiers,
};
use policy::function::Flaw;
use ports::{
    Account, FunctionCall, FunctionFault, Functions, Interim, Journal, Knowledge, Ledger, Noted,
    OriginAnswer, OriginError, OriginRequest, Origins, PeerAnswer, PeerError, Peers, Purged,
    Purger,
};
use serve::{Fills, World};
use wire::exchange::{Question, Sample};

use crate::{Edge, Ports};

const WHY: &str = "this is a sandbox";

/// How often a call is made if the engine is too busy for it.
const ATTEMPTS: usize = 20;

/// Repeats calls that waited too long, since no viewer waits for them.
struct Retrying(Arc<dyn Functions>);

/// The ports that lead nowhere.
struct Nowhere;

/// One state, under the node's real lease.
struct Fixed {
    state: ArcSwap<State>,
    real: Arc<dyn Ledger>,
}

/// An edge like `real` with `state`. Its calls of `functions` count for no site.
pub(crate) fn sandbox(
    real: &Edge,
    state: Arc<State>,
    functions: Option<Arc<dyn Functions>>,
) -> Arc<Edge> {
    let node = &real.world;
    let world = World {
        name: node.name.clone(),
        region: node.region.clone(),
        tiers: Tiers::ALL,
        https_port: node.https_port,
        host: node.host.clone(),
        store: node.store.clone(),
        ask_self: node.ask_self,
        members: node.members.clone(),
        ledger: Arc::new(Fixed { state: ArcSwap::new(state), real: node.ledger.clone() }),
        peers: Arc::new(Nowhere),
        origins: serve::OriginClient::new(Arc::new(Nowhere)),
        journal: Arc::new(Nowhere),
        encoders: None,
        image_processor: None,
        fills: Fills::new(0),
        health: Default::default(),
        limiter: Default::default(),
        outliers: Default::default(),
        flights: Default::default(),
    };
    let functions = functions.map(|engine| Arc::new(Retrying(engine)) as Arc<dyn Functions>);
    Edge::new(Arc::new(world), Ports { functions, ..real.ports.clone() }, 0)
}

impl Functions for Retrying {
    fn call(&self, call: FunctionCall) -> BoxFuture<'static, Result<String, FunctionFault>> {
        let engine = self.0.clone();
        let attempts = async move {
            for _ in 1..ATTEMPTS {
                match engine.call(call.clone()).await {
                    Err(FunctionFault::Busy) => {}
                    result => return result,
                }
            }
            engine.call(call).await
        };
        attempts.boxed()
    }

    fn refused(&self, function: &Function, flaw: &Flaw) {
        self.0.refused(function, flaw);
    }
}

impl Peers for Nowhere {
    fn ask(
        &self,
        _: &NodeName,
        _: Question,
        _: Duration,
        _: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        ready(Err(PeerError::Broken(WHY.into()))).boxed()
    }
}

impl Origins for Nowhere {
    fn fetch(
        &self,
        _: &Origin,
        _: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        ready(Err(OriginError::Unreachable(WHY.into()))).boxed()
    }
}

impl Journal for Nowhere {
    fn record(&self, _: Box<Account>) {}

    fn wants_sample(&self) -> bool {
        false
    }

    fn sample(&self, _: NodeName, _: Sample) {}
}

impl Ledger for Fixed {
    fn knowledge(&self) -> Knowledge {
        Knowledge { state: self.state.load(), ..self.real.knowledge() }
    }

    fn state(&self) -> Guard<Arc<State>> {
        self.state.load()
    }

    fn reach(&self, _: LogPosition, _: Duration) -> BoxFuture<'static, bool> {
        ready(false).boxed()
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, bool> {
        ready(false).boxed()
    }

    fn purge(
        &self,
        _: Invalidation,
        _: Purger,
        _: Level,
        _: Duration,
    ) -> BoxFuture<'static, Purged> {
        ready(Purged::Refused(WHY.into())).boxed()
    }

    fn change(
        &self,
        _: Invalidation,
        _: &[Guessed],
        _: Duration,
    ) -> BoxFuture<'static, Option<Noted>> {
        ready(None).boxed()
    }

    fn has_pending_changes(&self) -> bool {
        false
    }

    fn pending_change(
        &self,
        _: &Attributes,
        _: Option<&Tags>,
        _: Duration,
    ) -> Option<BoxFuture<'static, bool>> {
        None
    }

    fn applied_at(&self, moment: Moment) -> LogPosition {
        self.real.applied_at(moment)
    }
}
