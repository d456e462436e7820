//! Public keys, key groups and field-level encryption in the file that `shoal apply` reads.

use std::collections::BTreeMap;

use manage::view::Change;
use model::{Definition, DefinitionName, Definitions};

use super::DEADLINE;
use crate::client::Globals;

/// What the mesh has.
pub(crate) async fn read(globals: &Globals) -> anyhow::Result<Definitions> {
    globals.admin.get("/v1/definitions", DEADLINE).await
}

/// What `given` changes for a mesh with `known` definitions.
pub(super) fn changes(given: &Definitions, known: &Definitions) -> BTreeMap<String, Change> {
    let keys =
        compare(&given.public_keys, &known.public_keys, |one| &one.name, Definition::PublicKey);
    let groups =
        compare(&given.key_groups, &known.key_groups, |one| &one.name, Definition::KeyGroup);
    let encryptions = compare(
        &given.field_level_encryption,
        &known.field_level_encryption,
        |one| &one.name,
        Definition::FieldLevelEncryption,
    );
    let logs = compare(
        &given.real_time_log_configs,
        &known.real_time_log_configs,
        |one| &one.name,
        Definition::RealTimeLogConfig,
    );
    keys.chain(groups).chain(encryptions).chain(logs).collect()
}

fn compare<'a, T: PartialEq>(
    given: &'a [T],
    known: &'a [T],
    name: fn(&T) -> &DefinitionName,
    definition: fn(DefinitionName) -> Definition,
) -> impl Iterator<Item = (String, Change)> + 'a {
    given.iter().map(move |one| {
        let change = match known.iter().find(|known| name(known) == name(one)) {
            None => Change::Created,
            Some(known) if known == one => Change::Unchanged,
            Some(_) => Change::Changed,
        };
        (definition(name(one).clone()).to_string(), change)
    })
}
