//! Published points beside our results.

use serde::{Deserialize, Serialize};

/// How the results compare with the points of one [`Published`](crate::config::Published).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reproduction {
    /// See [`Published::source`](crate::config::Published::source).
    pub source: String,
    /// See [`Published::note`](crate::config::Published::note).
    pub note: String,
    /// See [`Published::metric`](crate::config::Published::metric).
    pub metric: String,
    /// See [`Published::saturation`](crate::config::Published::saturation).
    pub saturation: Option<String>,
    /// See [`Published::tolerance`](crate::config::Published::tolerance).
    pub tolerance: f64,
    /// See [`Published::fitted`](crate::config::Published::fitted).
    pub fitted: bool,
    /// See [`Published::derived`](crate::config::Published::derived).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub derived: bool,
    /// Each point, once for each cell that it holds for.
    pub points: Vec<ComparedPoint>,
}

/// A published point beside our result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ComparedPoint {
    /// The label of its cell on each axis. For a saturation, this is the first cell of the curve.
    pub cell: Vec<String>,
    /// The published value.
    pub published: f64,
    /// See [`PublishedPoint::range`](crate::config::PublishedPoint::range).
    pub range: Option<[f64; 2]>,
    /// Our value: the mean of the cell's runs, or the saturation of its curve.
    pub ours: Option<f64>,
    /// For a saturation, the value of the axis that it lies above.
    pub above: Option<f64>,
    /// The next value of that axis, unless the curve ends before it saturates.
    pub below: Option<f64>,
    /// `ours / published - 1`.
    pub difference: Option<f64>,
    /// Whether our value is close enough.
    pub verdict: PointVerdict,
}

/// Whether a result meets a published point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PointVerdict {
    /// It is within the tolerance, or within the published range.
    Met,
    /// It is within neither.
    Missed,
    /// No run has the metric.
    NotMeasured,
    /// The curve is too short or too coarse to locate its saturation.
    Undecided,
}
