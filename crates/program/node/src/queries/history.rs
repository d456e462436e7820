//! Answers queries about this node's traffic history and request log.

use std::sync::Arc;

use follow::nodes::Handlers;
use wire::history::{FindRequests, GetRanking, GetSteps, GetTotals, HandOverHistory, KeepRows};

use crate::serving::history::HistoryService;

pub(super) fn register(handlers: &mut Handlers, service: &Arc<HistoryService>) {
    handlers.add(service, |service, GetSteps(of, seconds)| async move {
        service.call(move |history| history.steps(&of, seconds)).await
    });
    handlers.add(service, |service, GetRanking(of, by)| async move {
        service.call(move |history| history.ranking(&of, by)).await
    });
    handlers.add(service, |service, GetTotals(of)| async move {
        service.call(move |history| history.totals(&of)).await
    });
    handlers.add(service, |service, query: FindRequests| async move {
        service.search(move |history| history.find(&query)).await
    });
    handlers.add(service, |service, KeepRows(rows)| async move {
        service.call(move |history| history.import(&rows)).await
    });
    handlers.add(service, |service, HandOverHistory| async move { service.hand_over(0).await });
}
