//! Writes and publishes functions, and reads and changes their key-value stores.

use control::{Batch, Change, Condition, Refusal};
use model::{Definition, DefinitionName, FunctionCode, FunctionStages};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    FunctionRequest, FunctionTrial, FunctionTried, Receipt, StoreContent, StoreRequest,
    StoreStatus, Stores, WaitQuery,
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
        let function =
            FunctionStages { name, development: FunctionCode { code, store }, live: None };
        self.commit(vec![Change::put(function)], &WriteOptions::of(query)?).await
    }

    /// Has edges run the development stage of a function.
    pub async fn publish_function(
        &self,
        name: DefinitionName,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let change = self.publication(name).await?;
        self.commit(vec![change], &WriteOptions::of(query)?).await
    }

    /// The change that publishes the present development stage of a function.
    pub(crate) async fn publication(&self, name: DefinitionName) -> Result<Change, Error> {
        let known = self.state().function(&name).map(|stages| stages.document().development);
        let code = known.ok_or(Refusal::NoSuchDefinition(Definition::Function(name.clone())))?;
        // An earlier version may have stored it unchecked.
        self.check_function(&name, &code.code, code.store.is_some()).await?;
        let checked = FunctionStages { name, development: code, live: None };
        Ok(Change::put(checked.clone().published()).only_if(Condition::Equals(checked.into())))
    }

    /// The sizes of all stores.
    pub fn stores(&self) -> Stores {
        let state = self.state();
        let stores = state.stores().map(|(name, values)| StoreStatus {
            name: name.to_string(),
            keys: values.len(),
            bytes: values.bytes,
        });
        Stores { stores: stores.collect() }
    }

    /// The content of a store.
    pub fn store(&self, name: DefinitionName) -> Result<StoreContent, Error> {
        let state = self.state();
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
        let values = [(store, request.values.into_iter().collect())].into();
        self.commit(Batch { values, ..Batch::default() }, &WriteOptions::of(query)?).await
    }

    /// Calls a function once, without storing it.
    pub async fn try_function(&self, trial: FunctionTrial) -> Result<FunctionTried, Error> {
        let is_hidden =
            |name: &&DefinitionName| self.is_scoped() && self.state().store(name).is_none();
        if let Some(name) = trial.store.as_ref().filter(is_hidden) {
            return Err(Refusal::NoSuchDefinition(Definition::Store(name.clone())).into());
        }
        Ok(self.process.try_function(trial).await)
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
