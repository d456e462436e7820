//! The tags of distributions and functions. They do not change an ETag.

use control::{Change, Condition, Refusal};
use model::resource::{Key, Kind, Resource, ResourceTags, check_tags};
use serde_json::json;

use crate::call::{Call, Response, no_content, ok};
use crate::error::{Error, Result};
use crate::id;
use crate::shape::{List, Tag};

/// How often tags are written while others change the resource. Clients send no ETag with them.
const ATTEMPTS: usize = 5;
/// The tag with the status of a monitoring subscription. AWS reserves its prefix.
pub(super) const MONITORING: &str = "aws:monitoring-subscription";

pub(crate) fn list(call: &Call<'_>) -> Result<Response> {
    let tags = find(call)?.tags.into_iter().filter(|(key, _)| key != MONITORING);
    let tags = tags.map(|(key, value)| Tag { key, value });
    Ok(ok("Tags", &json!(tags.collect::<List<_>>())))
}

pub(crate) async fn change(call: &Call<'_>) -> Result<Response> {
    let (added, removed) = match call.required("Operation")?.as_str() {
        "Tag" => (read(&call.body::<List<Tag>>()?)?, List::default()),
        "Untag" => (ResourceTags::new(), call.body::<List<String>>()?),
        _ => return Err(Error::invalid("Operation: expected Tag or Untag")),
    };
    let change = |tags: &mut ResourceTags| {
        tags.retain(|key, _| !removed.contains(key));
        tags.extend(added.clone());
    };
    edit(call, &find(call)?.document.key(), &change).await.map(|()| no_content())
}

/// Changes the tags of a resource.
pub(super) async fn edit(
    call: &Call<'_>,
    key: &Key,
    change: &(dyn Fn(&mut ResourceTags) + Sync),
) -> Result<()> {
    for _ in 0..ATTEMPTS {
        let deleted = || Error::new("NoSuchResource", format!("the {key} was deleted"));
        let Resource { mut tags, document, version, .. } =
            call.session.state().resource(key).ok_or_else(deleted)?;
        change(&mut tags);
        let change = Change::put(document).with_tags(Some(checked(tags)?));
        match call.session.write(vec![change.only_if(Condition::Version(version))]).await {
            Err(manage::Error::Refused(
                Refusal::DistributionChanged(_) | Refusal::DefinitionChanged(_),
            )) => {}
            outcome => return Ok(outcome?),
        }
    }
    Err(Error::new("ServiceUnavailable", "the resource keeps changing: try again"))
}

pub(super) fn read(tags: &[Tag]) -> Result<ResourceTags> {
    checked(tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect())
}

fn checked(tags: ResourceTags) -> Result<ResourceTags> {
    check_tags(&tags).map(|()| tags).map_err(|error| Error::new("InvalidTagging", error))
}

fn find(call: &Call<'_>) -> Result<Resource> {
    let arn = call.required("Resource")?;
    let mut kinds = [Kind::Distribution, Kind::Function].into_iter();
    let key = kinds.find_map(|kind| id::key(kind, id::in_arn(kind.name(), &arn)?));
    let missing = || Error::new("NoSuchResource", format!("no distribution or function is {arn}"));
    key.and_then(|key| call.session.state().resource(&key)).ok_or_else(missing)
}
