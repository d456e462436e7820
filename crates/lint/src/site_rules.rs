//! Rules that no request reaches, and settings for challenges that nothing uses.

use model::rule::{Conditions, Mode};
use model::{CacheBehavior, Distribution, Rule};

use crate::{Warnings, pattern};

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
        if let Some([from, to]) = changed_origin(site, rule) {
            let message = format!(
                "leads from a behavior for the origin {from} to one for {to}: add origin = \"{from}\" \
                 to keep it, or origin = \"{to}\""
            );
            warnings.add(format!("rules[{at}].rewrite"), message);
        }
        let mut later = site.rules[at + 1..].iter();
        let exempts = later.any(|it| it.block || it.challenge || it.rate_limit.is_some());
        if rule.allow && !exempts && site.origin_budget.is_none() {
            let message = "has no effect: it only exempts from the blocks, rate limits and \
                challenges of later rules. To refuse everybody else, add a rule with block = true";
            warnings.add(format!("rules[{at}].allow"), message);
        }
    }
    if site.client_roots.is_some() && site.rules.iter().all(|it| it.client_certificate.is_none()) {
        let message = "no certificate is required: add a rule with client_certificate = {}";
        warnings.add("client_roots", message);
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

/// The origins before and after a rewrite that leaves a behavior for the default one, as when it
/// strips the prefix of a second application.
fn changed_origin<'a>(site: &'a Distribution, rule: &Rule) -> Option<[&'a str; 2]> {
    let listed = |path: &str| {
        let covers = |it: &&CacheBehavior| {
            it.path_pattern.as_ref().is_some_and(|own| pattern::covers(own.as_str(), path))
        };
        site.cache_behaviors.iter().find(covers)
    };
    let target =
        rule.rewrite.as_ref().filter(|_| site.rules.iter().all(|it| it.origin.is_none()))?;
    let from =
        &rule.when.path.iter().find_map(|it| listed(&format!("{}x", it.start())))?.target_origin_id;
    let to = &site.default_cache_behavior.target_origin_id;
    (from != to && listed(&target.expand(&["x"; 10], None)).is_none()).then_some([from, to])
}
