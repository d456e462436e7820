//! Answers the queries about records at DNS providers.

use std::sync::Arc;

use follow::nodes::Handlers;
use wire::dns::{
    GetDnsReport, KeepDnsCredentials, ProbeEdges, ProbeNameServers, RestoreRecords, SetChallenge,
};

use super::Sources;
use crate::routing::probes;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, query: ProbeEdges| async move {
        let state = Arc::clone(&node.follow.replica.state());
        let certificates = node.certificates.get().map(Arc::as_ref);
        Ok(probes::of_edges(query, &node.member.gossip.facts(), &state, certificates).await)
    });
    handlers.add(node, |node, query: ProbeNameServers| async move {
        let state = Arc::clone(&node.follow.replica.state());
        Ok(probes::of_name_servers(query, &node.member.gossip.facts(), &state).await)
    });
    handlers.add(&node.routing.port, |port, KeepDnsCredentials(offered)| async move {
        Ok(port.credentials.accept(offered).await)
    });
    let records = &node.routing.records;
    handlers.add(
        records,
        |records, query: GetDnsReport| async move { Ok(records.report(query).await) },
    );
    handlers.add(records, |records, query: SetChallenge| async move {
        Ok(records.set_challenge(query))
    });
    handlers.add(records, |records, RestoreRecords(host)| async move {
        Ok(records.restore(host).await)
    });
}
