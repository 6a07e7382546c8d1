//! Fits tables and redrawn text to the terminal.

use std::borrow::Cow;
use std::io::Write as _;

use comfy_table::Cell;
use console::{Term, measure_text_width, truncate_str};
use synod_text::{escape, wrap_words};

use crate::shell::{Shell, render};

/// The size of a terminal in characters.
#[derive(Clone, Copy, Debug)]
pub(super) struct TerminalSize {
    rows: usize,
    columns: usize,
}

impl TerminalSize {
    /// The size of the terminal that standard output is. `None` if it is a file or a pipe.
    fn of(shell: Shell) -> Option<Self> {
        let (rows, columns) = shell.terminal.then(|| Term::stdout().size_checked()).flatten()?;
        // Some terminals report a size of zero.
        (rows > 0 && columns > 0).then_some(Self { rows: rows.into(), columns: columns.into() })
    }
}

/// Formats a table. If it is wider than the terminal, leaves out the `optional` columns, one by
/// one, until it fits.
pub(super) fn table(
    shell: Shell,
    header: &[&str],
    rows: &[Vec<Cell>],
    optional: &[&str],
) -> String {
    table_within(shell, TerminalSize::of(shell).map(|size| size.columns), header, rows, optional)
}

/// Breaks a paragraph into lines that fit the terminal and are at most [`TEXT_COLUMNS`] long.
pub(super) fn wrap(shell: Shell, paragraph: &str) -> String {
    let text = escape::line(paragraph);
    wrap_words(&mut text.split_whitespace(), text_columns(shell), measure_text_width).join("\n")
}

/// The width of the terminal, or [`TEXT_COLUMNS`] in a file.
pub(super) fn table_columns(shell: Shell) -> usize {
    TerminalSize::of(shell).map_or(TEXT_COLUMNS, |size| size.columns)
}

fn text_columns(shell: Shell) -> usize {
    TerminalSize::of(shell).map_or(TEXT_COLUMNS, |size| size.columns.min(TEXT_COLUMNS))
}

/// The width of text that is meant to be read, and to be pasted elsewhere.
const TEXT_COLUMNS: usize = 80;

fn table_within(
    shell: Shell,
    width_max: Option<usize>,
    header: &[&str],
    rows: &[Vec<Cell>],
    optional: &[&str],
) -> String {
    let mut omitted_count = 0;
    loop {
        let is_shown = |index: &usize| {
            !optional[..omitted_count].contains(&header[*index].trim_start_matches('#'))
        };
        let shown: Vec<usize> = (0..header.len()).filter(is_shown).collect();
        let mut table = shell.table(&shown.iter().map(|&index| header[index]).collect::<Vec<_>>());
        for row in rows {
            table.add_row(shown.iter().map(|&index| row[index].clone()));
        }
        let text = render(&table);
        let fits = width_max
            .is_none_or(|width| text.lines().all(|line| measure_text_width(line) <= width));
        if fits || omitted_count == optional.len() {
            return text;
        }
        omitted_count += 1;
    }
}

/// Text on a terminal that is redrawn in place.
pub(super) struct Screen {
    shell: Shell,
    print: fn(&Shell, &str),
    /// The number of rows of the text that was drawn last.
    rows: usize,
}

impl Screen {
    /// Text that `print` writes: [`Shell::print`], or [`Shell::print_progress`] if a network has to
    /// go on.
    pub(super) const fn new(shell: Shell, print: fn(&Shell, &str)) -> Self {
        Self { shell, print, rows: 0 }
    }

    /// Replaces the previous text with `text`, or appends `text` if the output is not a terminal.
    /// The text begins with a table, which is shortened if the terminal has too few rows.
    pub(super) fn draw(&mut self, text: &str) {
        // The options of a suggestion can add rows.
        let text = &*self.shell.completed(text);
        let size = TerminalSize::of(self.shell);
        let text = size.map_or(Cow::Borrowed(text), |size| Cow::Owned(shorten(text, size)));
        if self.shell.terminal && self.rows > 0 {
            let mut out = std::io::stdout().lock();
            // ANSI escape codes: move the cursor up to the first line, then clear to the end of the
            // screen.
            let _ = write!(out, "\x1b[{}A\x1b[J", self.rows);
        }
        (self.print)(&self.shell, &text);
        self.rows = count_rows(&text, size);
    }
}

/// Cuts the lines of the table at the start of `text` to the terminal's width, and leaves out its
/// last rows if the whole text has more rows than the terminal. The cursor cannot move up to lines
/// that have left the screen.
fn shorten(text: &str, size: TerminalSize) -> String {
    let (table, rest) = text.split_once("\n\n").unwrap_or((text, ""));
    let mut lines: Vec<Cow<'_, str>> =
        table.lines().map(|line| truncate_str(line, size.columns, "…")).collect();
    // One row is for the cursor below the text, and one for the empty line below the table.
    let rows_left = size.rows.saturating_sub(2 + count_rows(rest, Some(size)));
    if lines.len() > rows_left {
        let shown = rows_left.saturating_sub(1).max(1);
        let omitted = lines.len() - shown;
        lines.truncate(shown);
        lines.push(format!("… and {omitted} more").into());
    }
    let table = lines.join("\n");
    if rest.is_empty() { table } else { format!("{table}\n\n{rest}") }
}

/// The number of rows that a text takes on a terminal, which wraps long lines.
fn count_rows(text: &str, size: Option<TerminalSize>) -> usize {
    let columns = size.map_or(usize::MAX, |size| size.columns);
    text.lines().map(|line| measure_text_width(line).div_ceil(columns).max(1)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: Shell = Shell { json: false, terminal: false, color: false };

    #[test]
    fn a_narrow_terminal_gets_fewer_columns() {
        let rows = [vec![
            Cell::new("peer1"),
            Cell::new("/ip4/127.0.0.1/tcp/40001"),
            Cell::new(7),
            Cell::new("12 s"),
        ]];
        let header = ["PEER", "ADDRESS", "#HEIGHT", "UP"];
        let draw = |width| table_within(PLAIN, width, &header, &rows, &["ADDRESS", "UP"]);
        assert!(draw(None).starts_with("PEER   ADDRESS"), "{}", draw(None));
        assert_eq!(draw(Some(20)), "PEER   HEIGHT  UP\npeer1       7  12 s");
        // The other columns stay, even if the terminal is still too narrow.
        assert_eq!(draw(Some(9)), "PEER   HEIGHT\npeer1       7");
    }

    #[test]
    fn a_redrawn_text_is_never_higher_than_the_terminal() {
        let table: Vec<String> =
            (0..50).map(|number| format!("peer{number} {}", "x".repeat(90))).collect();
        let text = format!(
            "{}\n\n{}\nCtrl-C stops the network.",
            table.join("\n"),
            "a long sentence ".repeat(8)
        );
        let size = TerminalSize { rows: 24, columns: 80 };
        let drawn = shorten(&text, size);
        assert_eq!(count_rows(&drawn, Some(size)), 23, "{drawn}");
        assert!(drawn.contains("… and 32 more\n\na long sentence"), "{drawn}");
        assert!(drawn.ends_with("Ctrl-C stops the network."), "{drawn}");
        assert_eq!(shorten("short\n\ntext", size), "short\n\ntext");
    }
}
