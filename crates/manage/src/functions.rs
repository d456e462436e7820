//! Writes and publishes functions, and reads and changes their key-value stores.

use control::functions::Change;
use control::{Command, Refusal};
use model::{Definition, DefinitionName};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    FunctionRequest, Receipt, StoreContent, StoreRequest, StoreStatus, Stores, WaitQuery,
};

impl Session {
    /// Writes the development stage of a function.
    pub async fn put_function(
        &self,
        name: DefinitionName,
        FunctionRequest { code, store }: FunctionRequest,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        self.check_function(&name, &code, store.is_some()).await?;
        let change = Change::Put { name, code, store };
        self.submit(Command::Functions(change), &WriteOptions::of(query)?).await
    }

    /// Has edges run the development stage of a function.
    pub async fn publish_function(
        &self,
        name: DefinitionName,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let function = self.log.state().function(&name).map(|stages| stages.development.clone());
        let function =
            function.ok_or(Refusal::NoSuchDefinition(Definition::Function(name.clone())))?;
        // An earlier version may have stored it unchecked.
        self.check_function(&name, &function.code, function.store.is_some()).await?;
        let change = Change::Publish { name, version: function.version };
        self.submit(Command::Functions(change), &WriteOptions::of(query)?).await
    }

    /// The sizes of all stores.
    pub fn stores(&self) -> Stores {
        let state = self.log.state();
        let stores = state.stores().map(|(name, values)| StoreStatus {
            name: name.to_string(),
            keys: values.len(),
            bytes: values.bytes,
        });
        Stores { stores: stores.collect() }
    }

    /// The content of a store.
    pub fn store(&self, name: DefinitionName) -> Result<StoreContent, Error> {
        let state = self.log.state();
        let values =
            state.store(&name).ok_or(Refusal::NoSuchDefinition(Definition::Store(name)))?;
        let values = values.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
        Ok(StoreContent { values: values.collect() })
    }

    /// Sets or removes values of a store, which is created if it does not exist.
    pub async fn change_store(
        &self,
        store: DefinitionName,
        request: StoreRequest,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let (values, date) = (request.values.into_iter().collect(), self.process.date().as_secs());
        let change = Change::Store { store, values, date };
        self.submit(Command::Functions(change), &WriteOptions::of(query)?).await
    }

    async fn check_function(
        &self,
        name: &DefinitionName,
        code: &str,
        has_store: bool,
    ) -> Result<(), Error> {
        let error = self.process.function_error(code.to_owned(), has_store).await;
        error.map_or(Ok(()), |error| Err(Error::Invalid(format!("function {name}: {error}"))))
    }
}
