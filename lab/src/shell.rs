//! The output of commands: text and tables for people, JSON for programs, and progress bars on
//! terminals.
//!
//! All output passes through this module, which makes control characters visible. No text of a user
//! or a node can therefore give commands to a terminal. Texts for people and errors also get their
//! [suggested commands](crate::suggestions) completed here.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use comfy_table::{Cell, CellAlignment, ContentArrangement, Row, Table, presets};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::{Serialize, Serializer};
use serde_json::json;
use synod_text::{counted, escape};

use crate::error::CommandError;
use crate::exit::Exit;
use crate::suggestions;

/// When to use colours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Color {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// Prints the output of a command in the format that the options choose.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shell {
    /// Whether to print JSON instead of text.
    pub(crate) json: bool,
    /// Whether standard output is a terminal.
    pub(crate) terminal: bool,
    /// Whether text may be coloured.
    pub(crate) color: bool,
}

impl Shell {
    /// Creates a shell from the global options and the environment.
    pub(crate) fn new(json: bool, color: Color) -> Self {
        let terminal = io::stdout().is_terminal();
        let allowed = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let color = match color {
            Color::Auto => terminal && allowed,
            Color::Always => true,
            Color::Never => false,
        };
        Self { json, terminal, color }
    }

    /// Prints a command's result: `value` as JSON, or else the output of `text`.
    pub(crate) fn result<T: Serialize>(&self, value: &T, text: impl FnOnce() -> String) {
        if self.json { self.print(&pretty(value)) } else { self.print(&text()) }
    }

    /// Like [`Self::result`], for a file or for what users have written, which suggests nothing.
    pub(crate) fn result_verbatim<T: Serialize>(&self, value: &T, text: impl FnOnce() -> String) {
        self.print_verbatim(&if self.json { pretty(value) } else { text() });
    }

    /// Prints one line of a stream of JSON values.
    pub(crate) fn json_line<T: Serialize>(&self, value: &T) {
        self.print_verbatim(&compact(value));
    }

    /// Prints a line of text, unless the output is JSON.
    pub(crate) fn print_text(&self, text: &str) {
        if !self.json {
            self.print(text);
        }
    }

    /// Prints a line. If it cannot be written, the program ends with [`Exit::Output`], or
    /// successfully if the reader has closed the pipe, as in `synod chain | head`.
    pub(crate) fn print(&self, text: &str) {
        self.print_verbatim(&self.completed(text));
    }

    /// Like [`Self::print`], but leaves the commands in the text as they are.
    pub(crate) fn print_verbatim(&self, text: &str) {
        if let Err(error) = write_line(text) {
            std::process::exit(unwritten(&error) as i32);
        }
    }

    /// Prints a line about a running network: `value` as JSON, or else the output of `text`.
    pub(crate) fn progress<T: Serialize>(&self, value: &T, text: impl FnOnce() -> String) {
        self.print_progress(&if self.json { compact(value) } else { text() });
    }

    /// Prints a line about a running network. The network goes on if the line cannot be written,
    /// for example because the disk with the log is full or the terminal is gone. If the reader has
    /// closed the pipe, the program ends as in [`Self::print`].
    pub(crate) fn print_progress(&self, text: &str) {
        match write_line(&self.completed(text)) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                std::process::exit(Exit::Ok as i32)
            }
            Ok(()) | Err(_) => {}
        }
    }

    /// Prints an error on standard error. With `--json`, the error takes the place of the result on
    /// standard output, so that programs always read one value there.
    pub(crate) fn error(&self, error: &CommandError) {
        let value =
            || pretty(&error_value(error.code(), &error.to_string(), error.hint().as_deref()));
        if self.json && write_line(&value()).is_ok() {
            return;
        }
        let (start, end) = if self.color && io::stderr().is_terminal() {
            ("\x1b[1;31m", "\x1b[0m")
        } else {
            ("", "")
        };
        write_remark(&format!("{start}error{end}"), &error.to_string());
        error.hint().iter().for_each(|hint| write_remark("  hint", hint));
    }

    /// Creates a spinner with a message, to show while a command waits. It is only visible on a
    /// terminal.
    pub(crate) fn spinner(&self, message: &str) -> ProgressBar {
        let bar = ProgressBar::with_draw_target(None, self.draw_target());
        bar.set_style(
            ProgressStyle::with_template("{spinner} {msg}").expect("the template is valid"),
        );
        bar.set_message(escape::line(message).into_owned());
        bar.enable_steady_tick(Duration::from_millis(100));
        bar
    }

    /// Returns a callback that shows the number of confirmations of a transaction.
    pub(crate) fn confirmations(&self) -> impl FnMut(u64) + use<> {
        let shell = *self;
        let mut bar = None;
        move |count| {
            let bar = bar.get_or_insert_with(|| shell.spinner("waiting for confirmations"));
            bar.set_message(counted(count, "confirmation"));
        }
    }

    /// Creates a progress bar with `length` steps.
    pub(crate) fn bar(&self, length: u64) -> ProgressBar {
        let bar = ProgressBar::with_draw_target(Some(length), self.draw_target());
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} {elapsed} {msg}");
        bar.set_style(style.expect("the template is valid"));
        bar
    }

    /// Creates a table with these column headers. A `#` before a header aligns the column to the
    /// right, for numbers.
    pub(crate) fn table(&self, header: &[&str]) -> Table {
        let mut table = Table::new();
        table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
        if self.color {
            table.enforce_styling();
        }
        table.set_header(header.iter().map(|head| escape::lines(head.trim_start_matches('#'))));
        for (index, head) in header.iter().enumerate() {
            if let Some(column) = table.column_mut(index) {
                column.set_padding((0, 2));
                column.set_cell_alignment(if head.starts_with('#') {
                    CellAlignment::Right
                } else {
                    CellAlignment::Left
                });
            }
        }
        table
    }

    /// Creates a table cell that has this colour if colours are enabled.
    pub(crate) fn cell(&self, text: impl ToString, color: comfy_table::Color) -> Cell {
        let cell = Cell::new(escape::line(&text.to_string()));
        if self.color { cell.fg(color) } else { cell }
    }

    /// The text with its suggestions completed, unless the output is JSON.
    pub(crate) fn completed(&self, text: &str) -> String {
        if self.json { text.to_owned() } else { suggestions::complete(text) }
    }

    fn draw_target(&self) -> ProgressDrawTarget {
        let is_visible = !self.json && io::stderr().is_terminal();
        if is_visible { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() }
    }
}

/// Writes a line to standard output.
pub(crate) fn write_line(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{}", for_terminal(text))?;
    out.flush()
}

/// Escapes the control characters of a text, except for the colours that [`render`] has marked.
fn for_terminal(text: &str) -> String {
    text.split(&*COLOR_MARK).map(escape::lines).collect::<Vec<_>>().join(CONTROL_SEQUENCE)
}

/// The beginning of a terminal's control sequences, such as those for colours.
const CONTROL_SEQUENCE: &str = "\x1b[";

/// What the colours of tables begin with until they are written. It has random parameters, so no
/// other text contains it. It is still a control sequence, so it adds nothing to a text's width.
static COLOR_MARK: LazyLock<String> = LazyLock::new(|| {
    let random = getrandom::u64().expect("the system has random numbers");
    CONTROL_SEQUENCE.to_owned() + &random.to_le_bytes().map(|byte| format!("{byte};")).concat()
});

/// Writes a labelled message to standard error. Its further lines are indented, so that none can
/// pose as another message.
pub(crate) fn write_remark(label: &str, text: &str) {
    let text = suggestions::complete(text);
    let text = escape::lines(text.trim_end_matches('\n')).replace('\n', "\n    ");
    // If standard error is closed, nobody reads it. The exit code still reports a failure.
    let _ = writeln!(io::stderr().lock(), "{label}: {text}");
}

/// Warns of what a file has and is not used. A command may read the file for each of its runs, so
/// a warning that it has given is left out.
pub(crate) fn warn_once(warnings: impl IntoIterator<Item = impl AsRef<str>>) {
    static GIVEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    for warning in warnings {
        let mut given = GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
        if given.insert(warning.as_ref().to_owned()) {
            write_remark("warning", &escape::line(warning.as_ref()));
        }
    }
}

/// Reports on standard error that the output could not be written, and returns the exit code.
pub(crate) fn unwritten(error: &io::Error) -> Exit {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return Exit::Ok;
    }
    write_remark("error", &format!("the output could not be written: {error}"));
    Exit::Output
}

/// Serialises a path as text. Bytes that are not UTF-8, which JSON cannot have, are replaced.
pub(crate) fn path_text<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&path.display())
}

/// Returns an error as JSON.
pub(crate) fn error_value(code: &str, message: &str, hint: Option<&str>) -> serde_json::Value {
    let message = suggestions::complete(message);
    match hint.map(suggestions::complete) {
        Some(hint) => json!({ "error": { "code": code, "message": message, "hint": hint } }),
        None => json!({ "error": { "code": code, "message": message } }),
    }
}

/// Formats a table as text without trailing spaces. Cells are escaped before they are measured, so
/// each row has one line and the columns stay aligned.
pub(crate) fn render(table: &Table) -> String {
    let escaped = |cell: &Cell| {
        let text = cell.content();
        if text.contains(escape::is_control) {
            Cell::new(escape::line(&text))
        } else {
            cell.clone()
        }
    };
    let mut table = table.clone();
    for row in table.row_iter_mut() {
        *row = Row::from(row.cell_iter().map(escaped).collect::<Vec<_>>());
    }
    let lines: Vec<String> = table.lines().map(|line| line.trim_end().to_owned()).collect();
    lines.join("\n").replace(CONTROL_SEQUENCE, &COLOR_MARK)
}

/// Abbreviates a hash to [`SHORT_DIGITS`]. Commands that take the hash accept this beginning, too.
pub(crate) fn short(hash: impl ToString) -> String {
    let text = hash.to_string();
    text.get(..SHORT_DIGITS).map(str::to_owned).unwrap_or(text)
}

/// The number of digits of an abbreviated hash, which are enough to distinguish the blocks of a
/// network.
pub(crate) const SHORT_DIGITS: usize = 12;

/// Formats a figure, or `-` if it is not a number, because there was nothing to measure.
pub(crate) fn format_figure(value: f64, format: impl FnOnce(f64) -> String) -> String {
    if value.is_nan() { "-".to_owned() } else { format(value) }
}

/// Formats a measured value: large ones with a suffix, small ones with an exponent, others with
/// three decimals, and a missing one as `-`.
pub(crate) fn format_number(value: f64) -> String {
    match value {
        value if value.is_nan() => "-".to_owned(),
        value if value >= 1e4 => crate::units::format_count(value),
        value if value > 0.0 && value < 0.01 => format!("{value:.2e}"),
        value => format!("{value:.3}"),
    }
}

fn compact<T: Serialize>(value: &T) -> String {
    serde_json::to_string(value).expect("the value can be serialised")
}

/// Serialises a value as indented JSON.
pub(crate) fn pretty<T: Serialize>(value: &T) -> String {
    serde_json::to_string_pretty(value).expect("the value can be serialised")
}

#[cfg(test)]
mod tests {
    use synod_localnet::LocalnetError;

    use super::*;

    const PLAIN: Shell = Shell { json: false, terminal: false, color: false };

    #[test]
    fn measured_values_are_formatted_by_their_size() {
        let cases = [
            (0.0, "0.000"),
            (5.913e-4, "5.91e-4"),
            (0.0099, "9.90e-3"),
            (0.5, "0.500"),
            (1234.5, "1234.500"),
            (f64::NAN, "-"),
        ];
        for (value, expected) in cases {
            assert_eq!(format_number(value), expected);
        }
        assert_eq!(format_number(20_000.0), crate::units::format_count(20_000.0));
    }

    #[test]
    fn a_table_aligns_numbers_to_the_right() {
        let mut table = PLAIN.table(&["peer", "#height"]);
        table.add_row(["peer1", "7"]);
        table.add_row(["peer12", "1234"]);
        assert_eq!(render(&table), "peer    height\npeer1        7\npeer12    1234");
    }

    #[test]
    fn colours_are_only_used_when_enabled() {
        let mut table = PLAIN.table(&["state"]);
        table.add_row([PLAIN.cell("stopped", comfy_table::Color::Red)]);
        assert_eq!(render(&table), "state\nstopped");
        assert!(Shell::new(false, Color::Always).color);
        assert!(!Shell::new(false, Color::Never).color);
    }

    #[test]
    fn columns_stay_aligned_with_wide_letters_and_control_characters() {
        let mut table = PLAIN.table(&["name", "#n"]);
        table.add_rows([["节点", "1"], ["a\n\x07", "2"]]);
        assert_eq!(render(&table), "name       n\n节点       1\na\\n\\u0007  2");
    }

    #[test]
    fn the_colours_of_a_table_reach_the_terminal_and_those_of_other_texts_do_not() {
        let shell = Shell { color: true, ..PLAIN };
        let mut table = shell.table(&["a"]);
        table.add_row([shell.cell("up", comfy_table::Color::Red)]);
        let text = render(&table);
        assert!(text.lines().all(|line| console::measure_text_width(line) <= 4), "{text:?}");
        let written = for_terminal(&format!("{text}\x1b[38;5;9m"));
        assert!(written.starts_with("a\n\x1b[38;5;9mup"), "{written:?}");
        assert!(written.ends_with("\x1b[39m\\u001b[38;5;9m"), "{written:?}");
    }

    #[test]
    fn an_error_is_one_json_object() {
        let error = CommandError::from(LocalnetError::NoNetwork { dir: "x".into() });
        let value = error_value(error.code(), &error.to_string(), error.hint().as_deref());
        assert_eq!(value["error"]["code"], "no_network");
        assert_eq!(value["error"]["message"], "there is no network in x");
        assert_eq!(
            value["error"]["hint"],
            "`synod up` creates one; --dir or SYNOD_DIR selects another directory"
        );
    }
}
