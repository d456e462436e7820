//! The tokens of the mesh, and who holds one.

use std::sync::Arc;

use model::resource::{Document, Kind, SINGLETON_NAME};
use model::{MeshSettings, Token, TokenSecret};

use crate::command::{Actor, Refusal};
use crate::state::State;

/// Why a token is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The mesh does not have it, or no longer.
    #[error("the token is unknown or was revoked")]
    Unknown,
    /// The token of this name has expired.
    #[error("the token {0} has expired")]
    Expired(model::DefinitionName),
}

impl State {
    /// All tokens, by name.
    pub fn tokens(&self) -> impl Iterator<Item = &Arc<Token>> {
        self.documents(Kind::Token).filter_map(|document| match document {
            Document::Token(token) => Some(token),
            _ => None,
        })
    }

    /// The token with this secret, at `date` in seconds since 1970. Only a state that is covered by
    /// a lease knows of every revocation that has returned.
    pub fn authenticate(&self, secret: TokenSecret, date: u64) -> Result<&Arc<Token>, TokenError> {
        self.find_token(secret, date, false)
    }

    /// The same for a connector. The token of a tunnel is valid for nothing else.
    pub fn authenticate_tunnel(&self, secret: TokenSecret, date: u64) -> Option<&Arc<Token>> {
        self.find_token(secret, date, true).ok()
    }

    fn find_token(
        &self,
        secret: TokenSecret,
        date: u64,
        is_tunnel: bool,
    ) -> Result<&Arc<Token>, TokenError> {
        // Digests are compared, so the time that it takes says nothing about a secret.
        let digest = Some(secret.digest());
        let token = self.tokens().find(|it| it.digest == digest && it.is_tunnel() == is_tunnel);
        let token = token.ok_or(TokenError::Unknown)?;
        match token.is_expired_at(date) {
            true => Err(TokenError::Expired(token.name.clone())),
            false => Ok(token),
        }
    }

    /// Whether the site `name` may use `tunnel`.
    pub fn has_tunnel(&self, name: &model::DistributionName, tunnel: &str) -> bool {
        matches!(
            self.document(Kind::Token, tunnel),
            Some(Document::Token(token)) if token.is_tunnel() && token.covers(name.as_str())
        )
    }

    /// The settings of the mesh.
    pub fn mesh_settings(&self) -> MeshSettings {
        match self.document(Kind::MeshSettings, SINGLETON_NAME) {
            Some(Document::MeshSettings(settings)) => MeshSettings::clone(settings),
            _ => MeshSettings::default(),
        }
    }

    /// The token that `actor` has used, if any.
    pub(super) fn token_of(&self, actor: Option<&Actor>) -> Result<Option<&Token>, Refusal> {
        let Some(actor) = actor.filter(|actor| actor.token.is_some()) else { return Ok(None) };
        match self.document(Kind::Token, actor.name.as_str()) {
            Some(Document::Token(token)) if token.digest == actor.token => Ok(Some(token)),
            _ => Err(Refusal::TokenRevoked),
        }
    }
}
