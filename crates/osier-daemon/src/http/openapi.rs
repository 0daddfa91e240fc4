//! `/openapi.json`, generated from the handlers and their types.

mod codegen;

use axum::{Json, extract::State};
use osier_api::ErrorBody;
use serde_json::Value;
use utoipa::{
    OpenApi, ToSchema,
    openapi::{
        self, ContentBuilder, Ref, RefOr, Required, Response, ResponseBuilder,
        path::{Operation, ParameterBuilder, ParameterIn},
        security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme},
    },
};

use crate::http::server::Shared;

/// Name of the security scheme.
const TOKEN: &str = "token";

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Osier",
        description = "The local API of a running node. The token is the content of the file \
                       api.token in its data directory."
    ),
    servers((url = "/")),
    components(schemas(ErrorBody)),
    tags(
        (name = "topics", description = "Topics and their state"),
        (name = "entries", description = "Read, write and follow history"),
        (name = "messages", description = "Timelines, and pages of messages"),
        (name = "values", description = "Edits, reactions, profiles and other state"),
        (name = "trust", description = "Trust lists and grants"),
        (name = "spaces", description = "Several topics as one"),
        (name = "providers", description = "Providers and their sessions"),
        (name = "moderation", description = "Removals, bans and reports of the Nostr relay"),
        (name = "node", description = "The node itself"),
        (name = "health", description = "Monitoring"),
        (name = "dashboard", description = "The page, and links to it")
    )
)]
struct Frame;

/// This description.
#[utoipa::path(get, path = "/openapi.json", tag = "health", security(()),
    responses((status = 200, body = Value)))]
pub(crate) async fn document(State(shared): State<Shared>) -> Json<Value> {
    Json(Value::clone(&shared.description))
}

/// Completes the handlers' descriptions with everything that they have in common.
pub(crate) fn describe(paths: openapi::OpenApi) -> Value {
    let mut document = Frame::openapi();
    document.merge(paths);
    if let Some(components) = document.components.as_mut() {
        let bearer = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
        components.add_security_scheme(TOKEN, bearer);
    }
    document.security = Some(vec![SecurityRequirement::new(TOKEN, Vec::<String>::new())]);
    for (path, item) in &mut document.paths.paths {
        let operations = [
            ("get", &mut item.get),
            ("put", &mut item.put),
            ("post", &mut item.post),
            ("delete", &mut item.delete),
        ];
        for (method, operation) in operations {
            if let Some(operation) = operation {
                operation.operation_id = Some(name(method, path));
                add_path_parameters(path, operation);
                add_error_response(operation);
            }
        }
    }
    let mut document = serde_json::json!(document);
    codegen::adapt(&mut document["components"]["schemas"]);
    document
}

/// A unique operation id, such as `get_topics_t_trust`.
fn name(method: &str, path: &str) -> String {
    let words = path.split(|c: char| !c.is_ascii_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && *word != "v1");
    std::iter::once(method)
        .chain(words)
        .collect::<Vec<_>>()
        .join("_")
}

fn add_error_response(operation: &mut Operation) {
    let schema = Ref::from_schema_name(ErrorBody::name());
    let content = ContentBuilder::new().schema(Some(schema)).build();
    let refusal: Response = ResponseBuilder::new()
        .description("What failed, and what to do next")
        .content("application/json", content)
        .build();
    let responses = &mut operation.responses.responses;
    for (status, response) in responses.iter_mut() {
        if let RefOr::T(response) = response
            && response.description.is_empty()
        {
            let words = if status == "201" { "Created" } else { "Done" };
            words.clone_into(&mut response.description);
        }
    }
    responses.insert("4XX".to_owned(), RefOr::T(refusal.clone()));
    responses.insert("default".to_owned(), RefOr::T(refusal));
}

/// Describes the placeholders that many routes share.
fn add_path_parameters(path: &str, operation: &mut Operation) {
    for segment in path.split('/') {
        let (name, description) = match segment {
            "{t}" => ("t", "A topic's name, id or id prefix"),
            "{s}" => ("s", "A space's name, id or id prefix"),
            "{node}" => ("node", "A node id"),
            _ => continue,
        };
        let parameter = ParameterBuilder::new()
            .name(name)
            .parameter_in(ParameterIn::Path)
            .required(Required::True)
            .description(Some(description))
            .schema(Some(<String as utoipa::PartialSchema>::schema()));
        let parameters = operation.parameters.get_or_insert_default();
        parameters.retain(
            |parameter| !matches!(parameter, RefOr::T(parameter) if parameter.name == name),
        );
        parameters.push(parameter.build().into());
    }
}
