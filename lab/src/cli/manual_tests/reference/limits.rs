//! The page of limits. `limits.md` has its text, with a placeholder for each value:
//!
//! - `{FILE NAME}` is the constant `NAME` in the source `FILE`. Most of these are private, so they
//!   are read there. The unit `bytes` or `nanoseconds` can follow.
//! - `{synod COMMAND ARGUMENT}` is the largest number that the argument's parser accepts.

use std::fs;

use clap::{Arg, Command};
use synod_ledger::TX_BYTES_MAX;
use synod_text::grouped;

use super::root;
use crate::cli::definition;

pub(super) fn page() -> String {
    let program = definition();
    let mut parts = include_str!("limits.md").split('{');
    let mut page = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (placeholder, text) = part.split_once('}').expect("a placeholder ends");
        page += &match Vec::from_iter(placeholder.split_whitespace())[..] {
            ["synod", ref path @ .., argument] => {
                number(largest_accepted(&program, path, argument) as f64)
            }
            [file, name] => number(constant(file, name)),
            [file, name, "bytes"] => in_unit(constant(file, name), &BYTES),
            [file, name, "nanoseconds"] => in_unit(constant(file, name), &NANOSECONDS),
            _ => panic!("unknown placeholder `{placeholder}`"),
        };
        page += text;
    }
    page
}

fn constant(file: &str, name: &str) -> f64 {
    let source = fs::read_to_string(root().join(file));
    let source = source.unwrap_or_else(|error| panic!("{file}: {error}"));
    constant_in(&source, name).unwrap_or_else(|| panic!("{file} has no number `{name}`"))
}

/// The value of a constant that is a product or a shift of literals and [`TX_BYTES_MAX`]. It may be
/// the argument of a function such as `Duration::from_secs`.
fn constant_in(source: &str, name: &str) -> Option<f64> {
    let (_, definition) = source.split_once(&format!("const {name}:"))?;
    let (_, expression) = definition.split_once(';')?.0.split_once('=')?;
    let expression = expression.rsplit('(').next()?.trim_end_matches(')');
    let factor = |text: &str| match text.split_whitespace().next()? {
        "TX_BYTES_MAX" if !text.contains(['+', '-', '/']) => Some(TX_BYTES_MAX as f64),
        _ => text.trim().replace('_', "").parse::<f64>().ok(),
    };
    let product = |text: &str| -> Option<f64> { text.split('*').map(factor).product() };
    let (base, shift) = expression.split_once("<<").unwrap_or((expression, "0"));
    Some(product(base)? * 2_f64.powi(product(shift)? as i32))
}

/// Searches for the upper bound of an option such as `--jobs`, or of an argument such as `BLOCKS`.
fn largest_accepted(program: &Command, path: &[&str], name: &str) -> u64 {
    let command = path.iter().fold(program, |command, below| {
        command.find_subcommand(below).unwrap_or_else(|| panic!("there is no command `{below}`"))
    });
    let has_name = |argument: &&Arg| match name.strip_prefix("--") {
        Some(long) => argument.get_long() == Some(long),
        None => argument.get_id().as_str().eq_ignore_ascii_case(name),
    };
    let argument = command.get_arguments().find(has_name);
    let argument = argument.unwrap_or_else(|| panic!("{path:?} has no argument `{name}`"));
    let value = Arg::new("value").value_parser(argument.get_value_parser().clone());
    let mut probe = Command::new("probe").no_binary_name(true).arg(value);
    let mut accepts = |value: u64| probe.try_get_matches_from_mut([value.to_string()]).is_ok();
    let (mut accepted, mut refused) = (2, u64::MAX);
    assert!(accepts(accepted) && !accepts(refused), "`{name}` of {path:?} has no bound");
    while refused - accepted > 1 {
        let middle = accepted.midpoint(refused);
        if accepts(middle) {
            accepted = middle;
        } else {
            refused = middle;
        }
    }
    accepted
}

/// A number, with commas between its thousands.
fn number(value: f64) -> String {
    if value.fract() != 0.0 {
        return value.to_string();
    }
    grouped(&format!("{value:.0}"))
}

/// A value in the first of these units of which it is a multiple.
fn in_unit(value: f64, units: &[(f64, &str)]) -> String {
    let unit = units.iter().find(|(size, _)| (value / size).fract() == 0.0);
    let (size, symbol) = unit.expect("the last unit is 1");
    format!("{} {symbol}", number(value / size))
}

const BYTES: [(f64, &str); 5] =
    [(1_073_741_824.0, "GiB"), (1_048_576.0, "MiB"), (1e6, "MB"), (1_024.0, "KiB"), (1.0, "bytes")];
const NANOSECONDS: [(f64, &str); 3] = [(365.0 * 86_400e9, "years"), (1e3, "µs"), (1.0, "ns")];

#[test]
fn a_constant_is_read_from_its_source_and_written_in_its_unit() {
    let source = "const A: u64 = 16 << 20;\npub const B: u32 =\n    100 * 1_024; // Why.\n\
                  const C: Duration = Duration::from_secs(30);\nconst D: u32 = B + 1;";
    let values = ["A", "B", "C", "D", "E"].map(|name| constant_in(source, name));
    assert_eq!(values, [Some(16_777_216.0), Some(102_400.0), Some(30.0), None, None]);
    assert_eq!([16_777_216.0, 16e6].map(|it| in_unit(it, &BYTES)), ["16 MiB", "16 MB"]);
    assert_eq!([999.0, 1_234_567.0, 0.5].map(number), ["999", "1,234,567", "0.5"]);
}

#[test]
fn the_bound_of_an_option_is_found_in_its_parser() {
    let cups = Arg::new("cups").long("cups").value_parser(clap::value_parser!(u16).range(1..=77));
    assert_eq!(largest_accepted(&Command::new("brew").arg(cups), &[], "--cups"), 77);
}
