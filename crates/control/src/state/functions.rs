//! Functions and key-value stores in the state.

use std::sync::Arc;

use model::limits::functions::STORES_BYTES_MAX;
use model::{Definition, DefinitionName, FunctionCode, FunctionStages, LogPosition, Store};

use crate::command::{self, Refusal};
use crate::functions::{Change, Function, Stages, Values};
use crate::state::State;

impl State {
    /// All functions, by name.
    pub fn functions(&self) -> impl Iterator<Item = &Stages> {
        self.functions.values()
    }

    /// The function `name` in both stages.
    pub fn function(&self, name: &DefinitionName) -> Option<&Stages> {
        self.functions.get(name)
    }

    /// All key-value stores, by name.
    pub fn stores(&self) -> impl Iterator<Item = (&DefinitionName, &Arc<Values>)> {
        self.stores.iter()
    }

    /// The content of the key-value store `name`.
    pub fn store(&self, name: &DefinitionName) -> Option<&Arc<Values>> {
        self.stores.get(name)
    }

    /// What `function` reads.
    pub fn values_for(&self, function: &Function) -> Option<&Arc<Values>> {
        self.store(function.store.as_ref()?)
    }

    pub(super) fn change_functions(
        &mut self,
        at: LogPosition,
        change: &Change,
    ) -> Result<(), Refusal> {
        let put = |document| [command::Change::put(document)];
        match change {
            Change::Put { name, code, store } => {
                let development = FunctionCode { code: code.clone(), store: store.clone() };
                self.write(at, &put(FunctionStages { name: name.clone(), development, live: None }))
            }
            Change::Publish { name, version } => {
                let definition = || Definition::Function(name.clone());
                let known = self.function(name);
                let stages = known.ok_or_else(|| Refusal::NoSuchDefinition(definition()))?;
                if stages.development.version != *version {
                    return Err(Refusal::DefinitionChanged(definition()));
                }
                self.write(at, &put(stages.document().published()))
            }
            Change::Store { store, values, date } => {
                let mut next = self.clone();
                if self.store(store).is_none() {
                    next.write(at, &[command::Change::put(Store { name: store.clone() })])?;
                }
                let values = next.stores[store].with(values, *date)?;
                next.stores.insert(store.clone(), Arc::new(values));
                if next.stores.values().map(|one| one.bytes).sum::<u64>() > STORES_BYTES_MAX as u64
                {
                    let problem = "all stores together would have more than 64 MB";
                    return Err(Refusal::misfit("store", problem));
                }
                *self = next;
                Ok(())
            }
        }
    }

    /// Gives new code the version `at`. Publishing leaves the version as it is.
    pub(super) fn index_function(&mut self, at: LogPosition, given: &FunctionStages) {
        let known = self.function(&given.name);
        let stage = |code: &FunctionCode| {
            let same = known.map(|known| &known.development).filter(|known| known.code() == *code);
            same.filter(|_| given.live.is_some()).cloned().unwrap_or_else(|| {
                let FunctionCode { code, store } = code.clone();
                Arc::new(Function { name: given.name.clone(), code, store, version: at })
            })
        };
        let live = given.live.as_ref().map(stage).or_else(|| known?.live.clone());
        let stages = Stages { development: stage(&given.development), live };
        self.functions.insert(given.name.clone(), stages);
    }

    /// Creates an empty store, unless there is one.
    pub(super) fn index_store(&mut self, name: &DefinitionName, date: u64) {
        self.stores.entry(name.clone()).or_insert_with(|| Arc::new(Values::empty(date)));
    }
}
