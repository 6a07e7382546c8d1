//! The reference of all scenario fields, generated from their doc comments: a JSON Schema, and an
//! annotated TOML file.

use serde_json::{Map, Value};

use super::Scenario;

/// The JSON Schema of a scenario.
pub fn schema() -> Value {
    schemars::schema_for!(Scenario).to_value()
}

/// Every field with its type, default and description, in the form of a scenario. Values in angle
/// brackets are required; all others are defaults.
pub fn reference() -> String {
    let schema = schema();
    let mut writer = Writer { root: &schema, text: String::new(), referenced_types: Vec::new() };
    writer.doc(&schema, "");
    let (sections, plain): (Vec<_>, Vec<_>) =
        properties(&schema).into_iter().partition(|(_, field)| writer.is_section(field));
    for (name, field) in plain {
        writer.field(name, field, is_required(&schema, name), "");
    }
    for (name, field) in sections {
        writer.section(name, field, is_required(&schema, name));
    }
    writer.referenced_types();
    writer.text
}

/// Writes the parts of the reference.
struct Writer<'a> {
    root: &'a Value,
    text: String,
    /// The types with several variants, which are described at the end, in the order of their first
    /// use.
    referenced_types: Vec<&'a str>,
}

impl<'a> Writer<'a> {
    fn line(&mut self, line: &str) {
        self.text.push_str(line.trim_end());
        self.text.push('\n');
    }

    /// Writes a description as comment lines.
    fn doc(&mut self, schema: &Value, indent: &str) {
        self.comment(schema.get("description").and_then(Value::as_str).unwrap_or_default(), indent);
    }

    fn comment(&mut self, text: &str, indent: &str) {
        let width = COLUMNS - indent.len() - 2;
        let mut line = String::new();
        for word in text.split_whitespace() {
            if !line.is_empty() && line.chars().count() + 1 + word.chars().count() > width {
                self.line(&format!("{indent}# {line}"));
                line.clear();
            }
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
        if !line.is_empty() {
            self.line(&format!("{indent}# {line}"));
        }
    }

    /// Writes a field.
    fn field(&mut self, name: &str, field: &'a Value, required: bool, indent: &str) {
        self.text.push('\n');
        self.doc(field, indent);
        let mut kind = self.kind(field);
        if kind.len() > KIND_COLUMNS {
            self.comment(&format!("One of {kind}."), indent);
            kind = "one of these".to_owned();
        }
        self.line(&match field.get("default") {
            Some(default) if !default.is_null() => {
                format!("{indent}{name} = {}  # {kind}", toml_of(default))
            }
            Some(_) | None if required => format!("{indent}{name} = <{kind}>  # required"),
            Some(_) | None => format!("{indent}# {name} = <{kind}>"),
        });
    }

    fn section(&mut self, name: &str, field: &'a Value, required: bool) {
        self.text.push('\n');
        self.doc(field, "");
        let item_type = self.items(field);
        let schema = self.resolve(item_type.unwrap_or(field));
        let brackets =
            if item_type.is_some() { format!("[[{name}]]") } else { format!("[{name}]") };
        let note = if required { "  # required" } else { "" };
        match schema.get("oneOf").and_then(Value::as_array) {
            None => {
                self.line(&format!("{brackets}{note}"));
                self.fields(schema, "");
            }
            Some(variants) => {
                self.line(&format!("{brackets}{note}  # one of:"));
                for variant in variants {
                    self.variant(variant, "    ");
                }
            }
        }
    }

    fn fields(&mut self, schema: &'a Value, indent: &str) {
        for (name, field) in properties(schema) {
            if field.get("const").is_none() {
                self.field(name, field, is_required(schema, name), indent);
            }
        }
    }

    /// Writes one variant of a tagged type.
    fn variant(&mut self, variant: &'a Value, indent: &str) {
        self.text.push('\n');
        self.doc(variant, indent);
        let tags = properties(variant)
            .into_iter()
            .filter_map(|(name, field)| Some((name, field.get("const")?)));
        for (name, tag) in tags {
            self.line(&format!("{indent}{name} = {}", toml_of(tag)));
        }
        self.fields(variant, indent);
        if let Some(inner) = variant.get("$ref") {
            let inner = self.named(inner);
            self.fields(inner, indent);
        }
    }

    /// The type of a field in a few words. Types with several variants are noted for the end of the
    /// reference.
    fn kind(&mut self, field: &'a Value) -> String {
        if let Some(any) = field.get("anyOf").and_then(Value::as_array) {
            // An optional value of a named type.
            let some = any
                .iter()
                .find(|schema| schema.get("type").and_then(Value::as_str) != Some("null"));
            return some.map_or_else(String::new, |some| self.kind(some));
        }
        let Some(name) = field.get("$ref").and_then(Value::as_str).map(type_name) else {
            return plain_kind(field);
        };
        let schema = self.resolve(field);
        let Some(variants) = schema.get("oneOf").and_then(Value::as_array) else {
            let kind = plain_kind(schema);
            return if kind == "text" { display_name(name) } else { kind };
        };
        let words = variants
            .iter()
            .map(|variant| variant.get("const").and_then(Value::as_str).filter(|_| name != WHO));
        if let Some(words) = words.collect::<Option<Vec<&str>>>() {
            return words.iter().map(|word| format!("\"{word}\"")).collect::<Vec<_>>().join(" | ");
        }
        if !self.referenced_types.contains(&name) {
            self.referenced_types.push(name);
        }
        format!("{}, see below", display_name(name))
    }

    /// Writes the types with several variants that fields refer to. This can add further types to
    /// the list.
    fn referenced_types(&mut self) {
        let mut written = 0;
        while written < self.referenced_types.len() {
            let name = self.referenced_types[written];
            written += 1;
            let Some(schema) = self.root["$defs"].get(name) else { continue };
            self.text.push('\n');
            self.line(&format!("# --- {} ---", display_name(name)));
            self.doc(schema, "");
            let examples = schema
                .get("examples")
                .and_then(Value::as_array)
                .map(Vec::as_slice)
                .unwrap_or_default();
            for example in examples {
                self.line(&format!("#     {}", toml_of(example)));
            }
            for variant in schema.get("oneOf").and_then(Value::as_array).into_iter().flatten() {
                let variant = self.resolve(variant);
                if !properties(variant).is_empty() {
                    self.variant(variant, "    ");
                }
            }
        }
    }

    /// The element type of a list, if it is a named type.
    fn items(&self, field: &'a Value) -> Option<&'a Value> {
        self.resolve(field).get("items").filter(|items| items.get("$ref").is_some())
    }

    /// Whether a field is written as a section: its value or elements are always tables with known
    /// fields.
    fn is_section(&self, field: &'a Value) -> bool {
        let schema = self.resolve(self.items(field).unwrap_or(field));
        let has_no_fields = |value_schema: &Value| properties(value_schema).is_empty();
        match schema.get("oneOf").and_then(Value::as_array) {
            Some(variants) => !variants.iter().any(has_no_fields),
            None => !has_no_fields(schema),
        }
    }

    fn resolve(&self, schema: &'a Value) -> &'a Value {
        if let Some(any) = schema.get("anyOf").and_then(Value::as_array) {
            return any
                .iter()
                .find(|inner| inner.get("$ref").is_some())
                .map_or(schema, |inner| self.resolve(inner));
        }
        schema.get("$ref").map_or(schema, |name| self.named(name))
    }

    fn named(&self, reference: &Value) -> &'a Value {
        let name = type_name(reference.as_str().expect("`$ref` must be a string"));
        &self.root["$defs"][name]
    }
}

/// The line length at which comments are wrapped.
const COLUMNS: usize = 120;
/// The maximum length of a type that is written on a field's line.
const KIND_COLUMNS: usize = 60;
/// The schema's name for `PeerSelection`. Its only variant that is a single word is `all`, so the
/// type is described at the end instead of listing the words.
const WHO: &str = "Who";

/// The name of the type that a `$ref` refers to.
fn type_name(reference: &str) -> &str {
    reference.rsplit('/').next().unwrap_or(reference)
}

/// The name under which the reference shows a type.
fn display_name(name: &str) -> String {
    match name {
        "Rate" => "bandwidth".to_owned(),
        "Span" => "duration".to_owned(),
        WHO => "peers".to_owned(),
        _ => name.trim_end_matches("Config").to_lowercase(),
    }
}

fn properties(schema: &Value) -> Vec<(&str, &Value)> {
    let all = schema.get("properties").and_then(Value::as_object);
    all.into_iter().flat_map(Map::iter).map(|(name, field)| (name.as_str(), field)).collect()
}

fn is_required(schema: &Value, name: &str) -> bool {
    let required = schema.get("required").and_then(Value::as_array);
    required
        .is_some_and(|names| names.iter().any(|required_name| required_name.as_str() == Some(name)))
}

fn plain_kind(field: &Value) -> String {
    let kind = match field.get("type") {
        Some(Value::String(kind)) => kind.as_str(),
        // An optional value: a list of its type and null.
        Some(Value::Array(kinds)) => {
            kinds.iter().filter_map(Value::as_str).next().unwrap_or_default()
        }
        Some(Value::Bool(_) | Value::Null | Value::Number(_) | Value::Object(_)) | None => "",
    };
    match kind {
        "array" => "list",
        "boolean" => "true or false",
        "integer" => "whole number",
        "string" => "text",
        other => other,
    }
    .to_owned()
}

/// Formats a value as TOML on one line.
fn toml_of(value: &Value) -> String {
    match value {
        Value::Array(values) => {
            format!("[{}]", values.iter().map(toml_of).collect::<Vec<_>>().join(", "))
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
        Value::Null => String::new(),
        Value::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|(name, value)| format!("{name} = {}", toml_of(value))).collect();
            format!("{{ {} }}", fields.join(", "))
        }
    }
}
