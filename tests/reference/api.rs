//! The page of the admin API, from the OpenAPI document: the routes, without their objects.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::Value;

use super::markdown::{anchor, code, paragraphs, sentence, table};
use super::schema::{self, Links, entries, items, text};
use super::{compare_page, files, openapi};

#[test]
fn api_is_current() -> Result<()> {
    let document = openapi()?;
    let components = &document["components"]["schemas"];
    let links = files::site_links()?;
    let api = Api { components, links };

    let mut by_tag = BTreeMap::<_, Vec<_>>::new();
    for (path, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(methods) {
            let route = code(format!("{} {path}", method.to_uppercase()));
            by_tag.entry(text(&operation["tags"][0])).or_default().push((route, operation));
        }
    }
    let overview = by_tag.values().flatten().map(|(route, operation)| {
        [format!("[{route}](#{})", anchor(route)), text(&operation["summary"]).to_owned()]
    });
    let mut page = table(["route", "summary"], &overview.collect::<Vec<_>>());
    for (tag, routes) in &by_tag {
        page += &format!("## Routes: {tag}\n\n");
        page.extend(routes.iter().map(|(route, operation)| api.route(route, operation)));
    }
    compare_page("api.md", &page)
}

struct Api<'a> {
    components: &'a Value,
    links: Links,
}

impl Api<'_> {
    fn route(&self, route: &str, operation: &Value) -> String {
        let (summary, more) = (text(&operation["summary"]), text(&operation["description"]));
        let about = paragraphs(format!("{} {more}", sentence(summary)).trim_end());
        let parameters = items(&operation["parameters"]).map(|one| {
            let required = if one["required"] == true { ", required" } else { "" };
            [
                code(text(&one["name"])),
                format!("{}{required}", text(&one["in"])),
                self.type_of(&one["schema"]),
                sentence(text(&one["description"])),
            ]
        });
        let parameters: Vec<_> = parameters.collect();
        let parameters = table(["parameter", "in", "type", "description"], &parameters);
        let body = operation.get("requestBody").map(|body| self.body(body));
        let body = body.map(|body| format!("Request body: {body}.\n\n")).unwrap_or_default();
        let responses = entries(&operation["responses"]).filter(|(status, _)| *status != "default");
        let responses = responses.map(|(status, response)| {
            [status.clone(), self.body(response), sentence(text(&response["description"]))]
        });
        let responses = table(["status", "body", "description"], &responses.collect::<Vec<_>>());
        format!("### {route}\n\n{about}{parameters}{body}{responses}")
    }

    fn body(&self, message: &Value) -> String {
        let content = entries(&message["content"]).map(|(media_type, content)| {
            let is_json = media_type.ends_with("json") && content.get("schema").is_some();
            if is_json { self.type_of(&content["schema"]) } else { code(media_type) }
        });
        content.collect::<Vec<_>>().join(" or ")
    }

    fn type_of(&self, schema: &Value) -> String {
        schema::type_of(&schema::simplify(schema, self.components), &self.links)
    }
}
