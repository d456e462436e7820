//! The mesh's account with the authority. The first edge that works on an order registers it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use control::State;
use control::acme::{self, Change};
use instant_acme::{Account, AccountCredentials, ExternalAccountKey, NewAccount};
use model::CertificateAuthority;

use crate::Client;
use crate::error::OrderError;
use crate::http::Http;

/// An account that is ready for use, so that not every order asks the authority for its directory.
#[derive(Clone)]
pub(crate) struct Session {
    authority: CertificateAuthority,
    pub(crate) account: Account,
}

/// Registers an account for the mesh, in place of the present one. If another edge was faster, that
/// one's is used.
pub(crate) async fn register(client: &Client, state: &State) -> Result<(), OrderError> {
    let Some(authority) = state.acme().authority() else { return Ok(()) };
    let contact = authority.contact.as_ref().map(|address| format!("mailto:{address}"));
    let contact: Vec<&str> = contact.iter().map(String::as_str).collect();
    let asked = NewAccount {
        contact: &contact,
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let binding = match &authority.eab_key_id {
        Some(id) => {
            let key = client.safe.open(&acme::Account::eab_key_name());
            Some(ExternalAccountKey::new(id.clone(), &key.map_err(OrderError::Vault)?))
        }
        None => None,
    };
    let directory = authority.directory.clone();
    let http = Box::new(Http::trusting(authority.roots.as_deref())?);
    let created = Account::builder_with_http(http).create(&asked, directory, binding.as_ref());
    let (account, credentials) = created.await?;
    let secret = serde_json::to_vec(&credentials).expect("credentials are text");
    let key = client.safe.seal(&acme::Account::key_name(), &secret).map_err(OrderError::Vault)?;
    let directory = authority.directory.clone();
    let account = acme::Account { thumbprint: account.key_thumbprint().to_owned() };
    tracing::info!(directory, "registered an account with the CA");
    let replaces = state.acme().account().map(|known| known.thumbprint.clone());
    match client.log(Change::Register { directory, account, key, replaces }).await {
        Err(OrderError::Log(follow::SubmitError::Refused(control::Refusal::AccountKnown))) => {
            Ok(())
        }
        other => other.map(drop),
    }
}

/// The mesh's account.
pub(crate) async fn account(client: &Client, state: &State) -> Result<Account, OrderError> {
    let acme = state.acme();
    let (Some(authority), Some(known)) = (acme.authority(), acme.account()) else {
        return Err(OrderError::Spoilt("there is no account any more".into()));
    };
    let session = client.session.lock().clone();
    if let Some(session) = session
        && session.authority == *authority
        && session.account.key_thumbprint() == known.thumbprint
    {
        return Ok(session.account);
    }
    let secret = client.safe.open(&acme::Account::key_name()).map_err(OrderError::Vault)?;
    let credentials: AccountCredentials = serde_json::from_slice(&secret)
        .map_err(|_| OrderError::Vault("the account's key is not one of ours".into()))?;
    let http = Box::new(Http::trusting(authority.roots.as_deref())?);
    let account = Account::builder_with_http(http).from_credentials(credentials).await?;
    let session = Session { authority: authority.clone(), account: account.clone() };
    *client.session.lock() = Some(session);
    Ok(account)
}

/// Reads the secret that binds an account, in base64url, with or without padding.
pub fn read_eab_key(text: &str) -> Result<Vec<u8>, String> {
    let key = URL_SAFE_NO_PAD.decode(text.trim().trim_end_matches('=')).ok();
    let key = key.filter(|key| !key.is_empty());
    key.ok_or_else(|| "eab_key: expected base64url, as the CA provides it".into())
}
