//! Distributions, and the lists of those that use a resource.

use std::collections::BTreeSet;

use control::State;
use model::limits::access::TRUSTED_GROUPS_MAX;
use model::limits::origins::{ORIGIN_GROUPS_MAX, ORIGIN_HEADERS_MAX, ORIGINS_MAX};
use model::limits::{ALIASES_MAX, BEHAVIORS_MAX};
use model::resource::{Document, Kind};
use model::{Level, LogPosition};
use serde_json::{Value, json};

use super::{invalidations, tags};
use crate::call::{Call, Page, Response, ok, with_etag};
use crate::error::{Error, Result};
use crate::shape::{CacheBehavior, DistributionConfig, DistributionConfigWithTags};
use crate::store::{self, Codes, Config, View, check_text, keep_reference};
use crate::translate::distribution::own_domain;
use crate::translate::{self, Context};
use crate::{derive, id};

/// The members of a configuration that its summary does not have.
const NOT_SUMMARIZED: [&str; 5] = [
    "CacheTagConfig",
    "CallerReference",
    "ContinuousDeploymentPolicyId",
    "DefaultRootObject",
    "Logging",
];

impl Config for DistributionConfig {
    const KIND: Kind = Kind::Distribution;
    const NAME: &'static str = "Distribution";
    const CODES: Codes = Codes {
        missing: "NoSuchDistribution",
        exists: "DistributionAlreadyExists",
        in_use: "ResourceInUse",
        too_many: "TooManyDistributions",
    };

    fn new_id(random: u128) -> String {
        id::short('E', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [None, Some(&mut self.caller_reference)]
    }

    fn prepare(&mut self, before: Option<&Self>) -> Result<()> {
        self.fill();
        keep_reference(&self.caller_reference, before.map(|it| &it.caller_reference))?;
        check_text("Comment", &self.comment)?;
        let headers = self.origins.iter().map(|it| it.custom_headers.len()).max();
        let groups = self.behaviors().map(|(_, it)| it.trusted_key_groups.items.len()).max();
        let (headers, groups) = (headers.unwrap_or(0), groups.unwrap_or(0));
        let (origin_groups, behaviors) = (self.origin_groups.len(), self.cache_behaviors.len());
        let quotas = [
            // Its own domain name is an alias too.
            ("TooManyDistributionCNAMEs", "Aliases", self.aliases.len(), ALIASES_MAX - 1),
            ("TooManyOrigins", "Origins", self.origins.len(), ORIGINS_MAX),
            (
                "TooManyOriginGroupsPerDistribution",
                "OriginGroups",
                origin_groups,
                ORIGIN_GROUPS_MAX,
            ),
            ("TooManyCacheBehaviors", "CacheBehaviors", behaviors, BEHAVIORS_MAX),
            ("TooManyOriginCustomHeaders", "CustomHeaders", headers, ORIGIN_HEADERS_MAX),
            (
                "TooManyKeyGroupsAssociatedToDistribution",
                "TrustedKeyGroups",
                groups,
                TRUSTED_GROUPS_MAX,
            ),
        ];
        quotas
            .into_iter()
            .try_for_each(|(code, what, given, max)| Error::at_most(code, what, given, max))
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::distribution::distribution(self, cx)
    }

    fn derive(document: &Document, earlier: Self, cx: &mut Context<'_>) -> Self {
        let Document::Distribution(site) = document else { return earlier };
        derive::distribution(site, earlier, cx)
    }

    fn set_secrets(&mut self, document: Option<&Document>) {
        let origins =
            document.and_then(Document::as_distribution).into_iter().flat_map(|it| &it.origins);
        let mut values =
            origins.flat_map(|it| &it.custom_headers).map(|it| it.value.reveal().as_str());
        self.origin_headers()
            .for_each(|it| it.header_value = values.next().unwrap_or("").to_owned());
    }

    fn check_deletion(view: &View<Self>, _: &State) -> Result<()> {
        let error = || Error::new("DistributionNotDisabled", "disable the distribution first");
        (!view.config.enabled).then_some(()).ok_or_else(error)
    }
}

pub(crate) async fn create(call: &Call<'_>) -> Result<Response> {
    let (config, tags) = match call.query("WithTags") {
        None => (call.body()?, None),
        Some(_) => {
            let DistributionConfigWithTags { distribution_config, tags } = call.body()?;
            (distribution_config, Some(tags::read(&tags)?))
        }
    };
    let view = store::create::<DistributionConfig>(call, config, tags).await?;
    Ok(call.created(&view.id, answer(call, &view).await))
}

pub(crate) async fn get(call: &Call<'_>, id: &str) -> Result<Response> {
    Ok(answer(call, &store::find(call, id)?).await)
}

pub(crate) async fn update(call: &Call<'_>, id: &str) -> Result<Response> {
    Ok(answer(call, &store::update(call, id, call.body()?).await?).await)
}

pub(crate) async fn list(call: &Call<'_>) -> Result<Response> {
    summaries(call, &call.page()?, store::ids::<DistributionConfig>(&call.state)).await
}

/// The answer with a page of the distributions `ids`.
pub(super) async fn summaries(call: &Call<'_>, page: &Page, ids: Vec<String>) -> Result<Response> {
    let (ids, next) = page.of_sorted(ids);
    let views: Vec<_> = ids.iter().map(|id| store::find(call, id)).collect::<Result<_>>()?;
    let positions: BTreeSet<_> = views.iter().map(|view| changed_at(call, view)).collect();
    let positions = Vec::from_iter(positions);
    let deployed = &positions[..call.count_reached(&positions, Level::Applied).await];
    let summary = |view: &View<DistributionConfig>| {
        let is_deployed = deployed.last().is_some_and(|last| changed_at(call, view) <= *last);
        let mut summary = describe(call, view, is_deployed, json!(view.config));
        NOT_SUMMARIZED.into_iter().for_each(|member| summary[member] = Value::Null);
        summary["ETag"] = view.etag.as_str().into();
        summary
    };
    Ok(page.answer("DistributionList", views.iter().map(summary).collect(), next))
}

/// Lists the ids of the distributions that use the `C` with this `id`.
pub(crate) fn list_users<C: Config>(call: &Call<'_>, id: &str) -> Result<Response> {
    let id = store::find::<C>(call, id)?.id;
    let uses = |behavior: &CacheBehavior| match C::KIND {
        Kind::CachePolicy => behavior.cache_policy_id.as_ref() == Some(&id),
        Kind::OriginRequestPolicy => behavior.origin_request_policy_id.as_ref() == Some(&id),
        Kind::ResponseHeadersPolicy => behavior.response_headers_policy_id.as_ref() == Some(&id),
        _ => behavior.trusted_key_groups.items.contains(&id),
    };
    let mut users = store::ids::<DistributionConfig>(&call.state);
    users.retain(|user| {
        let view = store::find::<DistributionConfig>(call, user);
        view.is_ok_and(|view| view.config.behaviors().any(|(_, behavior)| uses(behavior)))
    });
    let page = call.page()?;
    let (users, next) = page.of_sorted(users);
    Ok(page.answer("DistributionIdList", users.into_iter().map(Value::from).collect(), next))
}

async fn answer(call: &Call<'_>, view: &View<DistributionConfig>) -> Response {
    let is_deployed = call.has_reached(changed_at(call, view), Level::Applied).await;
    let mut groups: Vec<_> =
        view.config.behaviors().flat_map(|(_, it)| &it.trusted_key_groups.items).collect();
    groups.sort();
    groups.dedup();
    let groups: Vec<_> = groups.into_iter().map(|id| active_group(&call.state, id)).collect();
    let members = json!({
        "InProgressInvalidationBatches": invalidations::in_progress(call, &view.id).await,
        "ActiveTrustedSigners": { "Enabled": false, "Items": [] },
        "ActiveTrustedKeyGroups": { "Enabled": !groups.is_empty(), "Items": groups },
        "DistributionConfig": view.config,
    });
    with_etag(ok("Distribution", &describe(call, view, is_deployed, members)), &view.etag)
}

/// `members`, and those that a distribution and its summary both have.
fn describe(
    call: &Call<'_>,
    view: &View<DistributionConfig>,
    is_deployed: bool,
    mut members: Value,
) -> Value {
    members["Id"] = view.id.as_str().into();
    members["ARN"] = id::arn("distribution", &view.id).into();
    members["Status"] = if is_deployed { "Deployed" } else { "InProgress" }.into();
    members["LastModifiedTime"] = view.modified.as_str().into();
    members["DomainName"] = domain_name(call, view).unwrap_or_default().into();
    members
}

/// Its own name; for a site that has none, its first alias that is a whole name.
fn domain_name(call: &Call<'_>, view: &View<DistributionConfig>) -> Option<String> {
    let document = &view.row.as_ref()?.document;
    let site = document.as_distribution()?;
    let own = own_domain(Some(&call.state), &document.key(), Some(site));
    let mut aliases = site.aliases.iter().map(model::Host::as_str);
    let is_served = call.state.zone().is_some() || aliases.clone().any(|alias| alias == own);
    let other = aliases.find(|alias| !is_served && !alias.starts_with('*'));
    Some(other.map_or(own, str::to_owned))
}

/// From the newest state, which has the write that is being answered.
fn changed_at(call: &Call<'_>, view: &View<DistributionConfig>) -> LogPosition {
    let key = view.row.as_ref().map(|row| row.document.key());
    key.map(|key| call.session.log.state().changed_at(&key)).unwrap_or_default()
}

fn active_group(state: &State, id: &str) -> Value {
    let group = id::key(Kind::KeyGroup, id).and_then(|key| state.document(key.kind(), key.name()));
    let keys = group.map(Document::references).unwrap_or_default();
    let keys: Vec<_> = keys.iter().map(|key| key.target.name()).collect();
    json!({ "KeyGroupId": id, "KeyPairIds": { "Items": keys } })
}
