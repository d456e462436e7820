//! Create, get, update, delete and list, for the kinds that are only a configuration with an id.

use serde_json::{Value, json};

use crate::call::{Call, Response, no_content, ok, with_etag};
use crate::error::{Error, Result};
use crate::store::{self, Config, View};

/// How such a kind is shown.
pub(crate) trait Simple: Config {
    /// Whether it is updated at `/config`, or else at its own path.
    const IS_UPDATED_AT_CONFIG: bool;

    /// Its members besides its id and its configuration.
    fn times(view: &View<Self>) -> Value {
        json!({ "LastModifiedTime": view.modified })
    }

    /// Its item in a list: by default its id, its times, and the members of its configuration.
    fn summary(view: &View<Self>) -> Value {
        let mut summary = json!(view.config);
        summary["CallerReference"] = Value::Null;
        summary["Id"] = view.id.as_str().into();
        let times = Self::times(view);
        times.as_object().into_iter().flatten().for_each(|(key, time)| summary[key] = time.clone());
        summary
    }
}

pub(crate) async fn create<C: Simple>(call: &Call<'_>) -> Result<Response> {
    let view = store::create::<C>(call, call.body()?, None).await?;
    Ok(call.created(&view.id, answer(&view)))
}

pub(crate) fn get<C: Simple>(call: &Call<'_>, id: &str) -> Result<Response> {
    store::find::<C>(call, id).map(|view| answer(&view))
}

pub(crate) fn get_config<C: Config>(call: &Call<'_>, id: &str) -> Result<Response> {
    let view = store::find::<C>(call, id)?;
    Ok(with_etag(ok(&format!("{}Config", C::NAME), &json!(view.config)), &view.etag))
}

pub(crate) async fn update<C: Simple>(call: &Call<'_>, id: &str) -> Result<Response> {
    store::update::<C>(call, id, call.body()?).await.map(|view| answer(&view))
}

pub(crate) async fn delete<C: Config>(call: &Call<'_>, id: &str) -> Result<Response> {
    store::delete::<C>(call, id).await.map(|()| no_content())
}

pub(crate) fn list<C: Simple>(call: &Call<'_>) -> Result<Response> {
    let managed = || C::managed().into_iter().map(|(id, _)| id.to_owned());
    let ids = match call.query("Type").as_deref() {
        None => managed().chain(store::ids::<C>(&call.state)).collect(),
        Some("managed") => managed().collect(),
        Some("custom") => store::ids::<C>(&call.state),
        Some(_) => return Err(Error::invalid("Type: expected managed or custom")),
    };
    let page = call.page()?;
    let (ids, next) = page.of_sorted(ids);
    let items = ids.iter().map(|id| store::find::<C>(call, id).map(|view| C::summary(&view)));
    Ok(page.answer(&format!("{}List", C::NAME), items.collect::<Result<_>>()?, next))
}

/// The whole resource.
pub(super) fn describe<C: Simple>(view: &View<C>) -> Value {
    let mut content = C::times(view);
    content["Id"] = view.id.as_str().into();
    content[format!("{}Config", C::NAME)] = json!(view.config);
    content
}

fn answer<C: Simple>(view: &View<C>) -> Response {
    with_etag(ok(C::NAME, &describe(view)), &view.etag)
}
