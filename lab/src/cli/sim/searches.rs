//! Formats the results of the searches of scenarios.

use synod_dht::OverlayKind;
use synod_localnet::scenario::search_meter::MeasuredSearches;
use synod_scenario::log::searches::{CensorshipResults, SearchResults};

use crate::shell::{Shell, render};

/// A row for each seed and overlay, with lines for superpeers and Sybils. `None` without
/// searches.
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
        let overlay = OverlayKind::label_of(results.overlay);
        let row = [
            seed.to_string(),
            overlay.to_owned(),
            format!("{} of {}", results.found, results.asked),
            beside(results.hops, theory.map(|it| it.hops), 1),
            beside(results.latency.map(|it| it.p50_ms), None, 0),
            beside(Some(results.messages), theory.map(|it| it.messages), 1),
            beside(Some(results.bytes), None, 0),
            beside(Some(results.busiest), theory.map(|it| it.busiest), 2),
        ];
        table.add_row(row.into_iter().skip(first_column));
        if !has_seeds && results.cache_messages > 0.0 {
            notes.push(format!(
                "In {overlay}, cache writes take {:.1} more messages per search.",
                results.cache_messages
            ));
        }
        notes.extend(results.superpeers.filter(|_| !has_seeds).map(|superpeers| {
            format!(
                "{} superpeers at the end, with {:.1} leaves on average and {} at most; {:.1} \
                 full ones are needed.",
                superpeers.count, superpeers.leaves_mean, superpeers.leaves_max, superpeers.needed
            )
        }));
        if let Some(censorship) = results.censorship {
            let run = if has_seeds { format!(", seed {seed}") } else { String::new() };
            notes.push(format!("In {overlay}{run}: {}", describe(censorship)));
        }
    }
    Some(format!("{}\n{}", render(&table), notes.join("\n")))
}

/// Two rows for each overlay: its simulated and its real searches.
pub(super) fn of_backends(
    shell: Shell,
    simulated: &[MeasuredSearches],
    real: &[MeasuredSearches],
) -> String {
    let header = ["SEARCH", "BACKEND", "#FOUND", "#HOPS", "#P50 (ms)", "#MESSAGES", "#BYTES"];
    let mut table = shell.table(&header);
    let mut notes = "Figures are per search.".to_owned();
    for (simulated, real) in simulated.iter().zip(real) {
        for (backend, results) in [("simulated", simulated), ("real", real)] {
            table.add_row([
                OverlayKind::label_of(results.overlay).to_owned(),
                backend.to_owned(),
                format!("{} of {}", results.found, results.asked),
                beside(results.hops, None, 2),
                beside(results.latency.map(|it| it.p50_ms), None, 0),
                beside(Some(results.messages), None, 1),
                beside(Some(results.bytes), None, 0),
            ]);
        }
        if let (Some(simulated), Some(real)) = (simulated.superpeers, real.superpeers) {
            notes += &format!(
                "\nSuperpeers at the end: {} simulated, {} real.",
                simulated.count, real.count
            );
        }
    }
    format!("{}\n{notes}", render(&table))
}

fn describe(results: CensorshipResults) -> String {
    let CensorshipResults { sybils, closest, tries, inspected, detected, clean, .. } = results;
    let mut text = match tries {
        0 => format!("{sybils} of the nodes sabotage searches."),
        _ => format!("{closest} of {sybils} Sybils are closest to the key, after {tries} tries."),
    };
    if inspected > 0 {
        text += &format!(
            "\n{detected} of {inspected} searches raised an alarm, and {} of {clean} tests of keys \
             without Sybils.",
            results.false_alarms
        );
    }
    text
}

fn beside(figure: Option<f64>, theory: Option<f64>, decimals: usize) -> String {
    let figure = figure.map_or("-".to_owned(), |figure| format!("{figure:.decimals$}"));
    theory.map_or(figure.clone(), |theory| format!("{figure} ({theory:.decimals$})"))
}
