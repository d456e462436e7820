//! Real-time log configurations. They have no ETag, and their documents say all about them.

use control::{Change, Condition};
use model::Right;
use model::resource::{Document, Key, Kind};
use serde_json::{Value, json};

use super::distributions;
use crate::call::{Call, Page, Response, no_content, ok};
use crate::error::{Error, Result};
use crate::id;
use crate::shape::{EndPoint, ListByRealtimeLogRequest, RealtimeLogConfig};
use crate::store::Codes;
use crate::translate::{Context, Scope};

const KIND: Kind = Kind::RealTimeLogConfig;
const ARN_TYPE: &str = "realtime-log-config";
const CODES: Codes = Codes {
    missing: "NoSuchRealtimeLogConfig",
    exists: "RealtimeLogConfigAlreadyExists",
    in_use: "RealtimeLogConfigInUse",
    too_many: "TooManyRealtimeLogConfigs",
};

pub(crate) async fn create(call: &Call<'_>) -> Result<Response> {
    call.session.require_mesh(Right::Write)?;
    let given: RealtimeLogConfig = call.body()?;
    let key = Key::new(KIND, given.name.as_deref().unwrap_or_default());
    let key = key.map_err(|error| Error::invalid(format!("Name: {error}")))?;
    if call.state.resource(&key).is_some() {
        return Err(Error::new(CODES.exists, format!("the {key} exists")));
    }
    let response =
        put(call, &key, &given, Condition::Absent, "CreateRealtimeLogConfigResult").await?;
    Ok(call.created(key.name(), response))
}

pub(crate) fn get(call: &Call<'_>) -> Result<Response> {
    let RealtimeLogConfig { name, arn, .. } = call.body()?;
    let content = json!({ "RealtimeLogConfig": describe(find(call, name, arn)?) });
    Ok(ok("GetRealtimeLogConfigResult", &content))
}

/// Members that are left out keep their values.
pub(crate) async fn update(call: &Call<'_>) -> Result<Response> {
    let given: RealtimeLogConfig = call.body()?;
    let known = find(call, given.name.clone(), given.arn.clone())?;
    let condition = Condition::Equals(known.clone());
    put(call, &known.key(), &given, condition, "UpdateRealtimeLogConfigResult").await
}

pub(crate) async fn delete(call: &Call<'_>) -> Result<Response> {
    let RealtimeLogConfig { name, arn, .. } = call.body()?;
    let change = Change::delete(find(call, name, arn)?.key());
    CODES.write(call, vec![change]).await.map(|()| no_content())
}

pub(crate) fn list(call: &Call<'_>) -> Result<Response> {
    let page = call.page()?;
    let (names, next) =
        page.of_sorted(call.state.documents(KIND).map(|it| it.name().into()).collect());
    let items = names.iter().filter_map(|name| call.state.document(KIND, name)).map(describe);
    Ok(page.answer("RealtimeLogConfigs", items.collect(), next))
}

pub(crate) async fn list_users(call: &Call<'_>) -> Result<Response> {
    let given: ListByRealtimeLogRequest = call.body()?;
    let log = find(call, given.realtime_log_config_name, given.realtime_log_config_arn)?;
    let keys = [log.key()].into();
    let ids =
        call.state.users_of(&keys).map(|site| id::of(Kind::Distribution, site.name())).collect();
    distributions::summaries(call, &Page::new(given.marker, given.max_items)?, ids).await
}

fn find<'a>(call: &'a Call<'_>, name: Option<String>, arn: Option<String>) -> Result<&'a Document> {
    let name =
        name.or_else(|| arn.map(|arn| id::in_arn(ARN_TYPE, &arn).unwrap_or(&arn).to_owned()));
    let name = name.ok_or_else(|| Error::invalid("expected a Name or an ARN"))?;
    call.state.document(KIND, &name).ok_or_else(|| CODES.missing(KIND, &name))
}

async fn put(
    call: &Call<'_>,
    key: &Key,
    given: &RealtimeLogConfig,
    condition: Condition,
    root: &str,
) -> Result<Response> {
    let end_point = |EndPoint { stream_type, kinesis_stream_config: stream }: &EndPoint| {
        let stream = json!({ "role_arn": stream.role_arn, "stream_arn": stream.stream_arn });
        json!({ "stream_type": stream_type, "kinesis_stream_config": stream })
    };
    let end_points = given.end_points.as_ref().map(|all| all.iter().map(end_point));
    let mut keys = json!({
        "sampling_rate": given.sampling_rate,
        "fields": given.fields,
        "end_points": end_points.map(Iterator::collect::<Value>),
    });
    keys.as_object_mut().into_iter().for_each(|keys| keys.retain(|_, value| !value.is_null()));
    let document = Context::new(key, Scope::Mesh(&call.state)).document(keys)?;
    CODES.write(call, vec![Change::put(document.clone()).only_if(condition)]).await?;
    Ok(ok(root, &json!({ "RealtimeLogConfig": describe(&document) })))
}

fn describe(document: &Document) -> Value {
    let Document::RealTimeLogConfig(log) = document else { return Value::Null };
    let end_points = log.end_points.iter().map(|it| {
        let stream = &it.kinesis_stream_config;
        let role = stream.role_arn.as_deref().unwrap_or_default();
        let stream = json!({ "RoleARN": role, "StreamARN": stream.stream_arn });
        json!({ "StreamType": it.stream_type, "KinesisStreamConfig": stream })
    });
    // In the order in which records have them.
    let mut fields = log.fields.clone();
    fields.sort();
    json!({
        "ARN": id::arn(ARN_TYPE, log.name.as_str()),
        "Name": log.name,
        "SamplingRate": log.sampling_rate,
        "EndPoints": end_points.collect::<Value>(),
        "Fields": fields,
    })
}
