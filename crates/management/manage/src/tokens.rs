//! Creates, lists and revokes tokens, and sets whether edges need one.

use control::{Change, Condition};
use model::resource::{Document, Key, Kind};
use model::token::{ACCESS_KEY_PREFIX, SigningSecret};
use model::{DefinitionName, Level, MeshSettings, Right, Token, TokenSecret};

use crate::error::{Error, check_range};
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    CreatedToken, ExistingKey, Receipt, TokenRequest, TokenStatus, Tokens, WaitQuery,
};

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
        TokenRequest { name, can, distributions, lasts_seconds, aws, access_key }: TokenRequest,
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
        access_key.iter().try_for_each(|key| self.check_existing(key))?;
        let digest = Some(secret.digest());
        let access_key_id = match &access_key {
            Some(key) => Some(key.id.clone()),
            None => aws.then(|| secret.access_key_id()),
        };
        let token = Token { name, can, distributions, expires, digest, access_key_id };
        Document::from(token.clone()).check()?;
        let missing =
            token.distributions.iter().flatten().filter(|it| state.distribution(it).is_none());
        let warnings = missing.map(|name| format!("no site is called {name} yet")).collect();
        let (author, created) = (Some(self.name().to_owned()), Some(date));
        let status = TokenStatus { author, created, ..self.describe(&token) };
        let change = Change::put(token).only_if(Condition::Absent);
        let receipt = self.commit(vec![change], &WriteOptions::of(query)?).await?;
        let registered = access_key.map(|key| key.secret);
        let shown = if registered.is_some() { String::new() } else { secret.expose() };
        if status.access_key_id.is_some() {
            self.deposit(SigningSecret { token: secret, registered }).await?;
        }
        let access_key_id = status.access_key_id.clone();
        Ok(CreatedToken { secret: shown, access_key_id, token: status, warnings, receipt })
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

    fn check_existing(&self, ExistingKey { id, secret }: &ExistingKey) -> Result<(), Error> {
        self.require_mesh(Right::Admin)?;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_printable = |byte: u8| byte.is_ascii_graphic() || byte == b' ';
        let state = self.state();
        let problem = if !(3..=128).contains(&id.len()) || !id.bytes().all(is_plain) {
            "access_key.id: expected 3 to 128 letters and digits".to_owned()
        } else if id.starts_with(ACCESS_KEY_PREFIX) {
            "access_key.id: this is a key of Shoal's: use the token that it belongs to".to_owned()
        } else if !(16..=256).contains(&secret.len()) || !secret.bytes().all(is_printable) {
            "access_key.secret: expected 16 to 256 printable ASCII characters".to_owned()
        } else if let Some(other) = state.tokens().find(|it| it.access_key_id.as_ref() == Some(id))
        {
            format!("access_key.id: the token {} has this key: revoke it first", other.name)
        } else {
            return Ok(());
        };
        Err(Error::Invalid(problem))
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
