//! Reads a history as slides and textbooks write it: a line such as `P1: W(x)a R(x)b` for each
//! process.
//!
//! Such figures let time run from left to right. A text does so only if its author has spaced the
//! operations out. Otherwise the columns are an accident, and the history has no times.

use std::collections::{BTreeMap, BTreeSet};

use synod_tables::history::{self as table, is_nothing};

use super::{HistoryError, OPERATIONS_MAX, Operation, PROCESSES_MAX, Times};

/// So many blanks before an operation show that its column is meant.
const GAP_MIN: usize = 3;
const TAB: usize = 8;
const EXPECTED: &str = "expected a process and its operations, such as `P1: W(x)a R(x)b`";

/// Whether some line is a name, a colon and the beginning of an operation. No table has that.
pub(super) fn is_slide(text: &str) -> bool {
    let is_name =
        |name: &str| !name.contains([',', ';', '"', '#']) && !name.trim().contains([' ', '\t']);
    text.lines().filter_map(|line| line.split_once(':')).any(|(name, rest)| {
        let verb = rest.split_once('(').map(|(verb, _)| verb.trim());
        is_name(name) && verb.is_some_and(|verb| is_write(verb).is_some())
    })
}

/// The operations, each with its line.
pub(super) fn read(text: &str) -> Result<(Vec<(u64, Operation)>, Times), HistoryError> {
    let mut lanes: Vec<Vec<(u64, Operation)>> = Vec::new();
    let mut lane_of = BTreeMap::new();
    let mut is_spaced = false;
    let mut is_continued = false;
    let mut count = 0;
    let mut first_columns = BTreeSet::new();
    let mut is_indented = false;
    for (content, line) in text.lines().zip(1..) {
        let error = |reason| HistoryError { line, reason };
        let content = without_tabs(content.split('#').next().unwrap_or_default());
        // Books draw a rule under each process.
        if content.chars().all(|letter| " -_─".contains(letter)) {
            continue;
        }
        let labelled = content.split_once(':').filter(|(name, _)| !name.contains('('));
        let labelled = labelled.filter(|(name, _)| !name.trim().is_empty());
        let (name, mut rest) = labelled.ok_or_else(|| error(EXPECTED.to_owned()))?;
        let lane = *lane_of.entry(name.trim().to_owned()).or_insert(lanes.len());
        is_continued |= lane < lanes.len();
        lanes.resize_with(lane_of.len(), Vec::new);
        let mut column = name.chars().count() + 2;
        let mut is_first = true;
        while count <= OPERATIONS_MAX {
            let start = rest.trim_start_matches([' ', ',', ';']);
            if start.is_empty() {
                break;
            }
            let gap = rest.len() - start.len();
            column += gap;
            if std::mem::take(&mut is_first) {
                first_columns.insert(column);
                is_indented |= gap >= GAP_MIN;
            } else {
                is_spaced |= gap >= GAP_MIN;
            }
            let (mut operation, after) = operation(name.trim(), start).map_err(error)?;
            operation.begin = column as f64;
            column += start[..start.len() - after.len()].chars().count();
            operation.end = (column - 1) as f64;
            lanes[lane].push((line, operation));
            rest = after;
            count += 1;
        }
        if count > OPERATIONS_MAX || lanes.len() > PROCESSES_MAX {
            return Err(error(format!(
                "a history has at most {OPERATIONS_MAX} operations and {PROCESSES_MAX} processes"
            )));
        }
    }
    read_zero_as_nothing(&mut lanes);
    // An indentation that all lines share says nothing about time.
    is_spaced |= is_indented && first_columns.len() > 1;
    Ok(if is_spaced && !is_continued {
        (lanes.concat(), Times::Columns)
    } else {
        (interleaved(lanes), Times::Unknown)
    })
}

/// Reads `W(x)a`, `W(x)=a`, `W(x, a)`, `W(x=a)` or `R(x) -> a`, and returns the rest of the text.
fn operation<'a>(process: &str, text: &'a str) -> Result<(Operation, &'a str), String> {
    let first_word = || text.split(' ').next().unwrap_or_default();
    let wrong = || format!("`{:.40}` is not an operation; {EXPECTED}", first_word());
    let (verb, rest) = text.split_once('(').ok_or_else(wrong)?;
    let is_write = is_write(verb.trim_end()).ok_or_else(wrong)?;
    let (inside, rest) =
        rest.split_once(')').filter(|(it, _)| !it.contains('(')).ok_or_else(wrong)?;
    let (key, value, rest) = match inside.split_once([',', '=']) {
        Some((key, value)) => (key, value, rest),
        None => {
            let rest = rest.trim_start();
            let rest = rest.strip_prefix("->").unwrap_or(rest);
            let rest = rest.trim_start_matches([' ', '=', ':', '→']);
            let (value, rest) = rest.split_at(rest.find([' ', ',', ';']).unwrap_or(rest.len()));
            (inside, value, rest)
        }
    };
    let key = key.trim();
    let value = value.trim();
    let is_nothing = is_nothing(value);
    if key.is_empty() || value.is_empty() || value.contains('(') || (is_write && is_nothing) {
        return Err(format!("`{:.40}` needs a key and a value; {EXPECTED}", first_word()));
    }
    let operation = Operation {
        process: process.to_owned(),
        is_write,
        key: key.to_owned(),
        value: (!is_nothing).then(|| value.to_owned()),
        begin: 0.0,
        end: 0.0,
    };
    Ok((operation, rest))
}

/// Books add the number of the process, as in `W1(x)a`.
fn is_write(verb: &str) -> Option<bool> {
    table::is_write(verb.trim_end_matches(char::is_numeric))
}

/// Many books let a key begin with 0.
fn read_zero_as_nothing(lanes: &mut [Vec<(u64, Operation)>]) {
    let has_zero = |operation: &Operation| operation.value.as_deref() == Some("0");
    let writes = lanes.iter().flatten().filter(|(_, it)| it.is_write && has_zero(it));
    let written: BTreeSet<String> = writes.map(|(_, write)| write.key.clone()).collect();
    for (_, operation) in lanes.iter_mut().flatten() {
        if has_zero(operation) && !written.contains(&operation.key) {
            operation.value = None;
        }
    }
}

/// Numbers the operations for the diagram: the processes take turns, and a read waits for its write
/// if it can.
fn interleaved(mut lanes: Vec<Vec<(u64, Operation)>>) -> Vec<(u64, Operation)> {
    let name = |operation: &Operation| (operation.key.clone(), operation.value.clone());
    let writes = lanes.iter().flatten().filter(|(_, it)| it.is_write);
    let mut unwritten = writes.map(|(_, write)| name(write)).collect::<BTreeSet<_>>();
    lanes.iter_mut().for_each(|lane| lane.reverse());
    let mut order = Vec::new();
    let mut turn = 0;
    loop {
        let heads = (turn..lanes.len()).chain(0..turn);
        let mut heads = heads.filter_map(|lane| Some((lane, &lanes[lane].last()?.1)));
        let ready = heads.clone().find(|(_, it)| it.is_write || !unwritten.contains(&name(it)));
        let Some((lane, _)) = ready.or(heads.next()) else { return order };
        let (line, mut operation) = lanes[lane].pop().expect("the lane has a head");
        if operation.is_write {
            unwritten.remove(&name(&operation));
        }
        operation.begin = (order.len() + 1) as f64;
        operation.end = operation.begin;
        order.push((line, operation));
        turn = lane + 1;
    }
}

/// The line with blanks for its tabs and for all else that is no visible character.
fn without_tabs(line: &str) -> String {
    let mut letters = Vec::new();
    for letter in line.chars() {
        match letter {
            '\t' => letters.resize((letters.len() / TAB + 1) * TAB, ' '),
            _ if letter.is_whitespace() || letter.is_control() => letters.push(' '),
            _ => letters.push(letter),
        }
    }
    String::from_iter(letters)
}
