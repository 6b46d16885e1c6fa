//! The routes, fields and values that OpenAPI documents and JSON schemas describe.

use serde_json::Value;

use super::Names;

pub(super) fn openapi_names(document: &Value) -> Names {
    let mut walk = Walk { document, names: Names::new() };
    for (name, schema) in members(&document["components"]["schemas"]) {
        walk.definition(name, schema);
    }
    for (path, operations) in members(&document["paths"]) {
        for (method, operation) in members(operations) {
            walk.operation(&format!("{} {path}", method.to_uppercase()), operation);
        }
    }
    walk.names
}

pub(super) fn chart_names(document: &Value) -> Names {
    let mut walk = Walk { document, names: Names::new() };
    walk.definition("values", document);
    for (name, schema) in members(&document["definitions"]) {
        walk.definition(name, schema);
    }
    walk.names
}

struct Walk<'a> {
    document: &'a Value,
    names: Names,
}

impl Walk<'_> {
    fn operation(&mut self, route: &str, operation: &Value) {
        self.names.insert(route.to_owned());
        if let Some(id) = operation["operationId"].as_str() {
            self.names.insert(format!("{route} is {id}"));
        }
        for parameter in elements(&operation["parameters"]) {
            let name = parameter["name"].as_str().unwrap();
            self.schema(&format!("{route} parameter {name}"), &parameter["schema"]);
        }
        for (media_type, body) in members(&operation["requestBody"]["content"]) {
            self.schema(&format!("{route} body {media_type}"), &body["schema"]);
        }
        for (status, response) in members(&operation["responses"]) {
            self.names.insert(format!("{route} {status}"));
            for (media_type, body) in members(&response["content"]) {
                self.schema(&format!("{route} {status} {media_type}"), &body["schema"]);
            }
        }
    }

    /// Adds a schema that may refer to a named one, whose fields are listed under that name.
    fn schema(&mut self, place: &str, schema: &Value) {
        self.names.insert(place.to_owned());
        if let Some(reference) = schema["$ref"].as_str() {
            self.names.insert(format!("{place}: {}", reference.rsplit('/').next().unwrap()));
        } else {
            self.definition(place, schema);
        }
    }

    fn definition(&mut self, place: &str, schema: &Value) {
        if let Some(reference) = schema["$ref"].as_str() {
            let target = self.document.pointer(reference.trim_start_matches('#'));
            self.definition(place, target.unwrap_or_else(|| panic!("no schema {reference}")));
        }
        for (name, field) in members(&schema["properties"]) {
            self.schema(&format!("{place}.{name}"), field);
        }
        for key in ["items", "additionalProperties"] {
            if schema[key].is_object() {
                self.schema(&format!("{place}[]"), &schema[key]);
            }
        }
        for value in elements(&schema["enum"]) {
            self.names.insert(format!("{place} = {value}"));
        }
        // The fields of all parts are the schema's own, however they are divided.
        for part in elements(&schema["allOf"]) {
            self.definition(place, part);
        }
        for alternative in elements(&schema["oneOf"]).chain(elements(&schema["anyOf"])) {
            self.schema(place, alternative);
        }
    }
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
