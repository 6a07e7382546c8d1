//! The limits of an experiment's lists and of its grid. They are checked before anything whose time
//! or memory grows with them.

use synod_scenario::input::NESTING_MAX;
use toml::Value;

use super::{AxisConfig, Experiment, invalid};
use crate::ExperimentError;

impl Experiment {
    pub(super) fn check_size(&self) -> Result<(), ExperimentError> {
        let skipped = self.skip.iter().flat_map(|rule| rule.values()).map(Vec::len).sum();
        check_count("axes", self.axes.len(), AXES_MAX, "axes")?;
        check_count("headline", self.headline.len(), LIST_MAX, "metrics")?;
        check_count("plots", self.plots.len(), LIST_MAX, "plots")?;
        check_count("show", self.show.len(), LIST_MAX, "metrics")?;
        check_count("thresholds", self.thresholds.len(), LIST_MAX, "metrics")?;
        check_count("skip", self.skip.len(), CELLS_MAX, "rules")?;
        check_count("skip", skipped, SKIPPED_VALUES_MAX, "values in all rules")?;
        for (index, axis) in self.axes.iter().enumerate() {
            let fields = format!("axes[{index}].fields");
            check_count(&fields, axis.fields.len(), LIST_MAX, "fields")?;
            for path in &axis.fields {
                check_count(&fields, path.split('.').count(), NESTING_MAX, "names in a path")?;
            }
        }
        let cells = self.axes.iter().map(AxisConfig::len).fold(1, usize::saturating_mul);
        check_count("axes", cells, CELLS_MAX, "cells")?;
        // Each cell has a copy of the common fields, and of one value or case of each axis.
        let common: usize = self.common_fields().values().map(weight).sum();
        let of_axis = |axis: &AxisConfig| {
            let values = axis.values.iter().map(|value| weight(value) * axis.fields.len());
            let cases = axis.cases.iter().flat_map(|case| case.set.values()).map(weight);
            values.chain(cases).sum::<usize>() / axis.len().max(1)
        };
        let of_cell = common + self.axes.iter().map(of_axis).sum::<usize>();
        check_count("axes", of_cell * cells, GRID_BYTES_MAX, "bytes of fields in all cells")
    }
}

pub(super) fn check_count(
    field: &str,
    count: usize,
    max: usize,
    things: &str,
) -> Result<(), ExperimentError> {
    if count > max { invalid(field, format!("at most {max} {things}"), count) } else { Ok(()) }
}

/// About the number of bytes that a value takes in a parsed scenario.
fn weight(value: &Value) -> usize {
    match value {
        Value::Array(values) => values.iter().map(weight).sum(),
        Value::Table(table) => table.values().map(weight).sum(),
        Value::String(text) => size_of::<u64>() + text.len(),
        Value::Boolean(_) | Value::Datetime(_) | Value::Float(_) | Value::Integer(_) => {
            size_of::<u64>()
        }
    }
}

/// The maximum number of cells of an experiment, and so of values of an axis.
pub(super) const CELLS_MAX: usize = 10_000;
/// The maximum number of runs of all cells. Each is a file, and a report reads them all.
pub(crate) const RUNS_MAX: usize = 1_000_000;
/// The maximum number of axes. No more than 13 of them can have several values.
const AXES_MAX: usize = 100;
/// The maximum length of a list of metrics, plots, fields or published points.
pub(super) const LIST_MAX: usize = 1_000;
/// The maximum number of values in `skip`. Each is compared with every cell.
const SKIPPED_VALUES_MAX: usize = 20_000;
/// The maximum size of the workloads of all cells, which are in memory together.
const GRID_BYTES_MAX: usize = 100_000_000;

#[cfg(test)]
mod tests {
    use crate::{Experiment, grid};

    /// The error for a search with more fields, or an empty text.
    fn refusal(fields: &str) -> String {
        let text = format!(
            "name = 'size'\nsearch = {{ mode = 'flood', peers = 8, queries = 1 }}\n{fields}"
        );
        Experiment::parse(&text).err().map(|error| error.to_string()).unwrap_or_default()
    }

    fn list(count: usize, item: impl Fn(usize) -> String) -> String {
        (1..=count).map(item).collect::<Vec<_>>().join(",")
    }

    fn axis(fields: &str, values: usize) -> String {
        let values = list(values, |value| value.to_string());
        format!("axes = [{{ name = 'a', fields = [{fields}], values = [{values}] }}]\n")
    }

    #[test]
    fn every_list_is_allowed_up_to_its_limit() {
        let check = |max: usize, fields: &dyn Fn(usize) -> String| {
            assert_eq!(refusal(&fields(max)), "");
            let error = refusal(&fields(max + 1));
            assert!(error.contains(&format!("expected at most {max} ")), "{max}: {error}");
        };
        let repeated = |count, item: &str| list(count, |_| item.to_owned());
        let small = axis("'queries'", 2);
        check(10_000, &|count| axis("'queries'", count));
        check(1_000, &|count| axis(&repeated(count, "'queries'"), 1));
        check(32, &|count| axis(&format!("'{}'", vec!["a"; count].join(".")), 1));
        check(100, &|count| {
            let axis = |at| format!("{{ name = 'a{at}', fields = ['ttl'], values = [1] }}");
            format!("axes = [{}]", list(count, axis))
        });
        check(1_000, &|count| format!("headline = [{}]", repeated(count, "'hops'")));
        check(1_000, &|count| format!("show = [{}]", repeated(count, "'hops'")));
        check(1_000, &|count| format!("{small}plots = [{}]", repeated(count, "'hops by a'")));
        check(1_000, &|count| {
            format!("thresholds = {{ {} }}", list(count, |at| format!("m{at} = 1.0")))
        });
        check(10_000, &|count| format!("{small}skip = [{}]", repeated(count, "{ a = [1] }")));
        check(20_000, &|count| format!("{small}skip = [{{ a = [{}] }}]", repeated(count, "1")));
    }

    #[test]
    fn large_fields_count_once_for_each_cell() {
        let parse = |letters: usize| {
            let about = "a".repeat(letters);
            let axes = axis("'peers'", 10_000);
            let text = format!("name = 'a'\nduration = '1 s'\nscenario.about = '{about}'\n{axes}");
            Experiment::parse(&text).is_ok()
        };
        assert_eq!([9_984, 9_985].map(parse), [true, false]);
    }

    #[test]
    fn the_runs_of_all_cells_are_limited() {
        let cells = |values: usize| {
            let axes = axis("'queries'", values);
            let text = format!(
                "name = 'a'\nrepetitions = 10000\nsearch = {{ mode = 'flood', peers = 8 }}\n{axes}"
            );
            let experiment = Experiment::parse(&text).expect("the lists are short");
            grid::cells(&experiment, &text)
                .map(|cells| cells.len())
                .map_err(|error| error.to_string())
        };
        assert_eq!(cells(100), Ok(100));
        assert!(cells(101).is_err_and(|error| error.contains("at most 1000000 runs")));
    }
}
