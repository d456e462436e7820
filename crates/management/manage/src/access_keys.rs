//! Tokens that sign requests as AWS clients do. Checking a signature takes the secret itself, so
//! only voters get it, and other nodes pass signed requests on to them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use control::TokenError;
use follow::join_all;
use follow::nodes::Nodes;
use model::NodeName;
use model::token::SigningSecret;
use wire::cloudfront::{KeepRegisteredKeys, KeepSecrets, SignedRequest, SignedResponse};
use wire::query::QueryError;

use crate::error::Error;
use crate::ports::voters;
use crate::session::{Manager, Session};

/// How often and with which pause a new secret is offered, while no voter knows its token.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(250);

/// Gives `secrets` to a voter, and returns whether it has stored all of them.
pub async fn offer_secrets(
    nodes: &(dyn Nodes + 'static),
    voter: &NodeName,
    secrets: &[SigningSecret],
) -> bool {
    let (registered, own): (Vec<_>, Vec<_>) =
        secrets.iter().cloned().partition(|secret| secret.registered.is_some());
    let own = KeepSecrets(own.into_iter().map(|secret| secret.token).collect());
    (own.0.is_empty() || nodes.ask(voter, &own).await == Ok(true))
        && (registered.is_empty()
            || nodes.ask(voter, &KeepRegisteredKeys(registered)).await == Ok(true))
}

impl Manager {
    /// The secret of an access key; `None` if this node does not have it.
    pub fn access_secret(&self, access_key_id: &str) -> Result<Option<SigningSecret>, Error> {
        let state = self.0.log.leased_state().ok_or(Error::NoLease)?;
        let token = state.tokens().find(|it| it.access_key_id.as_deref() == Some(access_key_id));
        let token = token.ok_or(Error::Token(TokenError::Unknown))?;
        Ok(token.digest.and_then(|digest| self.0.keys.access_secret(digest)))
    }

    /// Whether a token has this access key.
    pub fn has_access_key(&self, id: &str) -> bool {
        self.0.log.state().tokens().any(|token| token.access_key_id.as_deref() == Some(id))
    }

    /// Has a voter verify and answer a signed request.
    pub async fn forward(&self, request: &SignedRequest) -> Result<SignedResponse, Error> {
        let me = self.0.log.state().member(&self.0.me.name).unwrap_or(&self.0.me).clone();
        let mut others: Vec<_> = voters(self.0.members.peers()).collect();
        others.retain(|peer| peer.name != me.name);
        others.sort_by_key(|peer| (peer.leads.is_none(), peer.region != me.region));
        for voter in others {
            match self.0.nodes.ask(&voter.name, request).await {
                Ok(Some(response)) => return Ok(response),
                Ok(None) | Err(QueryError::Unsupported | QueryError::Refused(_)) => {}
                // It may have carried out the request, so only the client may repeat that.
                Err(error) => {
                    return Err(Error::KeysUnavailable(format!("{}: {error}", voter.name)));
                }
            }
        }
        Err(Error::KeysUnavailable(
            "no voter that can be reached has the secret of this access key: if the token comes \
             from a backup, revoke it and create it again"
                .to_owned(),
        ))
    }

    /// The time by this node's clock.
    pub fn now(&self) -> SystemTime {
        UNIX_EPOCH + self.0.process.date()
    }

    /// A random number.
    pub fn random(&self) -> u128 {
        self.0.host.dice()
    }
}

impl Session {
    /// Gives the voters the secret of a new token. Those that miss it get it from the others.
    pub(crate) async fn deposit(&self, secret: SigningSecret) -> Result<(), Error> {
        let secrets = [secret];
        for _ in 0..ATTEMPTS {
            let names: Vec<NodeName> = voters(self.members.peers()).map(|it| it.name).collect();
            let offers = names.iter().map(|name| offer_secrets(&*self.nodes, name, &secrets));
            if join_all(offers).await.contains(&true) {
                return Ok(());
            }
            self.host.sleep(PAUSE).await;
        }
        Err(Error::KeysUnavailable(
            "the token was created, but no voter could store its secret: revoke it, and try again"
                .to_owned(),
        ))
    }
}
