//! Answers the queries about records at DNS providers.

use std::sync::Arc;

use follow::nodes::Handlers;
use wire::dns::{GetDnsReport, KeepDnsCredentials, ProbeEdges, RestoreRecords, SetChallenge};

use super::Sources;
use crate::dns_records::probes;

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    handlers.add(node, |node, query: ProbeEdges| async move {
        let state = Arc::clone(&node.follow.replica.state());
        let certificates = node.certificates.get().map(Arc::as_ref);
        Ok(probes::answer(query, &node.member.gossip, &state, certificates).await)
    });
    let records = &node.dns_records;
    handlers.add(records, |records, KeepDnsCredentials(offered)| async move {
        Ok(records.credentials.accept(offered).await)
    });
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
