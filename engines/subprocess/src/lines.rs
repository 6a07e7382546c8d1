//! The lines of JSON, as `docs/reference/protocol-lines.md` defines them.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use synod_consensus::engine::EngineFields;
use synod_ordering::{Ref, ValidatorId};

/// Raise it when a child of an earlier version would misunderstand a line.
pub(crate) const VERSION: u32 = 1;
/// The most adversaries of a protocol's own.
pub(crate) const ADVERSARIES_MAX: usize = 8;
/// The most kinds of messages. Each index is then one byte on the wire.
const KINDS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 40;
/// The longest formula, which stands in a cell of a table.
const FORMULA_CHARS_MAX: usize = 40;
/// The most that a protocol may give for `leaders_in_a_row` and `resilience`.
const FACTOR_MAX: u64 = 100;

/// A line to the child.
#[derive(Debug, Serialize)]
#[serde(tag = "call", rename_all = "snake_case")]
pub(crate) enum Request<'a> {
    Check { setup: Setup<'a>, vertex: VertexLine },
    Hello { version: u32, debug: bool, real: bool },
    Step(Box<Step<'a>>),
}

/// What all validators of a network know from the start.
#[derive(Debug, Serialize)]
pub(crate) struct Setup<'a> {
    pub(crate) stakes: Vec<u64>,
    pub(crate) quorum: u64,
    pub(crate) leaders: Vec<ValidatorId>,
    pub(crate) leader_rounds: u64,
    pub(crate) params: &'a EngineFields,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) liars: Vec<ValidatorId>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Step<'a> {
    pub(crate) id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) start: Option<Start<'a>>,
    /// It is left out while it stays the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) view: Option<&'a View>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) vertices: Vec<VertexLine>,
    /// It must be the last field, where the library for Python looks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) event: Option<Event>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Start<'a> {
    pub(crate) me: ValidatorId,
    pub(crate) setup: Setup<'a>,
    pub(crate) seed: u64,
    pub(crate) saved: Json,
    pub(crate) stopped: Vec<u64>,
}

/// What a protocol in Rust would ask its validator.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct View {
    pub(crate) adversary: Option<&'static str>,
    pub(crate) committed: RefText,
    pub(crate) deleted: Vec<u64>,
    pub(crate) early: Vec<RefText>,
    pub(crate) has_work: bool,
    pub(crate) may_propose: bool,
    pub(crate) ordered: Vec<u64>,
    pub(crate) timeouts: u32,
    pub(crate) unawaited: Vec<ValidatorId>,
}

#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Event {
    Message {
        sender: ValidatorId,
        kind: &'static str,
        vertex: Option<VertexLine>,
        body: Box<RawValue>,
    },
    Timer,
}

#[derive(Debug, Serialize)]
pub(crate) struct VertexLine {
    #[serde(rename = "ref")]
    pub(crate) reference: RefText,
    pub(crate) parents: Vec<RefText>,
    pub(crate) data: Box<RawValue>,
}

/// The answer to `hello`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Description {
    version: u32,
    pub(crate) name: String,
    pub(crate) shape: Shape,
    pub(crate) kinds: Vec<String>,
    #[serde(default)]
    pub(crate) summary: String,
    #[serde(default)]
    pub(crate) votes: Vec<String>,
    #[serde(default)]
    pub(crate) messages_formula: String,
    pub(crate) message_delays: Option<u32>,
    #[serde(default)]
    pub(crate) defaults: EngineFields,
    #[serde(default)]
    pub(crate) swarm_values: BTreeMap<String, Vec<Json>>,
    #[serde(default)]
    pub(crate) adversaries: Vec<String>,
    /// The names of each dataclass's fields, which its values leave out.
    #[serde(default)]
    pub(crate) field_names: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    pub(crate) weighs_stakes: bool,
    #[serde(default)]
    pub(crate) is_paced: bool,
    pub(crate) leaders_in_a_row: Option<u64>,
    pub(crate) resilience: Option<u64>,
    /// The numerator and the denominator of a fraction.
    pub(crate) quorum_above: Option<[u64; 2]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Shape {
    Chain,
    Dag,
}

/// The answer to `check`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Verdict {
    pub(crate) valid: bool,
    #[serde(default)]
    pub(crate) printed: Vec<String>,
}

/// The answer to `step`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Actions {
    pub(crate) actions: Vec<Action>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub(crate) enum Action {
    Certified(RefText),
    Commit(RefText),
    Count(String),
    DependOn(ValidatorId),
    Fetch(RefText),
    Print(String),
    Propose { kind: String, round: u64, parents: Vec<RefText>, data: Json },
    Reject(String),
    Report { what: String, round: u64, author: ValidatorId, choice: Option<RefText>, common: bool },
    Round { number: u64, leader: ValidatorId },
    Save(Json),
    Send { to: Option<ValidatorId>, kind: String, vertex: Option<RefText>, body: Json },
}

/// A reference, written as `@round/author/id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RefText(pub(crate) Ref);

impl Request<'_> {
    pub(crate) fn line(&self) -> String {
        serde_json::to_string(self).expect("the keys of all maps are strings") + "\n"
    }
}

impl Description {
    pub(crate) fn parse(line: &str) -> Result<Self, String> {
        let any = serde_json::from_str::<Json>(line).unwrap_or_default();
        // serde also reads a struct from the list of its fields.
        let version = any.get("version").or(any.get(0).filter(|first| first.is_number()));
        if let Some(version) = version.filter(|version| **version != VERSION) {
            return Err(format!("it speaks version {version} of the lines, and synod {VERSION}"));
        }
        let description: Self = parse(line)?;
        debug_assert_eq!(description.version, VERSION);
        description.check()?;
        Ok(description)
    }

    fn check(&self) -> Result<(), String> {
        check_names("name", std::slice::from_ref(&self.name), '-', 1)?;
        check_names("kinds", &self.kinds, '_', KINDS_MAX)?;
        check_names("adversaries", &self.adversaries, '-', ADVERSARIES_MAX)?;
        check_names("defaults", &Vec::from_iter(self.defaults.keys().cloned()), '_', usize::MAX)?;
        let is_stock =
            |name: &&String| ["replayer", "silent", "slow", "twins"].contains(&name.as_str());
        if let Some(name) = self.adversaries.iter().find(is_stock) {
            return Err(format!("every engine has the adversary `{name}`; choose another name"));
        }
        if let Some(kind) = self.votes.iter().find(|kind| !self.kinds.contains(kind)) {
            return Err(format!("`votes` has `{kind}`, which is no kind of its messages"));
        }
        let factors =
            [("leaders_in_a_row", self.leaders_in_a_row, 1), ("resilience", self.resilience, 3)];
        for (name, value, least) in factors {
            if let Some(value) = value.filter(|value| !(least..=FACTOR_MAX).contains(value)) {
                return Err(format!("`{name}` is {value}, but must be {least} to {FACTOR_MAX}"));
            }
        }
        let formula = &self.messages_formula;
        if formula.chars().count() > FORMULA_CHARS_MAX || formula.contains(char::is_control) {
            return Err(format!(
                "`messages_formula` must be a line of up to {FORMULA_CHARS_MAX} characters"
            ));
        }
        if let Some([part, whole]) = self.quorum_above
            && (part >= whole || part < whole - part)
        {
            return Err(format!(
                "`quorum_above` is {part}/{whole}, but must be at least 1/2 and less than 1"
            ));
        }
        self.check_params()
    }
}

impl RefText {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (round, rest) = text.strip_prefix('@')?.split_once('/')?;
        let (author, id) = rest.split_once('/')?;
        let mut reference = Ref::GENESIS;
        reference.round = round.parse().ok()?;
        reference.author = ValidatorId(author.parse().ok()?);
        reference.id = id.parse().ok()?;
        Some(Self(reference))
    }

    pub(crate) fn text(self) -> String {
        format!("@{}/{}/{}", self.0.round, self.0.author.0, self.0.id)
    }
}

impl Serialize for RefText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text())
    }
}

impl<'de> Deserialize<'de> for RefText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let wrong =
            || de::Error::custom(format!("`{}` is no reference to a vertex", shorten(&text)));
        Self::parse(&text).ok_or_else(wrong)
    }
}

/// Parses an answer. In place of any, a child may give an error of its own.
pub(crate) fn parse<T: DeserializeOwned>(line: &str) -> Result<T, String> {
    serde_json::from_str(line).map_err(|error| {
        let any = serde_json::from_str::<Json>(line);
        let line = shorten(line);
        match any.as_ref().map(|any| any.get("error").and_then(Json::as_str)) {
            Ok(Some(own)) => own.trim_end().to_owned(),
            Ok(None) => format!("synod does not understand its answer `{line}`: {error}"),
            Err(_) => format!("its answer `{line}` is not JSON; write other output to stderr"),
        }
    })
}

/// The beginning of a line, for an error.
pub(crate) fn shorten(line: &str) -> String {
    const CHARS_MAX: usize = 160;
    let line = line.trim_end();
    let shown = line.chars().take(CHARS_MAX).map(|it| if it.is_control() { '?' } else { it });
    String::from_iter(shown) + if line.chars().nth(CHARS_MAX).is_some() { "..." } else { "" }
}

fn check_names(
    field: &str,
    names: &[String],
    joiner: char,
    count_max: usize,
) -> Result<(), String> {
    if names.len() > count_max || names.iter().collect::<BTreeSet<_>>().len() < names.len() {
        return Err(format!("`{field}` may have at most {count_max} entries, and each only once"));
    }
    let is_plain = |name: &str| {
        name.len() <= NAME_BYTES_MAX
            && name.starts_with(|it: char| it.is_ascii_lowercase())
            && name.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == joiner)
    };
    match names.iter().find(|name| !is_plain(name)) {
        Some(name) => Err(format!(
            "`{field}` has `{}`; use up to {NAME_BYTES_MAX} lower-case letters, digits and \
             `{joiner}`, beginning with a letter",
            shorten(name)
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_version_is_refused_even_in_a_list_of_fields() {
        let line = r#"[2,"a","chain",[],"",[],"",null,{},{},[],false,false,null,null,null]"#;
        let error = Description::parse(line).expect_err("another version");
        assert_eq!(error, "it speaks version 2 of the lines, and synod 1");
    }
}
