//! The states of a request in the cache (`obtain`, and `slice::open` for one slice) and of a fill
//! (`fill`), in their order.

use ports::account::StateLog;

/// Defines each state with those that may follow it.
macro_rules! states {
    ($(#[$doc:meta] $state:ident => $($next:ident)|*;)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum State {
            $(#[$doc] $state,)+
        }

        const TRANSITIONS: &[(State, &[State])] = &[$((State::$state, &[$(State::$next),*]),)+];
    };
}

states! {
    /// A request, or one for a slice, begins here: it looks for a copy in memory.
    Lookup => Load | Miss | Slice | Serve | Fail;
    /// It waits for a disk.
    Load => Lookup | Slice;
    /// It meets the limits on misses, and looks for a fill. A slice may be part of a download.
    Miss => Compare | Throttle | Join | Lead | Retry | Serve | Pass | Fail;
    /// It waits to learn whether its cookie or its headers make a difference.
    Compare => Retry;
    /// It is a reload beyond the rate limit, and waits until the next revalidation may begin.
    Throttle => Lookup;
    /// It waits for the head of another request's fill.
    Join => Slice | Retry | Serve | Fail;
    /// It starts a fill, and waits for its head.
    Lead => Slice | Retry | Serve | Fail;
    /// It opens the first slice of a large object.
    Slice => Retry | Serve | Pass | Fail;
    /// It has got no response: it takes a stale copy, starts over, or gives up.
    Retry => Lookup | Slice | Serve | Pass | Fail;
    /// It has a response that the gate has admitted.
    Serve => ;
    /// It goes to the origin for its viewer alone.
    Pass => ;
    /// It gets an error.
    Fail => ;
    /// A fill begins here: it asks the next of its sources.
    Ask => Ask | Classify | Stream | Store | Moved | Abort;
    /// It decides what an answer is, and who may read it.
    Classify => Ask | Freshen | Split | Stream | Store | Done | Moved | Abort;
    /// It gives the stale copy a new head.
    Freshen => Store;
    /// It makes the manifest of a large object, and leaves the body to the fills of its slices.
    Split => Store | Abort;
    /// It passes the body to its readers.
    Stream => Resume | Store | Done | Abort;
    /// It asks for the rest of a body that has broken off, or whose peer is slow.
    Resume => Stream | Abort;
    /// It stores the entry, if the gate allows that.
    Store => Done;
    /// Its readers have all of the response.
    Done => ;
    /// Another node's entry is in the cache now, where they look it up.
    Moved => ;
    /// They get an error, or start over.
    Abort => ;
}

/// Checks the transitions of one request or fill, and tells them to `trace`.
pub(crate) struct Transitions {
    current: Option<State>,
    log: Option<StateLog>,
}

impl Transitions {
    pub(crate) fn new(log: Option<StateLog>) -> Transitions {
        Transitions { current: None, log }
    }

    #[inline]
    pub(crate) fn enter(&mut self, next: State) {
        if let Some(state) = self.current.replace(next) {
            debug_assert!(TRANSITIONS[state as usize].1.contains(&next), "{state:?} to {next:?}");
        }
        self.write(|log| log.push(name(next)));
    }

    pub(crate) fn is_traced(&self) -> bool {
        self.log.is_some()
    }

    /// Adds a `detail` to the current state.
    #[inline]
    pub(crate) fn explain(&self, detail: impl FnOnce() -> String) {
        self.write(|log| {
            if let Some(last) = log.last_mut() {
                *last += &format!(" {}", detail());
            }
        });
    }

    #[inline]
    fn write(&self, change: impl FnOnce(&mut Vec<String>)) {
        if let Some(log) = &self.log {
            change(&mut log.lock());
        }
    }
}

fn name(state: State) -> String {
    format!("{state:?}").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn architecture_document_shows_the_states() {
        let lines = TRANSITIONS.iter().filter(|(_, next)| !next.is_empty()).map(|(state, next)| {
            let title = match state {
                State::Lookup => "request  ",
                State::Ask => "\nfill     ",
                _ => "         ",
            };
            let next = Vec::from_iter(next.iter().copied().map(name)).join(" | ");
            format!("{title}{:8} ──► {next}\n", name(*state))
        });
        let diagram = format!("```text\n{}```", String::from_iter(lines));
        assert!(
            include_str!("../../../../docs/internals/requests.md").contains(&diagram),
            "it lacks\n{diagram}"
        );
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic = "Ask to Done"]
    fn transition_outside_the_diagram_panics() {
        let mut transitions = Transitions::new(None);
        transitions.enter(State::Ask);
        transitions.enter(State::Done);
    }
}
