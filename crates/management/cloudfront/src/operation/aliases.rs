//! Finds the distributions that have an alias, and moves it to another one.

use model::Host;
use model::resource::Kind;
use serde_json::json;

use crate::call::{Call, Response};
use crate::error::{Error, Result};
use crate::id;
use crate::shape::DistributionConfig;
use crate::store::{self, Config};

/// Lists the aliases that are the given one, cover it, or are covered by it.
pub(crate) fn conflicting(call: &Call<'_>) -> Result<Response> {
    store::find::<DistributionConfig>(call, &call.required("DistributionId")?)?;
    let given = alias(call)?;
    let covers = |wide: &Host, other: &Host| {
        wide.as_str()
            .strip_prefix('*')
            .is_some_and(|end| end.len() > 1 && other.as_str().ends_with(end))
    };
    let all = call.state.distributions().flat_map(|site| &site.aliases);
    let conflicts = all.filter(|it| **it == given || covers(it, &given) || covers(&given, it));
    let page = call.page()?;
    let (aliases, next) = page.of_sorted(conflicts.map(Host::to_string).collect());
    let item = |alias: &String| {
        let holder = holder(call, alias);
        json!({ "Alias": alias, "DistributionId": holder, "AccountId": id::ACCOUNT })
    };
    Ok(page.answer("ConflictingAliasesList", aliases.iter().map(item).collect(), next))
}

/// Adds an alias to `target`, and in the same change takes it from the distribution that has it.
pub(crate) async fn associate(call: &Call<'_>, target: &str) -> Result<Response> {
    let target = store::find::<DistributionConfig>(call, target)?.id;
    let alias = alias(call)?.to_string();
    let source = holder(call, &alias);
    if source.as_ref() == Some(&target) {
        return Ok(Response::default());
    }
    let mut changes = Vec::new();
    for id in [&target].into_iter().chain(&source) {
        let store::View { mut config, row, .. } = store::find::<DistributionConfig>(call, id)?;
        let Some(row) = row else { continue };
        store::check_lossless(call, &config, &row)?;
        config.aliases.items.retain(|own| !own.eq_ignore_ascii_case(&alias));
        config.aliases.items.extend((*id == target).then(|| alias.clone()));
        config.prepare(None)?;
        changes.push(store::change(call, (&row.document.key(), Some(&row)), config)?.0);
    }
    DistributionConfig::CODES.write(call, changes).await.map(|()| Response::default())
}

fn alias(call: &Call<'_>) -> Result<Host> {
    Host::parse(&call.required("Alias")?).map_err(|error| Error::invalid(format!("Alias: {error}")))
}

/// The id of the distribution that has exactly this alias.
fn holder(call: &Call<'_>, alias: &str) -> Option<String> {
    let mut all = call.state.distributions();
    let site = all.find(|site| site.aliases.iter().any(|own| own.as_str() == alias))?;
    Some(id::of(Kind::Distribution, site.name.as_str()))
}
