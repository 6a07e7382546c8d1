//! What an experiment has shown, as `summary.json` has it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Costs, Estimate, Reproduction, Table};

/// What an experiment has shown.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The question that it answers.
    #[serde(default)]
    pub question: String,
    /// The answer in short.
    #[serde(default)]
    pub opening: Opening,
    /// The axis whose values compete.
    pub compared: Option<String>,
    /// The values of that axis that come first in the table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub featured: Vec<String>,
    /// The labels on the first axis that stand for real chains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chains: Vec<String>,
    /// The metrics that the experiment is about.
    pub headline: Vec<String>,
    /// The axes on which the rows of the first table differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<String>,
    /// The cell at whose labels sentences and plots hold the axes that they are not about. If it
    /// is empty, plots show all cells.
    pub reference: Vec<String>,
    /// The claims, and a sentence on each threshold and on the published points.
    pub verdict: Vec<String>,
    /// Further results, and reasons for caution.
    pub notes: Vec<String>,
    /// The differences between the competing values, in each headline metric and setting.
    pub differences: Vec<Difference>,
    /// For each cell, its letters by headline metric. Two cells that differ only on the compared
    /// axis share a letter unless their difference is significant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub letters: Vec<BTreeMap<String, String>>,
    /// Further tables: real beside simulated searches, where thresholds are crossed, and growth and
    /// energy in the reference setting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<Table>,
    /// The published points of the chosen cells, beside our results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<Reproduction>,
    /// The metrics of the main figure's panels. Empty if the main figure is the first plot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub panels: Vec<String>,
    /// The plots that carry the result: a metric, and an axis or another metric.
    pub plots: Vec<(String, String)>,
    /// Topics, and what was assumed about each.
    pub assumptions: Vec<(String, String)>,
    /// The values of the full grid that were left out.
    pub left_out: Vec<String>,
    /// The command that runs the experiment again.
    pub command: String,
}

/// The difference between two competing values, from their runs with the same seeds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Difference {
    /// The metric.
    pub metric: String,
    /// The labels of one cell.
    pub one: Vec<String>,
    /// The labels of the cell that is subtracted from it.
    pub other: Vec<String>,
    /// The mean difference. The intervals of all differences hold together at the experiment's
    /// level (Bonferroni).
    pub difference: Estimate,
}

/// The answer in short.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Opening {
    /// The experiment's claims that these runs bear out. It may have none.
    pub sentences: Vec<String>,
    /// The setting of the main figure and the table, in short phrases.
    #[serde(default)]
    pub setting: Vec<String>,
    /// The experiment's `reading`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
    /// The fixed and marginal costs, if the experiment has `fit-costs` and several loads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
    /// The competing values in the reference setting. `None` if no values compete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<Table>,
    /// What a year of the same cells costs, if the experiment has `[security]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub year: Option<Table>,
    /// The order of the competing values in the reference setting, for each headline metric. Empty
    /// if no values compete.
    pub rankings: Vec<Ranking>,
    /// The conditions under which these figures were measured.
    pub conditions: String,
    /// The notes that change the answer of these runs.
    pub cautions: Vec<String>,
}

/// The order of the competing values in one metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ranking {
    /// The name of the metric.
    pub metric: String,
    /// The labels on the compared axis with their estimates, the best mean first.
    pub rivals: Vec<(String, Estimate)>,
    /// The number of rivals that come before the first one that is beaten. 0 if none is beaten.
    pub ahead: usize,
}

impl Opening {
    /// The tables of the fixed and the marginal costs.
    pub fn cost_tables(&self) -> &[Table] {
        self.costs.as_ref().map_or(&[], |costs| &costs.tables)
    }
}

impl Answer {
    /// The paragraphs of the verdict and the notes that the opening does not have.
    pub fn details(&self) -> Vec<String> {
        let Opening { sentences, cautions, .. } = &self.opening;
        let left_out = (!self.left_out.is_empty())
            .then(|| format!("Left out (add --full): {}.", self.left_out.join("; ")));
        let paragraphs = self.verdict.iter().chain(&self.notes);
        let is_new = |text: &&String| !sentences.contains(text) && !cautions.contains(text);
        paragraphs.filter(is_new).cloned().chain(left_out).collect()
    }
}
