//! The page of the HTTP API's routes, from its OpenAPI document.

use serde_json::Value;

use super::schema::{Format, Types, description, entries, list};
use super::text::{Markdown, escape};

pub(super) fn page() -> String {
    let document = synod_node_http_routes::openapi_document();
    let mut types = Types::new(&document["components"]["schemas"], Format::Json);
    let mut page = Markdown::default();
    page.heading(2, "Routes");
    for (path, methods) in entries(&document["paths"]) {
        for (method, route) in entries(methods) {
            page.heading(3, &format!("`{} {path}`", method.to_uppercase()));
            write_route(&mut page, &mut types, route);
        }
    }
    // No route names the events of `?after=`, since they share theirs with other events.
    types.link("ChainEvent", "");
    page.heading(2, "Types");
    types.write_sections(&mut page, 3);
    page.finish()
}

fn write_route<'a>(page: &mut Markdown, types: &mut Types<'a>, route: &'a Value) {
    page.prose(route["summary"].as_str().unwrap_or_default());
    page.prose(route["description"].as_str().unwrap_or_default());
    for parameter in list(&route["parameters"]) {
        let name = parameter["name"].as_str().expect("a parameter has a name");
        let place = parameter["in"].as_str().expect("a parameter has a place");
        let kind = types.kind(&parameter["schema"], "");
        let optional = if parameter["required"] == true { "" } else { "; optional" };
        let meaning = description(parameter);
        page.item(0, &format!("`{name}` ({kind} in the {place}{optional}): {meaning}"));
    }
    if let Some(request) = route.get("requestBody") {
        page.item(0, &format!("The request's body: {}.", body(types, request)));
    }
    let rows = entries(&route["responses"]).into_iter().map(|(status, response)| {
        let meaning = escape(response["description"].as_str().unwrap_or_default());
        [status.to_owned(), meaning, body(types, response)]
    });
    page.table(["Status", "Meaning", "Body"], rows);
}

/// The type of the body of a request or a response. Empty if it has none.
fn body<'a>(types: &mut Types<'a>, message: &'a Value) -> String {
    let forms = entries(&message["content"]).into_iter().map(|(media, content)| match media {
        "application/json" => types.kind(&content["schema"], ""),
        "text/event-stream" => format!("a stream of {}", types.kind(&content["schema"], "")),
        other => format!("`{other}`"),
    });
    Vec::from_iter(forms).join(" or ")
}
