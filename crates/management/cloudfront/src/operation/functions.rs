//! Functions. As in CloudFront, code is stored unchecked; but only code that runs is published.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use control::{Change, Condition};
use http::HeaderName;
use http::header::CONTENT_TYPE;
use manage::view::FunctionTrial;
use model::limits::functions::CODE_BYTES_MAX;
use model::resource::{Document, Key, Kind, Record, Resource};
use model::{FunctionCode, FunctionStages};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::tags;
use crate::call::{Call, Response, no_content, ok, with_etag, with_header};
use crate::error::{Error, Result};
use crate::shape::{FunctionConfig, FunctionRequest, StoreAssociation, TestFunctionRequest, items};
use crate::store::{self, Codes, check_text};
use crate::{id, json};

const CODES: Codes = Codes {
    missing: "NoSuchFunctionExists",
    exists: "FunctionAlreadyExists",
    in_use: "FunctionInUse",
    too_many: "TooManyFunctions",
};
const RUNTIMES: [&str; 2] = ["cloudfront-js-1.0", "cloudfront-js-2.0"];
const NAME_BYTES_MAX: usize = 64;
const STORE_ARN_TYPE: &str = "key-value-store";

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Stage {
    Development,
    Live,
}

/// The configuration in the record of a function.
#[derive(Default, Serialize, Deserialize)]
struct Configs {
    development: Option<FunctionConfig>,
    live: Option<FunctionConfig>,
}

/// One stage of a function.
struct View {
    row: Resource,
    stages: Arc<FunctionStages>,
    stage: Stage,
    code: FunctionCode,
    config: FunctionConfig,
}

pub(crate) async fn create(call: &Call<'_>) -> Result<Response> {
    let given: FunctionRequest = call.body()?;
    let name = given.name.as_deref().unwrap_or_default();
    let is_valid = name.len() <= NAME_BYTES_MAX && !name.contains('.');
    let invalid = || Error::invalid("Name: expected 1 to 64 of A-Z, a-z, 0-9, - and _");
    let name = name.parse().ok().filter(|_| is_valid).ok_or_else(invalid)?;
    if call.state.function(&name).is_some() {
        return Err(Error::new(CODES.exists, format!("the function {name} exists")));
    }
    let stages = FunctionStages { name, development: code(call, &given)?, live: None };
    let configs = Configs { development: Some(given.function_config), live: None };
    let (change, row) = change(call, stages, &configs, None, store::next_record(call, None));
    CODES.write(call, vec![change.with_tags(Some(tags::read(&given.tags)?))]).await?;
    let view = View::of(store::dated(call, row), Stage::Development)?;
    Ok(call.created(&view.row.name, view.answer(call)))
}

pub(crate) fn describe(call: &Call<'_>, name: &str) -> Result<Response> {
    Ok(find(call, name, stage(call.query("Stage"))?)?.answer(call))
}

pub(crate) fn get(call: &Call<'_>, name: &str) -> Result<Response> {
    let view = find(call, name, stage(call.query("Stage"))?)?;
    let response = with_etag(Response::new(view.code.code.clone().into()), &view.etag(call));
    Ok(with_header(response, CONTENT_TYPE, "application/octet-stream"))
}

pub(crate) async fn update(call: &Call<'_>, name: &str) -> Result<Response> {
    let (known, given) = (current(call, name)?, call.body::<FunctionRequest>()?);
    let stages = FunctionStages { development: code(call, &given)?, ..(*known.stages).clone() };
    let configs = Configs { development: Some(given.function_config), ..configs(&known.row) };
    let record = store::next_record(call, Some(&known.row));
    let (change, row) = change(call, stages, &configs, Some(&known.row), record);
    CODES.write(call, vec![change]).await?;
    let view = View::of(store::dated(call, row), Stage::Development)?;
    // The service model has this spelling, and SDKs read no other.
    Ok(with_header(view.answer(call), HeaderName::from_static("ettag"), &view.etag(call)))
}

pub(crate) async fn publish(call: &Call<'_>, name: &str) -> Result<Response> {
    let View { row, stages, code, config, .. } = current(call, name)?;
    if let Some(error) = call.session.process.function_error(code.code, code.store.is_some()).await
    {
        return Err(Error::invalid(format!("function {name}: {error}")));
    }
    let configs = Configs { development: Some(config.clone()), live: Some(config) };
    // The development stage keeps its ETag.
    let record = Record { revision: revision(&row), ..store::next_record(call, Some(&row)) };
    let (change, row) = change(call, (*stages).clone().published(), &configs, Some(&row), record);
    CODES.write(call, vec![change]).await?;
    Ok(ok("FunctionSummary", &View::of(store::dated(call, row), Stage::Live)?.summary(call)))
}

pub(crate) async fn test(call: &Call<'_>, name: &str) -> Result<Response> {
    let given: TestFunctionRequest = call.body()?;
    let view = find(call, name, stage(given.stage)?)?;
    call.check_etag(&view.etag(call)).or_else(|_| current(call, name).map(drop))?;
    let event = serde_json::from_slice::<Value>(&blob("EventObject", &given.event_object)?);
    let invalid = || Error::invalid("EventObject: expected a JSON object");
    let event = event.ok().filter(Value::is_object).ok_or_else(invalid)?;
    let FunctionCode { code, store } = view.code.clone();
    let tried = call.session.try_function(FunctionTrial { code, store, event }).await?;
    let mut output = tried.output.unwrap_or_else(|| json!({}));
    output.as_object_mut().into_iter().for_each(|members| members.retain(|_, it| !it.is_null()));
    let result = json!({
        "FunctionSummary": view.summary(call),
        "ComputeUtilization": tried.compute_utilization,
        "FunctionExecutionLogs": tried.lines,
        "FunctionErrorMessage": tried.error.unwrap_or_default(),
        "FunctionOutput": output.to_string(),
    });
    Ok(ok("TestResult", &result))
}

pub(crate) async fn delete(call: &Call<'_>, name: &str) -> Result<Response> {
    let View { row, .. } = current(call, name)?;
    let change = Change::delete(row.document.key()).only_if(Condition::Version(row.version));
    CODES.write(call, vec![change]).await.map(|()| no_content())
}

/// Without a stage, it lists both.
pub(crate) fn list(call: &Call<'_>) -> Result<Response> {
    let wanted = call.query("Stage").map(|given| stage(Some(given))).transpose()?;
    let stages = [Stage::Development, Stage::Live].into_iter();
    let stages = stages.filter(|stage| wanted.is_none_or(|wanted| wanted == *stage));
    let rows = call.state.resources(Kind::Function);
    let views = rows.flat_map(|row| stages.clone().flat_map(move |it| View::of(row.clone(), it)));
    // The space sorts before every character of a name.
    let marker = |view: &View| format!("{} {}", view.row.name, view.stage as u8);
    let page = call.page()?;
    let (views, next) = page.cut(views.filter(|view| marker(view) > page.marker).collect(), marker);
    Ok(page.answer("FunctionList", views.iter().map(|view| view.summary(call)).collect(), next))
}

impl View {
    fn of(row: Resource, stage: Stage) -> Result<View> {
        let missing = || Error::new(CODES.missing, format!("{} is not published", row.name));
        let Document::Function(stages) = row.document.clone() else { return Err(missing()) };
        let Configs { development, live } = configs(&row);
        let (code, config) = match stage {
            Stage::Development => (stages.development.clone(), development),
            Stage::Live => (stages.live.clone().ok_or_else(missing)?, live.or(development)),
        };
        let usual = || FunctionConfig { runtime: RUNTIMES[1].into(), ..Default::default() };
        let mut config = config.unwrap_or_else(usual);
        let store = code.store.as_ref().map(|it| id::arn(STORE_ARN_TYPE, it.as_str()));
        config.key_value_store_associations =
            store.map(|arn| [StoreAssociation { arn }].into_iter().collect());
        Ok(View { row, stages, stage, code, config })
    }

    fn etag(&self, call: &Call<'_>) -> String {
        let revision = (self.stage == Stage::Development).then(|| revision(&self.row));
        store::etag(call, &(&self.row.name, revision, &self.code, &self.config))
    }

    fn summary(&self, call: &Call<'_>) -> Value {
        let (key, time) = (self.row.document.key(), self.row.time.unwrap_or_default());
        let created = self.row.record.as_ref().map_or(time, |record| record.created);
        let status = match self.stages.live {
            None => "UNPUBLISHED",
            Some(_) if call.state.users_of(&[key].into()).next().is_none() => "UNASSOCIATED",
            Some(_) => "DEPLOYED",
        };
        json!({
            "Name": self.row.name,
            "Status": status,
            "FunctionConfig": self.config,
            "FunctionMetadata": {
                "FunctionARN": id::arn("function", &self.row.name),
                "Stage": self.stage,
                "CreatedTime": id::timestamp(created),
                "LastModifiedTime": id::timestamp(time),
            },
        })
    }

    fn answer(&self, call: &Call<'_>) -> Response {
        with_etag(ok("FunctionSummary", &self.summary(call)), &self.etag(call))
    }
}

fn find(call: &Call<'_>, name: &str, stage: Stage) -> Result<View> {
    let row = Key::new(Kind::Function, name).ok().and_then(|key| call.state.resource(&key));
    View::of(row.ok_or_else(|| CODES.missing(Kind::Function, name))?, stage)
}

/// The development stage, if the client has its ETag.
fn current(call: &Call<'_>, name: &str) -> Result<View> {
    let view = find(call, name, Stage::Development)?;
    call.check_etag(&view.etag(call)).map(|()| view)
}

fn stage(given: Option<String>) -> Result<Stage> {
    match given.as_deref() {
        None | Some("DEVELOPMENT") => Ok(Stage::Development),
        Some("LIVE") => Ok(Stage::Live),
        Some(_) => Err(Error::invalid("Stage: expected DEVELOPMENT or LIVE")),
    }
}

fn configs(row: &Resource) -> Configs {
    row.record.as_ref().and_then(|it| json::read_record(&it.config)).unwrap_or_default()
}

fn revision(row: &Resource) -> u64 {
    row.record.as_ref().map_or(0, |record| record.revision)
}

fn code(call: &Call<'_>, given: &FunctionRequest) -> Result<FunctionCode> {
    let config = &given.function_config;
    check_text("Comment", &config.comment)?;
    if !RUNTIMES.contains(&config.runtime.as_str()) {
        return Err(Error::invalid(format!("Runtime: expected {}", RUNTIMES.join(" or "))));
    }
    let bytes = blob("FunctionCode", &given.function_code)?;
    Error::at_most("FunctionSizeLimitExceeded", "bytes of code", bytes.len(), CODE_BYTES_MAX)?;
    let code =
        String::from_utf8(bytes).map_err(|_| Error::invalid("FunctionCode: expected UTF-8"))?;
    let stores = items(config.key_value_store_associations.as_ref());
    Error::at_most("InvalidArgument", "KeyValueStoreAssociations", stores.len(), 1)?;
    let store = stores.first().map(|StoreAssociation { arn }| {
        let name = id::in_arn(STORE_ARN_TYPE, arn).and_then(|name| name.parse().ok());
        let how = "fill one with `shoal kv`, and end the ARN with its name";
        let missing = || Error::invalid(format!("there is no store {arn}: {how}"));
        name.filter(|name| call.state.store(name).is_some()).ok_or_else(missing)
    });
    Ok(FunctionCode { code, store: store.transpose()? })
}

fn blob(member: &str, text: &str) -> Result<Vec<u8>> {
    BASE64_STANDARD
        .decode(text.trim())
        .map_err(|_| Error::invalid(format!("{member}: expected Base64")))
}

/// The change that writes `stages` in place of `known`, and the row that it gives.
fn change(
    call: &Call<'_>,
    stages: FunctionStages,
    configs: &Configs,
    known: Option<&Resource>,
    record: Record,
) -> (Change, Resource) {
    let config = json!(configs).to_string();
    let record = Arc::new(Record { shape: "Function".into(), config, ..record });
    let condition = known.map_or(Condition::Absent, |row| Condition::Version(row.version));
    let change = Change::put(stages.clone()).with_record(Some(record.clone())).only_if(condition);
    (change, store::written(call, stages.into(), record))
}
