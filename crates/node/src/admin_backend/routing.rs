//! Checks that viewers of a distribution can be sent somewhere.

use control::{Command, Refusal};
use model::{Distribution, PriceClass};

use crate::admin_backend::AdminBackend;

/// Refuses distributions in whose price class there is no edge. Edges of which nothing is known do
/// not count, and if nothing is known of any, all is well.
pub(super) fn check(backend: &AdminBackend, command: &Command) -> Result<(), Refusal> {
    let given: &[Distribution] = match command {
        Command::PutDistribution(one) => std::slice::from_ref(one),
        Command::PutDistributions { distributions, .. } => distributions,
        Command::PutSite { given, .. } => &given.distributions,
        _ => return Ok(()),
    };
    if given.iter().all(|one| one.price_class.is_all()) {
        return Ok(());
    }
    let facts = backend.gossip.facts();
    let classes = facts.values().filter_map(|(said, _)| Some(said.front.as_ref()?.price_class));
    let lowest = classes.min().unwrap_or(PriceClass::Class100);
    match given.iter().position(|one| one.price_class < lowest) {
        None => Ok(()),
        Some(at) => {
            let place =
                if given.len() > 1 { format!("distributions[{at}].") } else { String::new() };
            let problem = format!(
                "no edge is in this class: the lowest that any edge has in its file is {lowest}"
            );
            Err(Refusal::Misfit { key: format!("{place}price_class"), problem })
        }
    }
}
