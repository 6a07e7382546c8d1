//! Reads a list of links between numbered nodes, in the forms that NetworkX, SNAP, KONECT and Gephi
//! write.

use crate::marks::Numbers;
use crate::names::{Role, SOURCE, TARGET, is_in};
use crate::number::is_number;
use crate::rows::{Comments, Row, Separator};
use crate::table::{Format, Table};
use crate::{Choices, TableError, expected, keep};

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
    let mut table = Table::open(text, &FORMAT, choices)?;
    table.take_chosen(&[])?;
    let ends = [table.required(&FIRST, &[0])?, table.required(&SECOND, &[1])?];
    let numbers = Numbers::new(&table, ends.into());
    let mut links = Vec::new();
    let mut compact_at = links_max.min(COMPACT_AT_MIN);
    let mut line = 1;
    table.read_rows(|row| {
        line = row.line;
        keep(&mut links, link(row, nodes(&table, row, ends), &numbers, peers)?)?;
        if links.len() > compact_at {
            compact(&mut links, links_max)?;
            compact_at = compact_at.max(links.len() + links.len() / 2);
        }
        Ok(())
    })?;
    if links.is_empty() && peers > 1 {
        return Err(TableError::new(1, "no link; expected lines with the numbers of two nodes"));
    }
    compact(&mut links, links_max).map_err(|reason| TableError { line, reason })?;
    let has_only_ends = table.sample().iter().all(|row| row.contents().count() <= 2);
    let warnings = table.warnings(table.free().filter(|_| !has_only_ends));
    Ok(Edges { links, warnings })
}

/// The number of links from which repeated ones are removed while reading.
const COMPACT_AT_MIN: usize = 1 << 20;

const FIRST: Role = Role { is_name: |it| (SOURCE.is_name)(it) || is_in(it, "a|i"), ..SOURCE };
const SECOND: Role = Role { is_name: |it| (TARGET.is_name)(it) || is_in(it, "b|j"), ..TARGET };

pub(crate) const FORMAT: Format = Format {
    roles: &[FIRST, SECOND],
    options: &["component"],
    comments: Comments::HashOrPercent,
    is_data: |row| row.contents().filter(|it| is_number(it) && !it.contains(' ')).count() >= 2,
};

/// The two cells of a row that have its nodes.
fn nodes<'a>(table: &Table<'_>, row: &'a Row<'_>, ends: [usize; 2]) -> [&'a str; 2] {
    let width = table.header.as_ref().map_or(0, |header| header.cells.len());
    if row.filled().len() == 1 {
        // A line may have a separator of its own, or be quoted as a whole.
        let words = || row.text.split([' ', '\t', ',', ';', '"']).filter(|it| !it.is_empty());
        ends.map(|column| words().take(2).nth(column).unwrap_or_default())
    } else if table.separator == Separator::Tab && row.filled().len() > width {
        // Several tabs may align a column.
        ends.map(|column| row.contents().nth(column).unwrap_or_default())
    } else {
        ends.map(|column| row.cell(column))
    }
}

fn link(
    row: &Row<'_>,
    nodes: [&str; 2],
    numbers: &Numbers<'_>,
    peers: u32,
) -> Result<(u32, u32), String> {
    let error = |what: &str| expected(what, row.text.trim());
    let peer = |cell: &str| {
        let number = numbers.read(cell)?.filter(|number| number.fraction == 0);
        let number = number.ok_or_else(|| error("the numbers of two nodes, such as `0 17`"))?;
        let peer = u32::try_from(number.whole).ok().filter(|peer| *peer < peers);
        peer.ok_or_else(|| error(&format!("numbers below {peers}, the number of nodes")))
    };
    let one = peer(nodes[0])?;
    let other = peer(nodes[1])?;
    if one == other {
        return Err(error("two different nodes"));
    }
    Ok((one.min(other), one.max(other)))
}

/// Sorts the links, removes repeated ones, and checks the limit.
fn compact(links: &mut Vec<(u32, u32)>, links_max: usize) -> Result<(), String> {
    links.sort_unstable();
    links.dedup();
    if links.len() > links_max {
        return Err(format!("a network has at most {links_max} links"));
    }
    Ok(())
}
