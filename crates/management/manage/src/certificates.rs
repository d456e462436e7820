//! Imports and deletes certificates, and sets the CA from which the mesh orders them. Private keys
//! are sealed before they enter the log.

use std::time::Duration;

use control::acme::{self, Account};
use control::{Batch, Change, Command, Refusal};
use model::resource::Key;
use model::{CertificateName, Host, NamedCertificate, SecretName};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{AuthorityRequest, CertificateReceipt, CertificateRequest, Receipt, WaitQuery};

/// How often and with which pause an import is tried while edges draw a new vault.
const ATTEMPTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(250);

impl Session {
    /// Checks a certificate against its private key, and stores both.
    pub async fn import_certificate(
        &self,
        name: CertificateName,
        request: CertificateRequest,
        query: WaitQuery,
    ) -> Result<CertificateReceipt, Error> {
        let options = WriteOptions::of(query)?;
        let (certificate, key) = self.keys.read_certificate(&request)?;
        let certificate = NamedCertificate { name: name.clone(), certificate: certificate.into() };
        let change = Change::put(certificate);
        let secret = SecretName::of_certificate(&name);
        let sealed =
            || Ok(vec![change.clone().with_secret(Some(self.keys.seal(&secret, &key)?))].into());
        let receipt = self.commit_sealed(sealed, &options).await?;
        let certificate = self.certificates().into_iter().find(|one| one.name == name.as_str());
        Ok(CertificateReceipt { certificate, receipt })
    }

    /// Deletes a certificate with its private key.
    pub async fn delete_certificate(
        &self,
        name: CertificateName,
        query: WaitQuery,
    ) -> Result<CertificateReceipt, Error> {
        let change = Change::delete((&name).into());
        let receipt = self.commit(vec![change], &WriteOptions::of(query)?).await?;
        Ok(CertificateReceipt { certificate: None, receipt })
    }

    /// Has a new certificate for `host` ordered now.
    pub async fn renew_certificate(&self, host: Host, query: WaitQuery) -> Result<Receipt, Error> {
        self.submit(Command::Acme(acme::Change::Renew { host }), &WriteOptions::of(query)?).await
    }

    /// Has certificates ordered from a CA.
    pub async fn put_authority(
        &self,
        AuthorityRequest { authority, eab_key }: AuthorityRequest,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let options = WriteOptions::of(query)?;
        authority.check()?;
        let eab_key = eab_key.map(|text| self.keys.read_eab_key(&text)).transpose()?;
        let sealed = eab_key.map(|key| self.keys.seal(&Account::eab_key_name(), &key));
        self.commit(vec![Change::put(authority).with_secret(sealed.transpose()?)], &options).await
    }

    /// Has no more certificates ordered.
    pub async fn delete_authority(&self, query: WaitQuery) -> Result<Receipt, Error> {
        self.commit(vec![Change::delete(Key::acme())], &WriteOptions::of(query)?).await
    }

    /// Commits a batch with secrets, which `sealed` seals again if the vault has changed.
    pub(crate) async fn commit_sealed(
        &self,
        sealed: impl Fn() -> Result<Batch, Error>,
        options: &WriteOptions,
    ) -> Result<Receipt, Error> {
        let mut last = Error::Refused(Refusal::VaultChanged);
        for _ in 0..ATTEMPTS {
            match sealed() {
                Ok(batch) => match self.commit(batch, options).await {
                    // The log remembers the refusal under a caller's id, who has to take a new one.
                    Err(Error::Refused(Refusal::VaultChanged)) if options.id.is_none() => {}
                    outcome => return outcome,
                },
                Err(error) => last = error,
            }
            self.host.sleep(PAUSE).await;
        }
        Err(last)
    }
}
