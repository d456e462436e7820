//! What an edge has to do for the vault now: a pure function of the replicated state, and of what
//! the edge knows about the others.
//!
//! If several edges do the same thing, the log takes the first one and refuses the rest, or the
//! second one changes nothing. To save that work, each waits for its turn. Only then does it check
//! signatures, of which there are hundreds when a large mesh starts.

use model::{NodeName, SignedKey};

use crate::vault::{Drawn, Vault};

/// What an edge has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Duty {
    /// Nothing.
    Rest,
    /// Announce its key.
    Announce,
    /// Wait until nothing has changed for so many turns, since other edges act first.
    Wait(usize),
    /// Draw a new vault, which these edges can open, and seal all secrets to it.
    Draw(Vec<NodeName>),
    /// Let these edges open the vault too.
    Share(Vec<NodeName>),
}

/// What an edge knows about the others beside the log.
pub trait Trust {
    /// Whether an edge of this mesh with that name has signed the key.
    fn is_of_edge(&self, name: &NodeName, key: &SignedKey) -> bool;
    /// Whether the holder of `signer` has signed the vault.
    fn is_drawn_by(&self, vault: &Drawn, signer: &SignedKey) -> bool;
    /// Whether the node seems alive.
    fn is_alive(&self, name: &NodeName) -> bool;
}

impl Vault {
    /// Whether the vault was drawn by an edge of the mesh, so that secrets may be sealed to it.
    pub fn is_genuine(&self, trust: &impl Trust) -> bool {
        let Some(drawn) = self.drawn() else { return false };
        let signer = self.edge(&drawn.by).filter(|signer| trust.is_of_edge(&drawn.by, signer));
        signer.is_some_and(|signer| trust.is_drawn_by(drawn, signer))
    }

    /// What the edge `me`, whose key is `mine`, has to do after it has waited for `waited` turns.
    pub fn duty(&self, me: &NodeName, mine: &SignedKey, trust: &impl Trust, waited: usize) -> Duty {
        if self.edge(me) != Some(mine) {
            return Duty::Announce;
        }
        let is_reader = |name: &NodeName| self.key_for(name).is_some();
        let has_readers = self.has_readers();
        let is_complete = self.edges().all(|(name, _)| is_reader(name));
        let is_good = has_readers && self.recipient().is_some() && self.is_genuine(trust);
        // Only those who can open the old vault can save its secrets. Without them, these are lost.
        let is_able = |name: &NodeName| is_reader(name) || !has_readers;
        if (is_good && is_complete) || !is_able(me) {
            return Duty::Rest;
        }
        let before = self.edges().map(|(name, _)| name).take_while(|name| *name != me);
        let turn = before.filter(|name| is_able(name) && trust.is_alive(name)).count();
        if turn > waited {
            return Duty::Wait(turn);
        }
        let genuine = |is_wanted: &dyn Fn(&NodeName) -> bool| {
            let wanted = self.edges().filter(|(name, _)| is_wanted(name));
            let genuine = wanted.filter(|(name, key)| trust.is_of_edge(name, key));
            genuine.map(|(name, _)| name.clone()).collect::<Vec<_>>()
        };
        if !is_good {
            let edges = genuine(&|_| true);
            // One that could not open its own vault would lose all secrets.
            return if edges.contains(me) { Duty::Draw(edges) } else { Duty::Rest };
        }
        match genuine(&|name| !is_reader(name)) {
            none if none.is_empty() => Duty::Rest,
            others => Duty::Share(others),
        }
    }
}
