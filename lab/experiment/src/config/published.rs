//! The section `[[published]]`: figures that others have measured, with their source.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use toml::Value;

use super::axis::{is_same, label};
use super::size::{CELLS_MAX, LIST_MAX, check_count};
use super::{AxisConfig, Experiment, invalid};
use crate::ExperimentError;
use crate::summary::number_with_unit;

/// Measured values of one metric, from one source.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Published {
    /// Who has measured them, and where they can be found.
    pub source: String,
    /// What a reader must know to compare them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// The name of the metric.
    pub metric: String,
    /// An axis of numbers. The values are then not the metric's, but those of this axis at which
    /// the metric has grown to 1.5 times what it is at the axis's lowest value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saturation: Option<String>,
    /// A point is missed if the result differs by more than this share of its value.
    #[serde(default = "default_tolerance")]
    pub tolerance: f64,
    /// Whether parameters of the experiment were chosen to meet these points.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fitted: bool,
    /// Whether the values follow from a specification, and were not measured.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub derived: bool,
    /// The values of axes that all points have, unless they name another.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub at: BTreeMap<String, Value>,
    /// The points.
    pub points: Vec<PublishedPoint>,
}

/// A measured value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct PublishedPoint {
    /// Its cell: the names of axes, and their values. It holds for all values of the other axes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub at: BTreeMap<String, Value>,
    /// The value, in the metric's unit.
    pub value: f64,
    /// The lowest and the highest measurement. A result between them is not missed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<[f64; 2]>,
}

impl Published {
    /// The labels that a point holds for on an axis. On the axis of a saturation, that is the
    /// lowest, which stands for its curve.
    pub(crate) fn labels(&self, point: &PublishedPoint, axis: &AxisConfig) -> Vec<String> {
        if self.saturation.as_ref() == Some(&axis.name) {
            return Vec::from_iter(lowest(axis));
        }
        match point.at.get(&axis.name).or(self.at.get(&axis.name)) {
            Some(value) => Vec::from_iter(find(axis, value)),
            None => axis.labels(),
        }
    }

    /// Leaves out what an axis no longer has cells for. `before` is the axis as it was.
    pub(super) fn restrict(&mut self, before: &AxisConfig, axis: &AxisConfig) {
        let is_curve_lost = self.saturation.as_ref() == Some(&axis.name)
            && lowest(before).is_none_or(|lowest| find(axis, &lowest.into()).is_none());
        let mut points = std::mem::take(&mut self.points);
        points.retain(|point| !is_curve_lost && !self.labels(point, axis).is_empty());
        self.points = points;
        // The points that are left name another value.
        self.at.retain(|name, value| *name != axis.name || find(axis, value).is_some());
    }

    /// Errors name fields below `field`.
    fn check(&self, field: &str, axes: &[AxisConfig]) -> Result<(), ExperimentError> {
        if self.source.trim().is_empty() {
            return invalid(format!("{field}.source"), "who has measured the points", "no text");
        }
        if !(0.0..=1.0).contains(&self.tolerance) {
            let expected = "a share from 0 to 1, such as 0.15";
            return invalid(format!("{field}.tolerance"), expected, self.tolerance);
        }
        if let Some(name) = &self.saturation
            && !axes.iter().any(|axis| axis.name == *name && lowest(axis).is_some())
        {
            let expected = "the name of an axis with several numbers";
            return invalid(format!("{field}.saturation"), expected, name);
        }
        if self.points.is_empty() {
            return invalid(format!("{field}.points"), "at least one point", "none");
        }
        self.check_place(field, &self.at, axes)?;
        for (index, PublishedPoint { at, value, range }) in self.points.iter().enumerate() {
            let field = format!("{field}.points[{index}]");
            self.check_place(&field, at, axes)?;
            if !VALUES.contains(value) {
                return invalid(format!("{field}.value"), "a number from 0 to 1e100", value);
            }
            if let Some([low, high]) = range
                && !(VALUES.contains(low) && VALUES.contains(high) && low <= value && value <= high)
            {
                let expected = format!("a lower and an upper end around {value}, from 0 to 1e100");
                return invalid(format!("{field}.range"), expected, format!("[{low}, {high}]"));
            }
        }
        Ok(())
    }

    fn check_place(
        &self,
        field: &str,
        at: &BTreeMap<String, Value>,
        axes: &[AxisConfig],
    ) -> Result<(), ExperimentError> {
        for (name, value) in at {
            let field = format!("{field}.at.{name}");
            let Some(axis) = axes.iter().find(|axis| axis.name == *name) else {
                return invalid(field, "the name of an axis", name);
            };
            if self.saturation.as_ref() == Some(name) {
                return invalid(field, "no value for the axis of `saturation`", label(value));
            }
            if find(axis, value).is_none() {
                let expected = format!("one of {}", axis.labels().join(", "));
                return invalid(field, expected, label(value));
            }
        }
        Ok(())
    }
}

impl Experiment {
    pub(super) fn check_published(&self) -> Result<(), ExperimentError> {
        let points = self.published.iter().map(|published| published.points.len()).sum();
        check_count("published", points, LIST_MAX, "points")?;
        let mut compared = 0;
        for (index, published) in self.published.iter().enumerate() {
            published.check(&format!("published[{index}]"), &self.axes)?;
            for point in &published.points {
                let labels = self.axes.iter().map(|axis| published.labels(point, axis).len());
                compared += labels.product::<usize>();
            }
        }
        check_count("published", compared, CELLS_MAX, "pairs of a point and a cell")
    }
}

/// The label of a value, as the axis writes it.
fn find(axis: &AxisConfig, value: &Value) -> Option<String> {
    let wanted = label(value);
    let labels = axis.labels();
    if labels.contains(&wanted) {
        return Some(wanted);
    }
    labels.into_iter().find(|known| is_same(known, &wanted))
}

/// The lowest label of an axis that has several numbers and nothing else.
fn lowest(axis: &AxisConfig) -> Option<String> {
    let with_number = |label: String| Some((number_with_unit(&label)?.0, label));
    let labels: Vec<_> = axis.labels().into_iter().map(with_number).collect::<Option<_>>()?;
    let lowest = labels.into_iter().min_by(|one, other| one.0.total_cmp(&other.0))?;
    (axis.len() > 1).then_some(lowest.1)
}

/// No metric is negative, and a plot needs room above the highest value.
const VALUES: std::ops::RangeInclusive<f64> = 0.0..=1e100;

/// Repeated measurements in a cloud differ by about as much.
const fn default_tolerance() -> f64 {
    0.15
}
