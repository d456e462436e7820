//! Creates and lists tunnels. A tunnel is a token with the right `tunnel`, and is revoked like any.

use std::collections::BTreeMap;

use follow::nodes::Responses;
use model::{Level, Right, Token, TokenSecret};
use wire::tunnel::{Connected, ConnectorState, TunnelToken};

use crate::error::Error;
use crate::session::Session;
use crate::view::{
    ConnectorStatus, CreatedToken, CreatedTunnel, TokenRequest, TunnelRequest, TunnelStatus,
    Tunnels, WaitQuery, silent,
};

impl Session {
    /// Creates a tunnel, and by default waits until all live nodes accept its connectors.
    pub async fn create_tunnel(
        &self,
        TunnelRequest { name, distributions }: TunnelRequest,
        query: WaitQuery,
    ) -> Result<CreatedTunnel, Error> {
        let request = TokenRequest {
            name,
            can: [Right::Tunnel].into(),
            distributions: Some(distributions),
            lasts_seconds: None,
            aws: false,
            access_key: None,
        };
        let query = WaitQuery { wait: query.wait.or(Some(Level::Applied)), ..query };
        let CreatedToken { secret, warnings, receipt, .. } =
            self.create_token(request, query).await?;
        let secret = TokenSecret::parse(&secret).expect("it is no access key");
        let (authority, addresses) = self.keys.entry_points();
        let token = TunnelToken { secret, authority, addresses };
        let addresses = token.addresses.iter().map(ToString::to_string).collect();
        Ok(CreatedTunnel { token: token.to_string(), addresses, warnings, receipt })
    }

    /// The tunnels whose sites the caller's token covers, with the connectors of all nodes.
    pub async fn tunnels(&self) -> Tunnels {
        let state = self.log.state();
        let own = state.tokens().filter(|it| it.is_tunnel() && self.token.covers_scope_of(it));
        let own: Vec<_> = own.collect();
        if own.is_empty() {
            return Tunnels::default();
        }
        let responses = self.nodes.ask_all(&wire::tunnel::GetConnectorStates).await;
        let tunnels = own.into_iter().map(|token| status(token, &responses)).collect();
        Tunnels { tunnels, silent: silent(&responses) }
    }
}

fn status(token: &Token, responses: &Responses<Vec<(Connected, ConnectorState)>>) -> TunnelStatus {
    let mut connectors = BTreeMap::new();
    for (node, response) in responses {
        for (link, state) in response.iter().flatten().filter(|(link, _)| link.tunnel == token.name)
        {
            let rtt_ms = (link.rtt.as_secs_f64() * 10_000.0).round() / 10.0;
            let connector = connectors.entry(link.id).or_insert_with(|| ConnectorStatus {
                id: format!("{:08x}", link.id),
                state: (*state).into(),
                address: link.address.ip().to_string(),
                nodes: Vec::new(),
                rtt_ms,
                connections: 0,
                since: link.since,
            });
            connector.state = connector.state.max((*state).into());
            connector.nodes.push(node.to_string());
            connector.nodes.dedup();
            connector.rtt_ms = connector.rtt_ms.min(rtt_ms);
            connector.connections += u64::from(link.connections);
            connector.since = connector.since.min(link.since);
        }
    }
    TunnelStatus {
        name: token.name.to_string(),
        distributions: token.distributions.clone(),
        connectors: connectors.into_values().collect(),
    }
}
