//! Mutants of the node that receives a request for the admin API. The simulator does not run
//! `manage`, so each function is one of its steps, and is correct for all other mutants.

use std::sync::Arc;

use control::{Change, Condition, Refusal, State};
use follow::{Follow, SubmitError};
use model::TokenSecret;
use model::purging::Digest;

use super::Mutant;

/// The state against which a node authenticates a token.
pub(crate) fn state_for_tokens(mutant: Option<Mutant>, node: &Follow) -> Option<Arc<State>> {
    match mutant {
        Some(Mutant::UnleasedAuth) => Some(Arc::clone(&node.replica.state())),
        Some(_) | None => node.leased_state(),
    }
}

/// The token that a command's actor names.
pub(crate) fn actor_token(mutant: Option<Mutant>, secret: Option<TokenSecret>) -> Option<Digest> {
    secret.filter(|_| mutant != Some(Mutant::TokenlessActor)).map(TokenSecret::digest)
}

/// The change that a node sends to the leader.
pub(crate) fn change_to_send(
    mutant: Option<Mutant>,
    node: &Follow,
    change: Change,
) -> Result<Change, SubmitError> {
    match (mutant, &change) {
        (
            Some(Mutant::LocalCondition),
            Change::Put { condition: Condition::Version(given), .. },
        ) => match node.replica.state().resource(&change.key()) {
            Some(known) if known.version == *given => Ok(change.only_if(Condition::Any)),
            _ => Err(SubmitError::Refused(Refusal::ResourceChanged(change.key()))),
        },
        _ => Ok(change),
    }
}
