//! Callers of the admin API, in runs with the profile `management`: they create, use and revoke
//! tokens, and race each other with conditional writes.

mod client;
mod conditional;
mod tokens;

use std::sync::Arc;
use std::time::Duration;

use control::Change;
use model::function::Store;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::stage::Stage;

/// Starts the callers. They send no command after the time `until`.
pub(crate) fn spawn(stage: &Arc<Stage>, mut rng: Dice, until: Duration) {
    let clock = &stage.setting.clock;
    clock.spawn(Owner::WORLD, tokens::run(stage.clone(), rng.fork(), until));
    clock.spawn(Owner::WORLD, conditional::run(stage.clone(), rng.fork(), until));
}

/// A put of the store `name`. Its tag, and so its version, differs for each `id`.
fn unique_put(name: &str, id: control::CommandId) -> Change {
    let store = Store { name: name.parse().expect("letters and hyphens") };
    Change::put(store).with_tags(Some([("command".to_owned(), id.to_string())].into()))
}
