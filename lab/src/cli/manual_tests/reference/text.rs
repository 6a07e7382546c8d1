//! Writes Markdown that reads well in the repository and in the book.

use synod_text::wrap_words;

/// A page, or a part of one. Its methods take Markdown; [`escape`] makes that from other text.
#[derive(Default)]
pub(super) struct Markdown {
    text: String,
    is_in_list: bool,
}

impl Markdown {
    pub(super) fn heading(&mut self, level: usize, title: &str) {
        self.block(&format!("{} {title}\n", "#".repeat(level)));
    }

    /// Adds a paragraph, unless the text is empty.
    pub(super) fn paragraph(&mut self, text: &str) {
        if !text.trim().is_empty() {
            self.block(&wrap(text, "", ""));
        }
    }

    /// Adds a paragraph for each one of a help text or a doc comment.
    pub(super) fn prose(&mut self, text: &str) {
        for paragraph in text.split("\n\n") {
            self.paragraph(&escape(paragraph));
        }
    }

    /// Adds an item to a list, which lies within `depth` other lists.
    pub(super) fn item(&mut self, depth: usize, text: &str) {
        let indent = "  ".repeat(depth);
        let item = wrap(text, &format!("{indent}- "), &format!("{indent}  "));
        if self.is_in_list {
            self.text += &item;
        } else {
            self.block(&item);
        }
        self.is_in_list = true;
    }

    pub(super) fn code(&mut self, language: &str, code: &str) {
        self.block(&format!("```{language}\n{}\n```\n", code.trim_end()));
    }

    pub(super) fn table<const N: usize>(
        &mut self,
        header: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) {
        let mut table = format!("| {} |\n{}|\n", header.join(" | "), "|---".repeat(N));
        for row in rows {
            for cell in &row {
                assert!(cell.chars().count() <= CELL_CHARS_MAX, "too long for a table: {cell}");
            }
            table += &format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|")).join(" | "));
        }
        self.block(&table);
    }

    /// Adds Markdown as it is, after an empty line.
    pub(super) fn block(&mut self, block: &str) {
        if !self.text.is_empty() {
            self.text.push('\n');
        }
        self.text += block;
        self.is_in_list = false;
    }

    pub(super) fn finish(self) -> String {
        self.text
    }
}

const CELL_CHARS_MAX: usize = 280;
const COLUMNS_MAX: usize = 100;

/// Makes one line of Markdown from a help text or a doc comment. Code spans stay, links of rustdoc
/// become their text, and options become code, since the book would print `--` as a dash.
pub(super) fn escape(text: &str) -> String {
    let line = without_links(&Vec::from_iter(text.split_whitespace()).join(" "));
    let parts = line.split('`').enumerate().map(|(index, part)| {
        let is_code = index % 2 == 1;
        if is_code {
            return part.to_owned();
        }
        Vec::from_iter(part.split(' ').map(escape_word)).join(" ")
    });
    Vec::from_iter(parts).join("`")
}

/// As [`escape`], with a full stop at the end.
pub(super) fn sentence(text: &str) -> String {
    let text = escape(text);
    if text.is_empty() || text.ends_with(['.', '?', ':']) { text } else { text + "." }
}

/// The names as code, with commas between them.
pub(super) fn code_list(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}

fn escape_word(word: &str) -> String {
    let core = word.trim_start_matches(['(', '[']).trim_end_matches([',', '.', ';', ':', ')', ']']);
    if core.starts_with("--") {
        return word.replacen(core, &format!("`{core}`"), 1);
    }
    word.replace('\\', "\\\\").replace('<', "\\<").replace('*', "\\*")
}

/// Replaces each link of rustdoc by the code span that is its text.
fn without_links(line: &str) -> String {
    let mut plain = String::new();
    let mut rest = line;
    // A bracket within a code span, as in the name of a section, begins no link.
    while let Some(start) = rest.find('`') {
        let Some(length) = rest[start + 1..].find('`') else { break };
        let (before, span) = (&rest[..start], &rest[start..start + length + 2]);
        rest = &rest[start + span.len()..];
        match (before.strip_suffix('['), rest.strip_prefix(']')) {
            (Some(before), Some(after)) => {
                plain += before;
                let target = after.strip_prefix('(').and_then(|target| target.split_once(')'));
                rest = target.map_or(after, |(_, after)| after);
            }
            _ => plain += before,
        }
        plain += span;
    }
    plain + rest
}

fn wrap(text: &str, first_indent: &str, indent: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match words.last_mut() {
            Some(last) if begins_block(word) => *last += &format!(" {word}"),
            _ => words.push(word.to_owned()),
        }
    }
    let width = COLUMNS_MAX - indent.len();
    let lines = wrap_words(&mut words.iter().map(String::as_str), width, |it| it.chars().count());
    format!("{first_indent}{}\n", lines.join(&format!("\n{indent}")))
}

/// Whether a line that begins with this word would be a list, a heading or a quotation.
fn begins_block(word: &str) -> bool {
    let is_number = word.strip_suffix(['.', ')']).is_some_and(|it| it.parse::<u32>().is_ok());
    is_number || ["-", "+", "*", "="].contains(&word) || word.starts_with(['#', '>', '|'])
}

#[test]
fn markup_is_escaped_outside_code_and_options_become_code() {
    assert_eq!(
        escape("With\n--sim (or --real), a < b*c, `x < y` in `[a]`; see [`A`](b::A) and [`C`]."),
        "With `--sim` (or `--real`), a \\< b\\*c, `x < y` in `[a]`; see `A` and `C`."
    );
}

#[test]
fn a_wrapped_line_does_not_begin_a_list_and_a_bar_does_not_end_a_cell() {
    let long = "x".repeat(COLUMNS_MAX - 4);
    let mut page = Markdown::default();
    page.item(0, &format!("{long} a - b"));
    page.table(["Sides"], [["`a|b`".to_owned()]]);
    assert_eq!(page.finish(), format!("- {long}\n  a - b\n\n| Sides |\n|---|\n| `a\\|b` |\n"));
}
