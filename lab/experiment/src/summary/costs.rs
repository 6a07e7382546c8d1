//! A node's traffic as a fixed and a marginal cost.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Estimate, Table};

/// How the traffic of a node follows the load, in the reference setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Costs {
    /// The lines that fit, by the label on the compared axis, which is empty without one.
    pub lines: BTreeMap<String, CostLine>,
    /// Where the featured values change their order.
    pub crossovers: Vec<Crossover>,
    /// The table of the lines if there are any, and that of the loads.
    pub tables: Vec<Table>,
    /// The bytes that a node sends each second at each load, by label. The crossovers lie on the
    /// straight lines between these points.
    #[serde(skip)]
    pub curves: BTreeMap<String, Vec<(f64, f64)>>,
}

/// A load above which one value of the compared axis sends less than another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Crossover {
    /// The label that sends less above this load.
    pub cheaper: String,
    /// The label that sends less below it.
    pub dearer: String,
    /// The load in tx/s.
    pub load: f64,
    /// The measured loads between which it is interpolated.
    pub between: [f64; 2],
}

/// The traffic of a node as a fixed part plus a part for each transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CostLine {
    /// The bytes that a node sends each second, whatever the load.
    pub fixed: Estimate,
    /// The bytes that each further transaction adds to them.
    pub marginal: Estimate,
    /// The lowest load at which the line holds, in tx/s.
    pub load_min: f64,
    /// The highest such load.
    pub load_max: f64,
}
