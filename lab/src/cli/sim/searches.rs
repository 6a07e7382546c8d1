//! Formats the results of the searches of simulated runs.

use synod_scenario::overlay::SearchResults;

use crate::shell::{Shell, render};

/// A row for each seed and overlay, with a line for the superpeers. `None` without searches.
pub(super) fn table<'a>(
    shell: Shell,
    all: impl Iterator<Item = (u64, &'a SearchResults)>,
) -> Option<String> {
    let all: Vec<_> = all.collect();
    let has_seeds = all.first()?.0 != all.last()?.0;
    let header =
        ["#SEED", "SEARCH", "#FOUND", "#HOPS", "#P50 (ms)", "#MESSAGES", "#BYTES", "#BUSIEST"];
    let first_column = usize::from(!has_seeds);
    let mut table = shell.table(&header[first_column..]);
    let mut notes = vec![
        "Figures are per search, those in brackets by formula. BUSIEST: the messages to the \
         busiest node."
            .to_owned(),
    ];
    for (seed, results) in all {
        let theory = results.theory;
        let row = [
            seed.to_string(),
            results.overlay.to_owned(),
            format!("{} of {}", results.found, results.asked),
            beside(results.hops, theory.map(|it| it.hops), 1),
            beside(results.latency.map(|it| it.p50_ms), None, 0),
            beside(Some(results.messages), theory.map(|it| it.messages), 1),
            beside(Some(results.bytes), None, 0),
            beside(Some(results.busiest), theory.map(|it| it.busiest), 2),
        ];
        table.add_row(row.into_iter().skip(first_column));
        notes.extend(results.superpeers.filter(|_| !has_seeds).map(|superpeers| {
            format!(
                "{} superpeers at the end, with {:.1} leaves on average and {} at most; {:.1} \
                 full ones are needed.",
                superpeers.count, superpeers.leaves_mean, superpeers.leaves_max, superpeers.needed
            )
        }));
    }
    Some(format!("{}\n{}", render(&table), notes.join("\n")))
}

fn beside(figure: Option<f64>, theory: Option<f64>, decimals: usize) -> String {
    let figure = figure.map_or("-".to_owned(), |figure| format!("{figure:.decimals$}"));
    theory.map_or(figure.clone(), |theory| format!("{figure} ({theory:.decimals$})"))
}
