//! Creates, lists and revokes tokens, and sets whether edges need one.

use control::{Change, Condition};
use model::resource::{Document, Key, Kind};
use model::{DefinitionName, Level, MeshSettings, Token, TokenSecret};

use crate::error::{Error, check_range};
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{CreatedToken, Receipt, TokenRequest, TokenStatus, Tokens, WaitQuery};

/// A hundred years: anything longer is a mistake in the unit.
const LASTS_SECONDS_MAX: u64 = 100 * 365 * 24 * 60 * 60;

impl Session {
    /// The tokens whose distributions the caller's token covers.
    pub fn tokens(&self) -> Tokens {
        let state = self.state();
        let tokens = state.resources(Kind::Token).filter_map(|row| {
            let Document::Token(token) = &row.document else { return None };
            Some(TokenStatus { author: row.author, created: row.time, ..self.describe(token) })
        });
        let require_tokens = self.log.state().mesh_settings().require_tokens;
        Tokens { tokens: tokens.collect(), require_tokens }
    }

    /// Creates a token. Its secret is in this answer only: the log gets a digest.
    pub async fn create_token(
        &self,
        TokenRequest { name, can, distributions, lasts_seconds, aws }: TokenRequest,
        query: WaitQuery,
    ) -> Result<CreatedToken, Error> {
        let (state, date) = (self.state(), self.process.date().as_secs());
        if state.document(Kind::Token, name.as_str()).is_some() {
            let problem = format!("the token {name} exists: revoke it first, or use another name");
            return Err(Error::Exists(problem));
        }
        lasts_seconds
            .iter()
            .try_for_each(|it| check_range("lasts_seconds", *it, LASTS_SECONDS_MAX))?;
        let expires = lasts_seconds.map(|seconds| date + seconds).or(self.token.expires);
        let secret = TokenSecret::new([self.host.dice(), self.host.dice()]);
        let (digest, access_key_id) = (Some(secret.digest()), aws.then(|| secret.access_key_id()));
        let token = Token { name, can, distributions, expires, digest, access_key_id };
        Document::from(token.clone()).check()?;
        let missing =
            token.distributions.iter().flatten().filter(|it| state.distribution(it).is_none());
        let warnings = missing.map(|name| format!("no site is called {name} yet")).collect();
        let (author, created) = (Some(self.name().to_owned()), Some(date));
        let status = TokenStatus { author, created, ..self.describe(&token) };
        let change = Change::put(token).only_if(Condition::Absent);
        let receipt = self.commit(vec![change], &WriteOptions::of(query)?).await?;
        if aws {
            self.deposit(secret).await?;
        }
        let (secret, access_key_id) = (secret.expose(), status.access_key_id.clone());
        Ok(CreatedToken { secret, access_key_id, token: status, warnings, receipt })
    }

    /// Deletes a token, and by default waits until no node accepts it.
    pub async fn revoke_token(
        &self,
        name: DefinitionName,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let change = Change::delete(Key::new(Kind::Token, name.as_str())?);
        self.commit(vec![change], &WriteOptions::of_purge(query, Level::Fenced)?).await
    }

    /// Replaces the settings of the mesh, and by default waits until all nodes enforce them.
    pub async fn put_mesh_settings(
        &self,
        settings: MeshSettings,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let options = WriteOptions::of_purge(query, Level::Fenced)?;
        self.commit(vec![Change::put(settings)], &options).await
    }

    fn describe(&self, token: &Token) -> TokenStatus {
        TokenStatus {
            name: token.name.to_string(),
            can: token.can.clone(),
            distributions: token.distributions.clone(),
            expires: token.expires,
            expired: token.is_expired_at(self.process.date().as_secs()),
            access_key_id: token.access_key_id.clone(),
            author: None,
            created: None,
        }
    }
}
