//! Reads a list of links between numbered nodes, in the forms that NetworkX, SNAP, KONECT and Gephi
//! write.

use std::borrow::Cow;

use crate::columns::Columns;
use crate::header::{Header, ends, has_only_words_of, words};
use crate::number::{Numbers, is_number};
use crate::rows::{Row, Separator};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{Choices, TableError, keep, shown};

/// The links of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edges {
    /// Each link once, with the lower node first, in ascending order.
    pub links: Vec<(u32, u32)>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Reads at most `links_max` links between `peers` nodes. A link may be listed more than once, as
/// in files that have both directions. The choice `component` is left to the caller.
pub fn read(
    text: &str,
    choices: Choices<'_>,
    peers: u32,
    links_max: usize,
) -> Result<Edges, TableError> {
    choices.check(&["source", "target", "component"])?;
    let mut table = Table::open(text, &FORMAT)?;
    let first = table.rows().next().transpose()?;
    if table.header.is_none() && first.as_ref().is_some_and(has_names_only) {
        table.take_header()?;
    }
    let mut taken = Columns::new(&table, choices, &["source", "target"])?;
    let usual = table.header.as_ref().map_or(Some([0, 1]), named_columns);
    let mut take = |role, end: usize| {
        let column = taken.get(role).or(usual.map(|usual| usual[end]));
        taken.take(role, column.ok_or_else(|| taken.missing(role))?)
    };
    let columns = [take("source", 0)?, take("target", 1)?];
    let width = table.header.as_ref().map_or(0, |header| header.row.cells.len());
    let numbers =
        Numbers::new(Some(&table), columns.into(), f64::from(peers)).assuming_decimal(&['.']);
    let mut unused = Unused::new(&taken);
    let mut links = Vec::new();
    let mut compact_at = links_max.min(COMPACT_AT_MIN);
    let mut line = 1;
    for row in table.rows() {
        let mut row = row?;
        // Several tabs may align a column.
        if table.separator() == Separator::Tab && row.filled().len() > width {
            row.cells.retain(|cell| !cell.is_empty());
        }
        keep(&mut links, link(&row, columns, &numbers, peers)?, row.line)?;
        unused.note(&row)?;
        line = row.line;
        if links.len() > compact_at {
            compact(&mut links, links_max, line)?;
            compact_at = compact_at.max(links.len() + links.len() / 2);
        }
    }
    if links.is_empty() && peers > 1 {
        let reason = "no link; expected lines with the numbers of two nodes".to_owned();
        return Err(TableError { line, reason });
    }
    compact(&mut links, links_max, line)?;
    let warnings = [table.title_warning(), unused.warning(), numbers.warning()];
    Ok(Edges { links, warnings: warnings.into_iter().flatten().collect() })
}

/// The number of links from which repeated ones are removed while reading.
const COMPACT_AT_MIN: usize = 1 << 20;

const FORMAT: Format = Format {
    columns_min: 2,
    is_comment: |line| line.trim_start_matches([' ', '\t', ',', ';', '"']).starts_with(['#', '%']),
    is_data: |cells| {
        let is_peer = |cell: &&Cow<'_, str>| is_number(cell) && !cell.contains(' ');
        cells.iter().filter(is_peer).nth(1).is_some()
    },
    is_header: |cells| ends(cells).is_some(),
    is_loose: true,
};

fn has_names_only(row: &Row<'_>) -> bool {
    let is_data = |first: char| first.is_ascii_digit() || "+-.[({<".contains(first);
    row.text.contains(char::is_alphabetic) && !row.cells.iter().any(|it| it.starts_with(is_data))
}

/// The columns of the nodes: by their names, or else the only two, if theirs say nothing else.
fn named_columns(header: &Header<'_>) -> Option<[usize; 2]> {
    let cells = &header.row.cells;
    let named: Vec<usize> = (0..cells.len()).filter(|column| !cells[*column].is_empty()).collect();
    let is_other = |column: &usize| has_only_words_of(&words(&cells[*column]), OTHER_WORDS);
    let has_other = named.iter().any(is_other);
    ends(cells).or(named.try_into().ok().filter(|_| !has_other))
}

/// The words that name something else than a node.
const OTHER_WORDS: &str =
    "community count degree delay latency ms rank rtt size stake time timestamp tps weight";

fn link(
    row: &Row<'_>,
    columns: [usize; 2],
    numbers: &Numbers<'_>,
    peers: u32,
) -> Result<(u32, u32), TableError> {
    let error =
        |expected: &str| row.error(format!("expected {expected}, got {}", shown(row.text.trim())));
    let peer = |column: usize| {
        let number = numbers.read(row.cell(column), None).map_err(|reason| row.error(reason))?;
        let number = number.filter(|number| number.fraction == 0);
        let number = number.ok_or_else(|| error("the numbers of two nodes, such as `0 17`"))?;
        let peer = u32::try_from(number.whole).ok().filter(|peer| *peer < peers);
        peer.ok_or_else(|| error(&format!("numbers below {peers}, the number of nodes")))
    };
    let one = peer(columns[0])?;
    let other = peer(columns[1])?;
    if one == other {
        return Err(error("two different nodes"));
    }
    Ok((one.min(other), one.max(other)))
}

/// Sorts the links up to a line, removes repeated ones, and checks the limit.
fn compact(links: &mut Vec<(u32, u32)>, links_max: usize, line: u64) -> Result<(), TableError> {
    links.sort_unstable();
    links.dedup();
    if links.len() > links_max {
        return Err(TableError {
            line,
            reason: format!("a network has at most {links_max} links"),
        });
    }
    Ok(())
}
