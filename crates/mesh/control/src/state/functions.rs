//! Functions and key-value stores in the state.

use std::sync::Arc;

use model::limits::functions::STORES_BYTES_MAX;
use model::{DefinitionName, FunctionCode, FunctionStages, LogPosition, Store};

use crate::command::{self, Refusal};
use crate::functions::{Change, Function, Stages, Values};
use crate::state::State;
use crate::state::table::Source;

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
        let mut next = self.clone();
        next.write(at, change.of_code(|name| self.function(name))?.as_slice())?;
        if let Change::Store { store, values, date } = change {
            next.write_values([(store, values.as_slice())], *date, Source::released(at))?;
        }
        *self = next;
        Ok(())
    }

    /// Sets values, in stores that are created if necessary. After an error, the state is unusable.
    pub(super) fn write_values<'a>(
        &mut self,
        stores: impl IntoIterator<Item = (&'a DefinitionName, &'a [(String, Option<String>)])>,
        date: u64,
        by: Source<'_>,
    ) -> Result<(), Refusal> {
        for (store, values) in stores {
            if self.store(store).is_none() {
                *self = self.written(&[command::Change::put(Store { name: store.clone() })], by)?;
            }
            let values = self.stores[store].with(values, date)?;
            self.stores.insert(store.clone(), Arc::new(values));
        }
        if self.stores.values().map(|one| one.bytes).sum::<u64>() > STORES_BYTES_MAX as u64 {
            return Err(Refusal::misfit("store", "all stores together would have more than 64 MB"));
        }
        Ok(())
    }

    /// Gives new code the version `at`. Publishing leaves the version as it is.
    pub(super) fn index_function(&mut self, at: LogPosition, given: &FunctionStages) {
        let known = self.function(&given.name);
        let new = |code: &FunctionCode| {
            let FunctionCode { code, store } = code.clone();
            Arc::new(Function { name: given.name.clone(), code, store, version: at })
        };
        let known_live = known.and_then(|known| known.live.clone());
        // Edges tell code by its version, and after a rollback two stages may have the same.
        let is_unique = |stage: &Arc<Function>| {
            known_live.as_ref().is_none_or(|live| live.version != stage.version || live == stage)
        };
        let kept = known.map(|known| known.development.clone()).filter(is_unique);
        let kept = kept.filter(|kept| given.live.is_some() && kept.code() == given.development);
        let development = kept.unwrap_or_else(|| new(&given.development));
        let live = match &given.live {
            None => known_live,
            Some(live) if *live == given.development => Some(development.clone()),
            Some(live) => known_live.filter(|it| it.code() == *live).or_else(|| Some(new(live))),
        };
        let stages = Stages { development, live };
        self.functions.insert(given.name.clone(), stages);
    }

    /// Creates an empty store, unless there is one.
    pub(super) fn index_store(&mut self, name: &DefinitionName, date: u64) {
        self.stores.entry(name.clone()).or_insert_with(|| Arc::new(Values::empty(date)));
    }
}
