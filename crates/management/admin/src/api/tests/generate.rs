//! Generates the OpenAPI document from the routes and their types.

use std::collections::BTreeMap;

use http::Method;
use model::bounded::SCHEMA_PREFIX;
use model::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
use utoipa::openapi::schema::{Schema, Type};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::{PathItem, Ref, RefOr};
use utoipa::{Modify, OpenApi};
use utoipa_axum::router::OpenApiRouter;

use crate::api::routes;
use crate::problem::Problem;
use crate::rules::Rule;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Shoal",
        description = "Every node of the mesh offers this API and accepts every command. Commands \
            are written to the mesh's log, and take effect on all nodes. Errors are sent as \
            problem details (RFC 9457)."
    ),
    components(schemas(
        Problem, CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy, model::AddressSet,
        model::Notification,
        model::dns_provider::DnsProvider,
        model::RedirectList
    )),
    modifiers(&Bearer),
    security((), ("token" = []))
)]
struct Document;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let mut bearer = Http::new(HttpAuthScheme::Bearer);
        let described = "A token of the mesh, or the content of admin.token_file, if the node has \
            one. `x-shoal-right` of each operation names the right that a token of the mesh needs.";
        bearer.description = Some(described.into());
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("token", SecurityScheme::Http(bearer));
    }
}

/// What `openapi.json` must be.
pub(super) fn generate() -> String {
    let all = OpenApiRouter::with_openapi(Document::openapi()).merge(routes().documented);
    let mut document = all.into_openapi();
    if let Some(components) = &mut document.components {
        inline_numbers(&mut components.schemas);
        components.schemas.values_mut().for_each(say_what_flags_are);
    }
    document.paths.paths.iter_mut().for_each(|(path, item)| say_rights(path, item));
    document.to_pretty_json().unwrap() + "\n"
}

/// Writes the bounds of each number at its key, where utoipa refers to a schema of their own.
fn inline_numbers(schemas: &mut BTreeMap<String, RefOr<Schema>>) {
    let numbers: BTreeMap<_, _> =
        schemas.extract_if(.., |name, _| name.starts_with(SCHEMA_PREFIX)).collect();
    let inlined = |reference: &Ref| {
        let name = reference.ref_location.rsplit('/').next()?;
        let RefOr::T(Schema::Object(number)) = numbers.get(name)? else { return None };
        let mut number = number.clone();
        number.description = Some(reference.description.clone());
        number.default.clone_from(&reference.default);
        Some(number)
    };
    let objects = schemas.values_mut().filter_map(|schema| match schema {
        RefOr::T(Schema::Object(object)) => Some(object),
        _ => None,
    });
    for property in objects.flat_map(|object| object.properties.values_mut()) {
        let number = match &*property {
            RefOr::Ref(reference) => inlined(reference),
            RefOr::T(Schema::OneOf(optional)) => optional.items.iter().find_map(|item| {
                let RefOr::Ref(reference) = item else { return None };
                let mut number = inlined(reference)?;
                number.schema_type = [Type::Integer, Type::Null].into_iter().collect();
                Some(number)
            }),
            RefOr::T(_) => None,
        };
        if let Some(number) = number {
            *property = number.into();
        }
    }
}

/// Documents that optional flags are false by default, unless their type says otherwise.
fn say_what_flags_are(schema: &mut RefOr<Schema>) {
    let RefOr::T(Schema::Object(object)) = schema else { return };
    for (name, property) in &mut object.properties {
        if let RefOr::T(Schema::Object(flag)) = property
            && flag.schema_type == Type::Boolean.into()
            && !object.required.contains(name)
        {
            flag.default.get_or_insert(false.into());
        }
    }
}

/// Documents the right that each operation needs, as `x-shoal-right`.
fn say_rights(path: &str, item: &mut PathItem) {
    let PathItem { get, put, post, delete, .. } = item;
    for (method, operation) in
        [(Method::GET, get), (Method::PUT, put), (Method::POST, post), (Method::DELETE, delete)]
    {
        if let (Some(operation), Some(rule)) = (operation, Rule::of(&method, path)) {
            let extensions = operation.extensions.get_or_insert_default();
            extensions.insert("x-shoal-right".to_owned(), rule.describe().into());
        }
    }
}
