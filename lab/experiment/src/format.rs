//! Metrics, quantities and parts of a grid in words.

use std::time::Duration;

use synod_consensus::engine;
use synod_dht::OverlayKind;
use synod_scenario::metrics::{ChainMetric, MetricId, Unit};
use synod_text::duration::format_duration;
use synod_text::{
    WITHOUT_EXPONENT, capitalised, decimals_for_three_digits, list, number, wrap_words,
};

use crate::summary::{Axis, Estimate, Metric};

/// What people call a metric. If it follows from an assumption, the title says so.
pub fn title(metric: &Metric) -> String {
    let title =
        metric.id.map_or_else(|| metric.name.replace('_', " "), |id| id.spec().title.to_owned());
    match assumption(metric) {
        Some(assumption) => format!("{title} ({assumption})"),
        None => title,
    }
}

/// What a metric rests on, if it is a product of an assumption. Such a metric is not tested.
pub(crate) fn assumption(metric: &Metric) -> Option<&'static str> {
    match metric.id? {
        MetricId::Chain(ChainMetric::HashesPerPayment) => Some("assumed rate"),
        MetricId::Chain(ChainMetric::JoulesPerPayment) => Some("assumed prices"),
        MetricId::Chain(metric) if metric.is_priced() => Some("assumed prices"),
        _ => None,
    }
}

/// Breaks the heading of a column into short lines.
pub fn heading_lines(heading: &str) -> Vec<String> {
    wrap_words(&mut heading.split(' '), HEADING_WIDTH, str::len)
}

/// About the width of a mean with its unit.
const HEADING_WIDTH: usize = 11;

/// Whether a metric is a share, which is shown in per cent.
pub fn is_share(metric: &Metric) -> bool {
    metric.id.is_some_and(|id| id.spec().unit == Unit::Share)
}

/// Whether a metric counts transactions in a second.
pub fn is_throughput(metric: &Metric) -> bool {
    use ChainMetric::{Knee, OfferedPerSecond, PaymentsPerSecond};
    matches!(metric.id, Some(MetricId::Chain(Knee | OfferedPerSecond | PaymentsPerSecond)))
}

/// Whether a metric is the capacity, which a search finds only to within a step.
pub(crate) fn is_capacity(metric: &Metric) -> bool {
    metric.id == Some(ChainMetric::Knee.into())
}

/// An estimate in few words: its mean, or both ends of a capacity's interval.
pub fn in_short(metric: &Metric, estimate: &Estimate) -> String {
    if is_capacity(metric) && estimate.low < estimate.high {
        let [low, high] = [estimate.low, estimate.high].map(|end| rounded(end, 3));
        return format!("{} to {}", number(low), quantity(metric, high));
    }
    quantity(metric, estimate.mean)
}

/// A mean with half the width of its interval, in a unit that suits it: `29.6 ± 2.1 s`. A capacity
/// has both ends instead.
pub fn estimate(metric: &Metric, estimate: &Estimate) -> String {
    // The assumed prices decide a sum of money, and not the luck of the runs.
    if is_capacity(metric) || is_money(metric) {
        return in_short(metric, estimate);
    }
    let (factor, unit) = unit_for(metric, estimate.mean);
    let mean = estimate.mean * factor;
    let half = (estimate.high - estimate.low) / 2.0 * factor;
    if half.is_nan()
        || half <= mean.abs() * 1e-9
        || !WITHOUT_EXPONENT.contains(&mean.abs().max(half))
    {
        return format!("{}{unit}", number(mean));
    }
    let decimals = decimals_for_three_digits(mean.abs().max(half));
    // The interval of a share near 100 % needs more digits to show that it has one.
    let decimals = match is_share(metric) {
        true => decimals.max((-half.log10()).ceil().clamp(0.0, 3.0) as usize),
        false => decimals,
    };
    // An interval that rounds to nothing is shown as one unit of the last digit.
    let half = half.max(10_f64.powi(-(decimals as i32)));
    if (estimate.high + estimate.low) * factor / 2.0 - mean > half / 4.0 {
        return format!("{mean:.decimals$} (up to {:.decimals$}){unit}", estimate.high * factor);
    }
    if mean - (estimate.high + estimate.low) * factor / 2.0 > half / 4.0 {
        return format!("{mean:.decimals$} (down to {:.decimals$}){unit}", estimate.low * factor);
    }
    // With ±, a figure must not seem to reach below 0, nor a share above 100 %.
    if (0.0..half).contains(&mean) || (is_share(metric) && mean + half > factor) {
        let [low, high] = [estimate.low.max(0.0), estimate.high].map(|end| end * factor);
        return format!("{mean:.decimals$} ({low:.decimals$} to {high:.decimals$}){unit}");
    }
    format!("{mean:.decimals$} ± {half:.decimals$}{unit}")
}

/// A value of a metric, in a unit that suits it.
pub(crate) fn quantity(metric: &Metric, value: f64) -> String {
    if is_money(metric) {
        return dollars(rounded(value, 3));
    }
    let (factor, unit) = unit_for(metric, value);
    format!("{}{unit}", number(value * factor))
}

fn is_money(metric: &Metric) -> bool {
    metric.unit == Unit::Dollars.symbol()
}

/// A sum of money: `$0.05`, `$9,180` or `$2.06 million`.
pub(crate) fn dollars(sum: f64) -> String {
    match sum {
        1e9.. => format!("${} billion", number(sum / 1e9)),
        1e6.. => format!("${} million", number(sum / 1e6)),
        999.5.. => format!("${},{:03}", sum.round() as u64 / 1_000, sum.round() as u64 % 1_000),
        _ => format!("${}", number(sum)),
    }
}

/// The factor from a metric's unit to one that suits a value, and that unit after a space.
fn unit_for(metric: &Metric, value: f64) -> (f64, String) {
    match metric.unit.as_str() {
        "" if is_share(metric) => (100.0, " %".to_owned()),
        "" => (1.0, String::new()),
        "1/s" if is_throughput(metric) => (1.0, " tx/s".to_owned()),
        "1/s" => (1.0, "/s".to_owned()),
        "blocks" if value == 1.0 => (1.0, " block".to_owned()),
        unit => with_prefix(value, unit),
    }
}

fn with_prefix(value: f64, unit: &str) -> (f64, String) {
    if unit == "s" && value >= 600.0 {
        return (1.0 / 60.0, " min".to_owned());
    }
    let powers = match unit {
        "s" => -2..=0,
        "J" => -2..=4,
        "B" | "B/s" | "bit/s" | "Wh" => 0..=4,
        _ => 0..=0,
    };
    let power = if value == 0.0 { 0 } else { (value.abs().log10() / 3.0).floor() as i32 };
    let power = power.clamp(*powers.start(), *powers.end());
    (
        1e-3_f64.powi(power),
        format!(" {}{unit}", ["µ", "m", "", "k", "M", "G", "T"][(power + 2) as usize]),
    )
}

/// A value with a unit, such as `50 ms` or `1 MB`.
pub(crate) fn amount(value: f64, unit: &str) -> String {
    if let ("s", Ok(span)) = (unit, Duration::try_from_secs_f64(value)) {
        return format_duration(span);
    }
    let (factor, unit) = with_prefix(value, unit);
    format!("{}{unit}", number(value * factor))
}

/// What people call an axis.
pub fn axis_title(name: &str) -> String {
    if name == "peers" { "nodes".to_owned() } else { name.replace('-', " ") }
}

/// What people call a label of the axis with this name. Results keep the label itself.
pub fn label_title(axis: &str, label: &str) -> String {
    match (axis, label.parse()) {
        ("mode" | "overlay", _) => OverlayKind::label_of(label).to_owned(),
        ("security.capital", Ok(sum)) => dollars(sum),
        _ => label.to_owned(),
    }
}

/// A text with the ids of protocols spelt as papers spell them: `pbft` becomes `pBFT`. Files keep
/// the ids.
pub fn paper_names(text: &str) -> String {
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '_';
    let text = text.replace(OverlayKind::label_of("kademlia"), "kademlia");
    let mut named = String::new();
    for piece in text.split_inclusive(|letter| !is_part(letter)) {
        let word = piece.trim_end_matches(|letter| !is_part(letter));
        named += &paper_name(word).unwrap_or_else(|| word.to_owned());
        named += &piece[word.len()..];
    }
    named
}

fn paper_name(id: &str) -> Option<String> {
    const OVERLAYS: [&str; 6] = ["chord", "kadcast", "kademlia", "pastry", "plumtree", "tapestry"];
    Some(match id {
        "hotstuff" => "HotStuff".to_owned(),
        "pbft" => "pBFT".to_owned(),
        "pos" => "PoS".to_owned(),
        "pow" => "PoW".to_owned(),
        // It is a plain word, too.
        "slots" => return None,
        _ if OVERLAYS.contains(&id) || engine::find(id).is_some() => capitalised(id),
        _ => return None,
    })
}

/// Some labels of an axis: `4 or 8 peers`, `5 tx/s`, `network lan`.
pub fn setting<T: AsRef<str>>(axis: &Axis, labels: &[T]) -> String {
    let names =
        labels.iter().map(|label| paper_names(plain(&label_title(&axis.name, label.as_ref()))));
    let names = Vec::from_iter(names);
    let labels = list(&names, "or");
    match (axis.name.as_str(), axis.unit.as_str()) {
        (_, PAYMENTS_PER_SECOND) => payments_per_second(&labels),
        (name, _) if labels == "none" => format!("no {}", name.replace('-', " ")),
        ("confirmations" | "peers" | "replicas", _) if labels == "1" => {
            format!("1 {}", axis_title(&axis.name).trim_end_matches('s'))
        }
        ("confirmations" | "peers" | "replicas", _) => {
            format!("{labels} {}", axis_title(&axis.name))
        }
        ("capital", _) => format!("an attack capital of ${labels}"),
        ("popularity", _) => format!("a Zipf exponent of {labels} for popularity"),
        ("share", _) => format!("an attacker's share of {labels}"),
        ("fault", _) => {
            let quoted = names.iter().map(|name| format!("\"{name}\""));
            format!("the fault {}", list(&quoted.collect::<Vec<_>>(), "or"))
        }
        ("engine" | "gossip" | "mode", _) => labels,
        (name, _) => format!("{} {labels}", name.replace('-', " ")),
    }
}

/// A load: `5 tx/s`.
pub(crate) fn payments_per_second(rate: &str) -> String {
    format!("{rate} tx/s")
}

/// A label without the decimal that marks a whole number as a float.
fn plain(label: &str) -> &str {
    label.strip_suffix(".0").unwrap_or(label)
}

/// The unit of an axis of loads, as `summary.json` spells it.
pub const PAYMENTS_PER_SECOND: &str = "payments/s";

/// The labels of a cell on some of the axes: `16 nodes and 5 tx/s`.
pub fn place(axes: &[Axis], labels: &[String], shown: &[usize]) -> String {
    let settings =
        shown.iter().filter_map(|&index| Some(setting(&axes[index], &[labels.get(index)?])));
    list(&settings.collect::<Vec<_>>(), "and")
}

/// Cells that have the same value.
pub(crate) struct Group<T> {
    pub(crate) value: T,
    /// Which cells these are, in words. Empty if they are all cells.
    pub place: String,
}

/// Groups cells that have the same value. The largest group comes last.
pub(crate) fn group<T: Clone + PartialEq>(
    axes: &[Axis],
    cells: &[(&[String], T)],
) -> Vec<Group<T>> {
    let mut groups: Vec<(&T, Vec<&[String]>)> = Vec::new();
    for (labels, value) in cells {
        match groups.iter_mut().find(|(known, _)| *known == value) {
            Some((_, members)) => members.push(labels),
            None => groups.push((value, vec![labels])),
        }
    }
    if groups.len() > GROUPS_MAX {
        let example = |(value, members): &(&T, Vec<&[String]>)| Group {
            value: T::clone(value),
            place: format!("in {} of {} cells", members.len(), cells.len()),
        };
        return groups.iter().take(GROUPS_MAX).map(example).collect();
    }
    let all: Vec<&[String]> = cells.iter().map(|(labels, _)| *labels).collect();
    let mut described: Vec<_> = groups
        .iter()
        .map(|(value, members)| (*value, members, product(axes, &all, members)))
        .collect();
    described.sort_by_key(|(_, members, place)| {
        (place.is_none(), place.is_none().then_some(members.len()))
    });
    let last = described.len().saturating_sub(1);
    let describe = |index: usize, value: &T, members: &[&[String]], place: Option<String>| {
        let place = place.unwrap_or_else(|| {
            if index == last {
                return "otherwise".to_owned();
            }
            let varies = |axis: &usize| all.iter().any(|labels| labels[*axis] != all[0][*axis]);
            let varying: Vec<usize> = (0..axes.len()).filter(varies).collect();
            let places: Vec<String> =
                members.iter().map(|labels| self::place(axes, labels, &varying)).collect();
            match places.len() {
                ..=3 => format!("with {}", places.join(", or ")),
                count => format!("in {count} of {} settings", all.len()),
            }
        });
        Group { value: value.clone(), place }
    };
    described
        .into_iter()
        .enumerate()
        .map(|(index, (value, members, place))| describe(index, value, members, place))
        .collect()
}

/// More groups are no summary. Each engine can have a group of its own.
const GROUPS_MAX: usize = 20;

/// Describes `members` by the labels that they have on each axis, if no other cell has such labels.
fn product(axes: &[Axis], all: &[&[String]], members: &[&[String]]) -> Option<String> {
    let labels_of = |cells: &[&[String]], axis: usize| -> Vec<&String> {
        axes[axis]
            .values
            .iter()
            .filter(|label| cells.iter().any(|labels| labels[axis] == **label))
            .collect()
    };
    let varying =
        (0..axes.len()).filter(|axis| all.iter().any(|labels| labels[*axis] != all[0][*axis]));
    let mut limits: Vec<(usize, Vec<&String>)> =
        varying.map(|axis| (axis, labels_of(members, axis))).collect();
    let selected = |limits: &[(usize, Vec<&String>)]| {
        all.iter()
            .filter(|labels| limits.iter().all(|(axis, allowed)| allowed.contains(&&labels[*axis])))
            .count()
    };
    if selected(&limits) != members.len() {
        return None;
    }
    // Axes that exclude no further cell need not be named.
    for index in (0..limits.len()).rev() {
        let limit = limits.remove(index);
        if selected(&limits) != members.len() {
            limits.insert(index, limit);
        }
    }
    let parts: Vec<String> =
        limits.iter().map(|(axis, labels)| setting(&axes[*axis], labels)).collect();
    Some(if parts.is_empty() { String::new() } else { format!("with {}", parts.join(" and ")) })
}

/// An estimated or interpolated number. Near 1 it has three digits.
pub(crate) fn two_digits(value: f64) -> String {
    number(rounded(value, if (0.8..1.25).contains(&value) { 3 } else { 2 }))
}

/// A number with so many significant digits.
fn rounded(value: f64, digits: usize) -> f64 {
    format!("{value:.*e}", digits - 1).parse().unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::Better;

    #[test]
    fn estimates_have_a_unit_that_suits_them() {
        let show = |name, unit, mean: f64, low: f64, high: f64| {
            estimate(
                &Metric::new(name, unit, "", Better::Neither),
                &Estimate { mean, low, high, runs: 5 },
            )
        };
        assert_eq!(show("latency", "s", 0.2261, 0.2211, 0.2311), "226 ± 5 ms");
        assert_eq!(show("latency", "s", 29.62, 27.5, 31.74), "29.6 ± 2.1 s");
        assert_eq!(show("latency", "s", 0.2, -0.1, 0.5), "200 (0 to 500) ms");
        assert_eq!(show("energy", "J", 2.95e9, 2.949e9, 2.951e9), "2.95 ± 0.01 GJ");
        assert_eq!(show("stale_rate", "", 0.0, 0.0, 0.0153), "0.000 (up to 1.530) %");
        assert_eq!(show("success", "", 1.0, 0.964, 1.0), "100 (down to 96) %");
        assert_eq!(show("stale_rate", "", 0.0195, 0.0, 0.0418), "1.95 (0.00 to 4.18) %");
        assert_eq!(show("success", "", 1.0, 0.9977, 1.0), "100.0 (down to 99.8) %");
        assert_eq!(show("votes", "", 8_064.0, 8_064.0, 8_064.0), "8064");
    }

    #[test]
    fn sums_of_money_are_written_as_prices_are() {
        let expected = ["$0.05", "$9,050", "$150,000", "$2.06 million", "$1 billion"];
        assert_eq!([0.05, 9_050.0, 15e4, 2.06e6, 1e9].map(dollars), expected);
    }

    #[test]
    fn only_whole_ids_get_the_names_of_papers() {
        assert_eq!(paper_names("pow, pbft-eager (chord)"), "PoW, pBFT-eager (Chord)");
        assert_eq!(paper_names("power of pos_1 in 4 slots"), "power of pos_1 in 4 slots");
    }

    #[test]
    fn groups_of_cells_are_named_by_the_axes_that_set_them_apart() {
        let axes = [Axis::new("peers", &["4", "8", "16"]), Axis::new("engine", &["pow", "pbft"])];
        let cells: Vec<Vec<String>> = axes[0]
            .values
            .iter()
            .flat_map(|peers| ["pow", "pbft"].map(|it| vec![peers.clone(), it.into()]))
            .collect();
        let grouped = |text: fn(&[String]) -> bool| {
            let texts: Vec<_> =
                cells.iter().map(|labels| (&labels[..], text(labels).to_string())).collect();
            group(&axes, &texts)
                .into_iter()
                .map(|Group { value, place }| format!("{value} {place}"))
                .collect::<Vec<_>>()
        };
        assert_eq!(grouped(|_| true), ["true "]);
        assert_eq!(
            grouped(|labels| labels[0] == "16"),
            ["false with 4 or 8 nodes", "true with 16 nodes"]
        );
        assert_eq!(
            grouped(|labels| labels == ["16", "pow"]),
            ["true with 16 nodes and PoW", "false otherwise"]
        );
    }
}
