//! The axes of an experiment's grid, and the rules that leave cells out.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_scenario::config::kinds_with_field;
use synod_text::escape;
use toml::{Table, Value};

use super::size::{CELLS_MAX, check_count};
use super::{Experiment, Section, invalid};
use crate::ExperimentError;
use crate::format::label_title;
use crate::overrides::{TAGS, check_path, get, put, tagged_table};
use crate::summary::number_with_unit;

/// An axis of the grid: a factor that is varied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct AxisConfig {
    /// The name of the axis: letters and digits of any script, and `-`.
    pub name: String,
    /// The fields that a value is written to, such as `load.rate`. A field that ends in `?`, such
    /// as `chain.engine.validators?`, is only written if it exists in the cell. With cases, these
    /// fields take the values that the command line adds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The values of the axis.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Value>")]
    pub values: Vec<Value>,
    /// The cases of an axis that has no values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cases: Vec<Case>,
    /// With cases: what a value that the command line adds sets, besides `fields`. In it, `= ` and
    /// the name of the axis stand for that value.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub added: Table,
}

/// A named set of fields of a workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Case {
    /// The name of the case.
    pub name: String,
    /// The fields to set. A table is merged into the existing table, but replaces it if it sets
    /// another `kind`. Another engine keeps the fields that it has, too. A string like `"= peers"`
    /// stands for the value of the field `peers` in the same cell.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub set: Table,
}

impl AxisConfig {
    /// The labels of the values or cases, in order.
    pub fn labels(&self) -> Vec<String> {
        let values = self.values.iter().map(label);
        values.chain(self.cases.iter().map(|case| case.name.clone())).collect()
    }

    /// The number of values or cases.
    pub(super) const fn len(&self) -> usize {
        self.values.len() + self.cases.len()
    }

    /// Whether this is the name of the axis, its only field, or the command line's word for it.
    pub fn is_named(&self, name: &str) -> bool {
        let is_synonym =
            [("peers", "nodes"), ("engine", "consensus")].contains(&(&self.name, name));
        let is_kind = matches!(&self.fields[..], [only] if tagged_table(only) == Some(name));
        let is_field = self.fields == [name] || self.fields == [scenario_field(name)];
        self.name == name || is_field || is_kind || is_synonym
    }

    fn select(&mut self, labels: &[String]) -> Result<(), ExperimentError> {
        check_count(&self.name, labels.len(), CELLS_MAX, "values")?;
        let known = self.labels();
        // People also type a label as reports show it.
        let shown_as = |text: &String| known.iter().find(|it| label_title(&self.name, it) == *text);
        let labels =
            Vec::from_iter(labels.iter().map(|text| {
                shown_as(text).filter(|_| !known.contains(text)).unwrap_or(text).clone()
            }));
        if self.cases.is_empty() {
            // The axis may write the same value in another way, which names its cells.
            let known = |text: &String| {
                self.values.iter().find(|known| is_same(&label(known), text)).cloned()
            };
            self.values =
                labels.iter().map(|text| known(text).unwrap_or_else(|| new_value(text))).collect();
            return Ok(());
        }
        self.cases.retain(|case| labels.contains(&case.name));
        for name in labels.iter().filter(|label| !known.contains(label)) {
            let or_value = match self.fields.first() {
                Some(field) => format!(", or a value of {field}"),
                None if self.added.is_empty() => String::new(),
                None => ", or a number".to_owned(),
            };
            if or_value.is_empty() || !name.starts_with(|first: char| first.is_ascii_digit()) {
                return invalid(
                    self.name.clone(),
                    format!("one of {}{or_value}", known.join(", ")),
                    name,
                );
            }
            let mut set = self.added.clone();
            for field in &self.fields {
                put(&mut set, field, &new_value(name))
                    .or_else(|expected| invalid(self.name.clone(), expected, field))?;
            }
            self.cases.push(Case { name: name.clone(), set });
        }
        Ok(())
    }
}

/// A value as it appears in tables.
pub fn label(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A value from the command line: a number, `true` or `false`, or else text.
pub(crate) fn parse_label(text: &str) -> Value {
    let number = text.parse().map(Value::Integer).or_else(|_| text.parse().map(Value::Float));
    number
        .or_else(|_| text.parse().map(Value::Boolean))
        .unwrap_or_else(|_| Value::String(text.to_owned()))
}

/// The value of a label that an axis lacks. Its unit may follow a hyphen, as in the names of cases:
/// `10-Mbit`.
fn new_value(label: &str) -> Value {
    let spaced = label.replace('-', " ");
    let has_unit = label.starts_with(|first: char| first.is_ascii_digit())
        && number_with_unit(&spaced).is_some_and(|(_, unit)| !unit.is_empty());
    parse_label(if has_unit { &spaced } else { label })
}

/// The field of a scenario that built-in experiments call by this name, or else the name itself.
fn scenario_field(name: &str) -> &str {
    match name {
        "crashed" => "absent.count",
        "delay" => "links.delay",
        "load" | "rate" => "load.rate",
        _ => name,
    }
}

/// Whether the name of an axis can have this character. Beyond ASCII, words also need marks and
/// joiners, and no character has a meaning in file names or options.
fn is_in_names(letter: char) -> bool {
    if letter.is_ascii() {
        letter.is_ascii_alphanumeric() || letter == '-'
    } else {
        !letter.is_whitespace() && !escape::is_control(letter)
    }
}

pub(super) fn is_same(one: &str, other: &str) -> bool {
    one == other || number_with_unit(one).is_some_and(|one| Some(one) == number_with_unit(other))
}

/// Whether a value of a rule in `skip` stands for a label.
pub(crate) fn matches_rule(value: &Value, text: &str) -> bool {
    match bound(value) {
        Some((side, bound)) => {
            text.parse().is_ok_and(|number: f64| number.partial_cmp(&bound) == Some(side))
        }
        None => label(value) == text,
    }
}

/// The side and the number of a value such as `"> 128"`.
fn bound(value: &Value) -> Option<(Ordering, f64)> {
    let text = value.as_str()?;
    let side = if text.starts_with('<') { Ordering::Less } else { Ordering::Greater };
    Some((side, text.strip_prefix(['<', '>'])?.trim().parse().ok()?))
}

impl Experiment {
    /// Gives an axis the values with these labels, which may be new. If `name` is no axis but a
    /// field, such as `chain.block-time`, that field becomes the last axis.
    pub fn restrict(&mut self, name: &str, labels: &[String]) -> Result<(), ExperimentError> {
        let index = match self.axis_index(name) {
            Some(index) => index,
            None => self.add_axis(name, labels)?,
        };
        let axis = &mut self.axes[index];
        let before = axis.clone();
        axis.select(labels)?;
        self.published.iter_mut().for_each(|published| published.restrict(&before, axis));
        self.published.retain(|published| !published.points.is_empty());
        // Neither `featured` nor `skip` may list values that the axis no longer has.
        let remaining = axis.labels();
        if before.labels().iter().any(|it| self.featured.contains(it) && !remaining.contains(it)) {
            self.featured.clear();
        }
        for values in self.skip.iter_mut().filter_map(|rule| rule.get_mut(&axis.name)) {
            values.retain(|value| bound(value).is_some() || remaining.contains(&label(value)));
        }
        self.skip.retain(|rule| rule.values().all(|values| !values.is_empty()));
        self.restrict_chains();
        Ok(())
    }

    /// The index of the axis that a name on the command line stands for.
    pub fn axis_index(&self, name: &str) -> Option<usize> {
        let exact = self.axes.iter().position(|axis| axis.name == name);
        exact.or_else(|| self.axes.iter().position(|axis| axis.is_named(name)))
    }

    /// The index of the axis of loads along which costs are fitted, if they are.
    pub(crate) fn cost_axis(&self) -> Option<usize> {
        let is_load = |axis: &AxisConfig| axis.fields == ["load.rate"] && axis.cases.is_empty();
        self.axes.iter().position(is_load).filter(|_| self.fit_costs && self.knee.is_none())
    }

    /// The label on that axis that is nearest to the scenario's own rate. Figures that hold for one
    /// load are shown at this one.
    pub(crate) fn reference_load(&self) -> Option<String> {
        let own: f64 = label(get(&self.scenario, "load.rate")?).parse().ok()?;
        let distance = |it: &String| (it.parse().unwrap_or(f64::INFINITY) - own).abs();
        let labels = self.axes[self.cost_axis()?].labels();
        labels.into_iter().min_by(|one, other| distance(one).total_cmp(&distance(other)))
    }

    /// Adds an axis without values for a field, and returns its index.
    fn add_axis(&mut self, field: &str, labels: &[String]) -> Result<usize, ExperimentError> {
        let field = field.strip_prefix(&format!("{}.", self.section().name())).unwrap_or(field);
        let field = if field == "nodes" { "peers" } else { field };
        if self.knee.is_some() && matches!(field, "load" | "rate") {
            let expected = "no rate, because this experiment searches for the highest one \
                            (`synod compare consensus` measures at given rates)";
            return Err(ExperimentError::invalid_field(field, expected, labels.join(",")));
        }
        let last = field.rsplit('.').next().unwrap_or(field);
        // The parameters of engines have a `_`, which the name of an axis cannot have.
        let short = &*last.replace('_', "-");
        let field = if self.section() == Section::Scenario { scenario_field(field) } else { field };
        check_path(field)
            .or_else(|expected| invalid("axis", expected, field.split('.').count()))?;
        let is_known = self.common_fields().contains_key(field) || TOP_FIELDS.contains(&field);
        let tag = tag_for(field, labels).filter(|_| matches!(self.section(), Section::Scenario));
        if !field.contains('.') && !is_known && tag.is_none() {
            let names: Vec<&str> = self.axes.iter().map(|axis| axis.name.as_str()).collect();
            let expected =
                format!("one of {}, or a field such as chain.block-time", names.join(", "));
            return Err(ExperimentError::invalid_field("axis", expected, field));
        }
        let is_taken = RESERVED.contains(&short) || self.axes.iter().any(|axis| axis.name == short);
        let path = if field == last {
            format!("{}.{field}", self.section().name())
        } else {
            field.to_owned()
        };
        let name = if is_taken { path.replace(['.', '_'], "-") } else { short.to_owned() };
        self.axes.push(AxisConfig {
            name,
            fields: vec![tag.map_or_else(|| field.to_owned(), |tag| format!("{field}.{tag}"))],
            values: Vec::new(),
            cases: Vec::new(),
            added: Table::new(),
        });
        Ok(self.axes.len() - 1)
    }

    pub(super) fn check_axes(&self) -> Result<(), ExperimentError> {
        for (index, axis) in self.axes.iter().enumerate() {
            let field = |name: &str| format!("axes[{index}].{name}");
            let is_taken = self.axes[..index].iter().any(|earlier| earlier.name == axis.name);
            let is_plain = axis.name.len() <= NAME_BYTES_MAX && axis.name.chars().all(is_in_names);
            if axis.name.is_empty()
                || !is_plain
                || RESERVED.contains(&axis.name.as_str())
                || is_taken
            {
                let expected = format!(
                    "up to {NAME_BYTES_MAX} bytes of letters, digits and -, a unique name, and \
                     none of {}",
                    RESERVED.join(", ")
                );
                return invalid(field("name"), expected, &axis.name);
            }
            if axis.values.is_empty() == axis.cases.is_empty() {
                return invalid(field("values"), "either `values` or `cases`", "both or neither");
            }
            if !axis.values.is_empty() && axis.fields.is_empty() {
                return invalid(field("fields"), "the fields that `values` are written to", "[]");
            }
            if !axis.values.is_empty() && !axis.added.is_empty() {
                return invalid(field("added"), "no such field without `cases`", "one");
            }
            let mut seen = BTreeSet::new();
            if let Some(label) = axis.labels().iter().find(|label| !seen.insert((*label).clone())) {
                return invalid(field("values"), "unique values", format!("`{label}` twice"));
            }
        }
        let is_axis = |name: &str| self.axes.iter().any(|axis| axis.name == name);
        if let Some(name) = self.compare.as_ref().filter(|name| !is_axis(name)) {
            return invalid("compare", "the name of an axis", name);
        }
        match self.plots.iter().find(|plot| {
            !plot.split_once(" by ").map_or(plot.contains(" against "), |(_, axis)| is_axis(axis))
        }) {
            Some(plot) => {
                invalid("plots", "a metric and an axis, such as \"stale_rate by peers\"", plot)
            }
            None => Ok(()),
        }
    }

    pub(super) fn check_skips(&self) -> Result<(), ExperimentError> {
        let known: BTreeMap<&String, BTreeSet<String>> = self
            .axes
            .iter()
            .map(|axis| (&axis.name, axis.labels().into_iter().collect::<BTreeSet<_>>()))
            .collect();
        for (index, rule) in self.skip.iter().enumerate() {
            for (name, values) in rule {
                let field = format!("skip[{index}].{name}");
                let Some(axis) = self.axes.iter().find(|axis| axis.name == *name) else {
                    return invalid(field, "the name of an axis", name);
                };
                let mut listed = values.iter().filter(|value| bound(value).is_none()).map(label);
                if let Some(unknown) = listed.find(|value| !known[name].contains(value)) {
                    return invalid(field, format!("one of {}", axis.labels().join(", ")), unknown);
                }
            }
        }
        Ok(())
    }
}

/// The tag of a scenario's table at `path`, if the labels are meant as its kinds: `gossip=chord` is
/// short for `gossip.kind=chord`. Some tables can also be written as a value, such as `50 ms`.
fn tag_for(path: &str, labels: &[String]) -> Option<&'static str> {
    let are_words = labels.iter().all(|label| label.starts_with(char::is_alphabetic));
    TAGS.into_iter().find(|tag| are_words && !kinds_with_field(path, tag).is_empty())
}

/// The maximum length of an axis's name. With a metric's name it must fit the 255 bytes of a
/// file's.
const NAME_BYTES_MAX: usize = 192;
/// Names that axes cannot have, because tables use them for other columns. The other columns have
/// an underscore in their names, which axes cannot have either. `traffic.csv` makes room for an
/// axis `bytes`.
const RESERVED: [&str; 10] =
    ["asked", "at", "cell", "hops", "kind", "knee", "messages", "seed", "success", "took"];
/// The fields outside of tables that can become axes although the experiment does not set them.
const TOP_FIELDS: [&str; 17] = [
    "confirmations",
    "delay",
    "duration",
    "free-riders",
    "gamma",
    "give-up",
    "merchant-share",
    "peers",
    "popularity",
    "replace-neighbours",
    "replicas",
    "settle",
    "span",
    "stable-servers",
    "timeout",
    "ttl",
    "warm-up",
];
