//! Answers queries for what the steps of a request do.

use std::sync::Arc;

use follow::nodes::Handlers;
use model::Url;
use wire::explain::{ExplainRequest, TraceSteps};
use wire::query::QueryError;

use super::Sources;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, request: ExplainRequest| async move {
        let engine = Arc::new(functions::Engine::default());
        Ok(edge::explain(&node.edge, &request, Some(engine)).await)
    });
    handlers.add(node, |node, TraceSteps { url, headers, trace }| async move {
        let (url, headers) =
            Url::parse(&url).ok().zip(headers.to_map()).ok_or(QueryError::Malformed)?;
        Ok(edge::trace(&node.edge, &url, &headers, trace).await)
    });
}
