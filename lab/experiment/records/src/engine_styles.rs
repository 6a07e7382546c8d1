//! Gives each engine the same colour, marker and panel in all plots.

use synod_consensus::engine;
use synod_plots::{Category, Plot};

/// Makes the curves of a plot look like the engines that they name, unless they have styles.
pub fn apply(mut plot: Plot) -> Plot {
    if plot.styles.is_empty() && plot.categories.is_empty() {
        let names = Vec::from_iter(plot.series.iter().map(|series| series.name.as_str()));
        plot.styles = styles_of(&names);
        if plot.groups.is_empty() {
            plot.groups = names.into_iter().map(group_of).collect();
        }
    }
    plot
}

/// The category of a label, which looks like the engine that it names.
pub fn category(label: &str) -> Category {
    Category { name: label.to_owned(), style: engine_index(label), group: group_of(label) }
}

/// The style of each of these labels. An engine's style is its place in the list of engines, so
/// it is the same in all experiments. Other labels take the styles that are left.
pub fn styles_of(labels: &[impl AsRef<str>]) -> Vec<usize> {
    let engines = Vec::from_iter(labels.iter().map(|label| engine_index(label.as_ref())));
    let mut free = (0..).filter(|style| !engines.contains(&Some(*style)));
    engines.iter().filter_map(|engine| engine.or_else(|| free.next())).collect()
}

/// The engines of a family share a panel. Other labels come last.
pub fn group_of(label: &str) -> usize {
    let engine = engine::all().find(|about| about.name == label);
    engine.map_or(usize::MAX, |about| about.profile().family as usize)
}

/// The style of the engine with this name.
pub fn engine_index(label: &str) -> Option<usize> {
    engine::all().position(|about| about.name == label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_has_its_style_whatever_it_is_compared_with() {
        assert_eq!(styles_of(&["pow", "pos", "pbft"]), [0, 1, 2]);
        assert_eq!(styles_of(&["pbft", "tuned", "pow"]), [2, 1, 0]);
    }
}
