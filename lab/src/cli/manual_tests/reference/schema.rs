//! Describes the types of a JSON Schema: the fields of scenarios and experiments, and the bodies of
//! the HTTP API. Each type that has fields gets a section, to which its uses link.

use std::collections::{BTreeMap, VecDeque};

use serde_json::Value;
use synod_text::capitalised;

use super::text::{Markdown, code_list, sentence};
use crate::cli::manual_tests::markdown::anchor;

/// The page of a TOML file. A table is named by the path at which it first occurs.
pub(super) fn page(schema: &Value) -> String {
    let mut types = Types::new(&schema["$defs"], Format::Toml);
    let mut page = Markdown::default();
    page.heading(2, "The top level");
    types.write_fields(&mut page, schema, "");
    types.write_sections(&mut page, 2);
    page.finish()
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Json,
    Toml,
}

/// The named types of a schema, and those of them that were used so far.
pub(super) struct Types<'a> {
    definitions: &'a Value,
    format: Format,
    /// The heading of each type that was used.
    titles: BTreeMap<&'a str, String>,
    /// The types that have no section yet, each with the path of its first use.
    unwritten: VecDeque<(&'a str, String)>,
}

/// The types of TOML files that many fields have, with their titles.
const SHARED: [(&str, &str); 6] = [
    ("Coins", "Amount"),
    ("Distribution", "Distribution"),
    ("Drawn", "Random selection"),
    ("Rate", "Bandwidth"),
    ("Span", "Duration"),
    ("Who", "Selection of nodes"),
];

impl<'a> Types<'a> {
    pub(super) fn new(definitions: &'a Value, format: Format) -> Self {
        Self { definitions, format, titles: BTreeMap::new(), unwritten: VecDeque::new() }
    }

    /// Writes a section for each type that was used, and for those that these use.
    pub(super) fn write_sections(&mut self, page: &mut Markdown, level: usize) {
        let mut sections = BTreeMap::new();
        while let Some((name, path)) = self.unwritten.pop_front() {
            let title = self.titles[name].clone();
            let mut section = Markdown::default();
            section.heading(level, &title);
            self.write_type(&mut section, &self.definitions[name], &path, level);
            // Tables come before the types that they share.
            let place = (!title.starts_with('`'), title.replace('`', ""));
            sections.insert(place, section.finish());
        }
        for section in sections.values() {
            page.block(section);
        }
    }

    /// Returns a link to the section of a type, which is used at `path`.
    pub(super) fn link(&mut self, name: &'a str, path: &str) -> String {
        let shared = SHARED.iter().find(|(shared, _)| *shared == name);
        let (title, text) = match (self.format, shared) {
            (Format::Json, _) => (format!("`{name}`"), format!("`{name}`")),
            (Format::Toml, Some((_, title))) => ((*title).to_owned(), title.to_lowercase()),
            (Format::Toml, None) => (format!("`{path}`"), "table".to_owned()),
        };
        if !self.titles.contains_key(name) {
            self.titles.insert(name, title);
            self.unwritten.push_back((name, path.to_owned()));
        }
        format!("[{text}](#{})", anchor(&self.titles[name]))
    }

    /// The type of a value in a few words.
    pub(super) fn kind(&mut self, schema: &'a Value, path: &str) -> String {
        let schema = without_null(schema);
        if !words(self.resolve(schema)).is_empty() {
            return "string".to_owned();
        }
        if let Some(name) = referenced(schema) {
            return self.link(name, path);
        }
        if schema["items"].is_object() {
            return format!("list of {}", plural(&self.kind(&schema["items"], path)));
        }
        let table = if self.format == Format::Json { "object" } else { "table" };
        if schema["additionalProperties"].is_object() {
            let values = self.kind(&schema["additionalProperties"], path);
            return format!("{table} of {}", plural(&values));
        }
        let plain = schema["type"].as_str().into_iter();
        let plain = plain.chain(list(&schema["type"]).iter().filter_map(Value::as_str));
        let plain = plain.filter(|kind| *kind != "null").map(|kind| match kind {
            "array" => "list".to_owned(),
            "object" => table.to_owned(),
            other => other.to_owned(),
        });
        let variants = list(&schema["oneOf"]).iter().map(|variant| self.kind(variant, path));
        Vec::from_iter(plain.chain(variants)).join(" or ")
    }

    fn write_type(&mut self, page: &mut Markdown, schema: &'a Value, path: &str, level: usize) {
        page.paragraph(&capitalised(&description(schema)));
        let examples = list(&schema["examples"]);
        if !examples.is_empty() {
            page.paragraph(&format!("Examples: {}.", code_list(examples.iter().map(literal))));
        }
        self.write_fields(page, schema, path);
        let (tagged, untagged): (Vec<_>, Vec<_>) =
            list(&schema["oneOf"]).iter().partition(|variant| tag(variant).is_some());
        for variant in untagged {
            let form = match (variant.get("const"), fields(variant).keys().next()) {
                (Some(value), _) => format!("`{value}`"),
                (None, Some(field)) => format!("With the field `{field}`"),
                (None, None) => capitalised(&self.kind(variant, path)),
            };
            let meaning = description(variant);
            page.item(0, &if meaning.is_empty() { form } else { format!("{form}: {meaning}") });
        }
        for variant in tagged {
            let (name, value) = tag(variant).expect("the variant has a tag");
            let separator = if self.format == Format::Json { ":" } else { " =" };
            page.heading(level + 1, &format!("`{name}{separator} {value}`"));
            page.paragraph(&description(variant));
            self.write_fields(page, variant, path);
        }
    }

    /// Lists the fields of an object, the required ones first.
    fn write_fields(&mut self, page: &mut Markdown, object: &'a Value, path: &str) {
        for part in list(&object["allOf"]) {
            match referenced(part) {
                Some(name) => page.item(0, &format!("The fields of {}.", self.link(name, path))),
                None => self.write_fields(page, part, path),
            }
        }
        let is_required = |name: &str| list(&object["required"]).iter().any(|it| it == name);
        let mut fields = Vec::from_iter(fields(object));
        fields.retain(|(_, field)| constant(field).is_none());
        fields.sort_by_key(|(name, _)| !is_required(name));
        for (name, field) in fields {
            let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            let mut notes = vec![self.kind(field, &path)];
            match (self.format, is_required(name)) {
                (Format::Json, false) => notes.push("optional".to_owned()),
                (Format::Toml, true) => notes.push("required".to_owned()),
                (Format::Json, true) | (Format::Toml, false) => {}
            }
            notes.extend(self.default(field).map(|value| format!("default `{value}`")));
            let meaning =
                description(if has_description(field) { field } else { without_null(field) });
            page.item(0, &format!("`{name}` ({}): {meaning}", notes.join("; ")));
            self.write_words(page, field);
        }
    }

    /// Lists the words that a field, or each element of it, can be.
    fn write_words(&self, page: &mut Markdown, field: &'a Value) {
        let field = without_null(field);
        let words = words(self.resolve(field.get("items").unwrap_or(field)));
        if words.iter().any(|(_, meaning)| !meaning.is_empty()) {
            for (word, meaning) in words {
                page.item(1, &format!("`{word}`: {meaning}"));
            }
        } else if !words.is_empty() {
            page.item(1, &format!("One of {}.", code_list(words.iter().map(|(word, _)| word))));
        }
    }

    /// The default of a field. That of a table leaves out what its own section says.
    fn default(&self, field: &'a Value) -> Option<String> {
        let default = field.get("default").filter(|value| !value.is_null())?;
        let Some(entries) = default.as_object() else { return Some(literal(default)) };
        let table = self.resolve(without_null(field));
        let forms = Vec::from_iter(list(&table["oneOf"]).iter().chain([table]));
        let mut entries = entries.clone();
        entries.retain(|name, value| {
            !forms.iter().any(|form| form["properties"][name]["default"] == *value)
        });
        (!entries.is_empty()).then(|| literal(&Value::Object(entries)))
    }

    fn resolve(&self, schema: &'a Value) -> &'a Value {
        referenced(schema).map_or(schema, |name| &self.definitions[name])
    }
}

/// The words of a type that is one of several words, each with its meaning. Empty for other types.
pub(super) fn words(schema: &Value) -> Vec<(&str, String)> {
    let plain = list(&schema["enum"]).iter().map(|word| Some((word.as_str()?, String::new())));
    let variants = list(&schema["oneOf"]).iter();
    let described = variants.map(|it| Some((constant(it)?.as_str()?, description(it))));
    plain.chain(described).collect::<Option<_>>().unwrap_or_default()
}

/// The entries of a JSON object, in the order of their names.
pub(super) fn entries(object: &Value) -> BTreeMap<&str, &Value> {
    object.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value)).collect()
}

/// The elements of a JSON array. Empty for other values.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn description(schema: &Value) -> String {
    sentence(schema["description"].as_str().unwrap_or_default())
}

fn has_description(schema: &Value) -> bool {
    schema["description"].is_string()
}

fn fields(object: &Value) -> BTreeMap<&str, &Value> {
    entries(&object["properties"])
}

/// The name of the type that a schema refers to.
fn referenced(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// The type of an optional value where it is present.
fn without_null(schema: &Value) -> &Value {
    match list(schema.get("anyOf").unwrap_or(&schema["oneOf"])) {
        [some, null] | [null, some] if null["type"] == "null" => some,
        _ => schema,
    }
}

/// The one value that a schema allows.
fn constant(schema: &Value) -> Option<&Value> {
    match list(&schema["enum"]) {
        [only] => Some(only),
        _ => schema.get("const"),
    }
}

/// The field that tells a variant from the others, and its value.
fn tag(variant: &Value) -> Option<(&str, &Value)> {
    let own = fields(variant).into_iter().find_map(|(name, field)| Some((name, constant(field)?)));
    own.or_else(|| list(&variant["allOf"]).iter().find_map(tag))
}

/// A value as TOML on one line.
fn literal(value: &Value) -> String {
    match value {
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(literal)).join(", "))
        }
        Value::Object(_) => {
            let entry = |(name, value)| format!("{name} = {}", literal(value));
            format!("{{ {} }}", Vec::from_iter(entries(value).into_iter().map(entry)).join(", "))
        }
        Value::Bool(_) | Value::Null | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

/// The plural of what [`Types::kind`] returns. The name of a type stays as it is.
fn plural(kind: &str) -> String {
    let of_one = |kind: &str| {
        let end = kind.find([' ', ']']).unwrap_or(kind.len());
        let (noun, rest) = kind.split_at(end);
        if noun.ends_with('`') { kind.to_owned() } else { format!("{noun}s{rest}") }
    };
    Vec::from_iter(kind.split(" or ").map(of_one)).join(" or ")
}

#[test]
fn a_table_gets_a_section_and_each_of_its_kinds_a_heading() {
    let schema = serde_json::json!({
        "properties": {
            "cup": { "$ref": "#/$defs/Cup", "default": { "kind": "mug", "size": 2 }, "description": "A" },
            "tea": { "$ref": "#/$defs/Tea", "description": "B" },
        },
        "required": ["tea"],
        "$defs": {
            "Cup": { "oneOf": [{ "properties": {
                "kind": { "const": "mug" },
                "size": { "type": ["integer", "null"], "default": 2, "description": "C" },
            } }] },
            "Tea": { "oneOf": [{ "const": "red", "description": "D" }] },
        },
    });
    let expected = [
        "## The top level\n",
        "- `tea` (string; required): B.",
        "  - `red`: D.",
        "- `cup` ([table](#cup); default `{ kind = \"mug\" }`): A.\n",
        "## `cup`\n",
        "### `kind = \"mug\"`\n",
        "- `size` (integer; default `2`): C.\n",
    ];
    assert_eq!(page(&schema), expected.join("\n"));
}
