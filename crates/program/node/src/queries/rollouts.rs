//! Answers queries about rollouts and rehearsals.

use std::sync::Arc;

use follow::encoding::decode_batch;
use follow::nodes::Handlers;
use model::evidence::{Evidence, is_sampled};
use model::limits::CATCH_UP;
use model::rehearsal::RehearsedSample;
use wire::rollouts::{EndRehearsal, GetFindings, GetWholeCounts, RehearsedSamples, StartRehearsal};

use super::Sources;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, GetWholeCounts| async move { Ok(node.edge.rollouts.all()) });
    handlers.add(node, |node, StartRehearsal { id, batch, applied }| async move {
        let batch = decode_batch(&batch)?;
        if !node.world.ledger.reach(applied, CATCH_UP).await {
            return Ok(Err("it is behind the log".to_owned()));
        }
        let engine = Arc::new(functions::Engine::default());
        Ok(edge::start_rehearsal(&node.edge, id, &batch, Some(engine)))
    });
    handlers.add(node, |node, GetFindings(id)| async move {
        Ok(edge::rehearsal_findings(&node.edge, id))
    });
    handlers.add(node, |node, EndRehearsal { id, samples_max }| async move {
        let ended = edge::end_rehearsal(&node.edge, id).await;
        let sampling = node.journal.access_logs.samples().evidence(None, 0, usize::MAX);
        Ok(ended.map(|(findings, all)| (findings, thinned(all, sampling, samples_max as usize))))
    });
}

/// The samples of as many URLs as fit into `max`. They were drawn like those for advice.
fn thinned(mut all: RehearsedSamples, sampling: Evidence, max: usize) -> RehearsedSamples {
    let Evidence { mut halvings, popular, room, .. } = sampling;
    loop {
        let is_kept = |it: &RehearsedSample| {
            is_sampled(it.current.stem, halvings) || popular.contains(&it.current.stem)
        };
        all.samples.retain(is_kept);
        if all.samples.len() <= max || halvings >= u16::BITS {
            all.samples.drain(..all.samples.len().saturating_sub(max));
            return RehearsedSamples { halvings, popular, room, ..all };
        }
        halvings += 1;
    }
}
