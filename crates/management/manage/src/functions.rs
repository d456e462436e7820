//! Writes and publishes functions, and reads and changes their key-value stores.

use control::{Batch, Change, Condition, Refusal};
use model::limits::functions::CODE_BYTES_MAX;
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
        let function =
            FunctionStages { name, development: FunctionCode { code, store }, live: None };
        self.check_function(&function).await?;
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
        let checked = FunctionStages { name, development: code, live: None };
        // An earlier version may have stored it unchecked.
        self.check_function(&checked).await?;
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
        check_code_size("code", &trial.code)?;
        Ok(self.process.try_function(trial).await)
    }

    /// Compiles the development stage, if the caller may write it.
    async fn check_function(&self, function: &FunctionStages) -> Result<(), Error> {
        let FunctionCode { code, store } = &function.development;
        let what = format!("function {}", function.name);
        self.authorize(&vec![Change::put(function.clone())].into())?;
        check_code_size(&what, code)?;
        let error = self.process.function_error(code.clone(), store.is_some()).await;
        error.map_or(Ok(()), |error| Err(Error::Invalid(format!("{what}: {error}"))))
    }
}

/// Refuses `code` that the mesh would not store, so that nobody compiles it.
pub fn check_code_size(what: &str, code: &str) -> Result<(), Error> {
    if code.len() > CODE_BYTES_MAX {
        let problem = format!("{} bytes of code, expected at most 10,240", code.len());
        return Err(Error::Invalid(format!("{what}: {problem}")));
    }
    Ok(())
}
