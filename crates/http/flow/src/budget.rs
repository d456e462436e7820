//! The budget for extra requests: those that repeat another one, or race it.
//!
//! When an origin is overloaded, repeated requests are what keeps it so. Each ordinary request
//! earns a fifth of an extra one, so an origin never gets more than 20 % on top, plus a few that
//! complete bodies: those may be sent before they are earned, since a viewer has half a page.

/// Fifths that may be saved up: when a busy origin restarts, all bodies break off at once.
const SAVED_MAX: i32 = 100 * COST;
/// Fifths that may be owed for requests that complete bodies.
const DEBT_MAX: i32 = 3 * COST;
/// Fifths that an extra request costs; an ordinary one earns one.
const COST: i32 = 5;

/// What is left for extra requests to one origin.
#[derive(Clone, Copy, Debug, Default)]
pub struct Budget {
    fifths: i32,
}

impl Budget {
    /// Counts an ordinary request.
    pub fn earn(&mut self) {
        self.fifths = (self.fifths + 1).min(SAVED_MAX);
    }

    /// Pays for an extra request; returns whether there was enough for it.
    pub fn spend(&mut self) -> bool {
        self.pay_down_to(0)
    }

    /// Pays for a request that completes a body, now or later; returns whether it may be sent.
    pub fn borrow(&mut self) -> bool {
        self.pay_down_to(-DEBT_MAX)
    }

    fn pay_down_to(&mut self, least: i32) -> bool {
        let may = self.fifths - COST >= least;
        self.fifths -= if may { COST } else { 0 };
        may
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    type Pay = fn(&mut Budget) -> bool;

    proptest! {
        #[test]
        fn extra_requests_are_a_fifth_at_most(asks in proptest::collection::vec(0..4_u8, 0..999)) {
            let ways: [(Pay, usize); 2] = [(Budget::spend, 0), (Budget::borrow, 3)];
            for (pay, reserve) in ways {
                let (mut budget, mut ordinary, mut extra) = (Budget::default(), 0, 0);
                for wishes in &asks {
                    budget.earn();
                    ordinary += 1;
                    extra += (0..*wishes).filter(|_| pay(&mut budget)).count();
                    prop_assert!(extra <= reserve + ordinary / 5);
                }
            }
        }
    }
}
