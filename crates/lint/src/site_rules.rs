//! Rules that no request reaches, and settings for challenges that nothing uses.

use model::Distribution;
use model::rule::{Conditions, Mode};

use crate::Warnings;

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    for (at, rule) in site.rules.iter().enumerate() {
        let covers = |when: &Conditions| *when == rule.when || *when == Conditions::default();
        let enforced =
            site.rules[..at].iter().enumerate().filter(|(_, it)| it.mode == Mode::Enforce);
        let mut before_any_allow = enforced.take_while(|(_, it)| !it.allow);
        if let Some((block, _)) = before_any_allow.find(|(_, it)| it.block && covers(&it.when)) {
            let message =
                format!("has no effect, since rules[{block}] blocks these requests first");
            warnings.add(format!("rules[{at}]"), format!("{message}: change the order"));
        }
        let mut later = site.rules[at + 1..].iter();
        let exempts = later.any(|it| it.block || it.challenge || it.rate_limit.is_some());
        if rule.allow && !exempts && site.origin_budget.is_none() {
            let message = "has no effect: it only exempts from the blocks, rate limits and \
                challenges of later rules. To refuse everybody else, add a rule with block = true";
            warnings.add(format!("rules[{at}].allow"), message);
        }
    }
    let has_challenge = site.has_challenge() || site.rules.iter().any(|rule| rule.challenge);
    if site.challenge.is_some() && !has_challenge {
        warnings.add("challenge", "has no effect, since no rule and no origin_budget challenges");
    }
    let asks = site.conditions().any(|when| when.verified_crawler.is_some());
    if !site.crawlers.is_empty() && !has_challenge && !asks && site.origin_budget.is_none() {
        let message = "has no effect without verified_crawler, a challenge or an origin_budget";
        warnings.add("crawlers", message);
    }
}
