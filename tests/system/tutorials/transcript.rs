//! Reads the commands and the output in a page's `console` blocks, and compares that output with
//! the output of a run.

/// The fewest hexadecimal digits of an id in an output.
const ID_DIGITS_MIN: usize = 8;
/// The fewest digits by which a command can name an id.
const PREFIX_DIGITS_MIN: usize = 4;
/// The units that change with the size of the number before them.
const UNITS: [&str; 8] = ["µs", "ms", "s", "min", "B", "kB", "MB", "GB"];

/// A command, and the output that the page shows for it.
pub(super) struct Step<'a> {
    /// The line of the command, counted from 1.
    pub(super) line: usize,
    pub(super) command: &'a str,
    /// What the reader changes before the command.
    pub(super) edits: Vec<Edit<'a>>,
    shown: Vec<&'a str>,
    exact: Exact<'a>,
}

/// A `diff` block, and the file that the comment before it names.
pub(super) struct Edit<'a> {
    pub(super) file: &'a str,
    diff: Vec<&'a str>,
}

/// Which words with digits must be the same in a run. Ids and addresses never need to.
#[derive(Clone)]
enum Exact<'a> {
    All,
    Only(Vec<&'a str>),
}

/// The ids that the page has shown, each with the id that the run printed in its place.
#[derive(Default)]
pub(super) struct Ids(Vec<(String, String)>);

pub(super) fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step> = Vec::new();
    let mut exact = Exact::Only(Vec::new());
    let mut is_console = false;
    let mut is_sample = false;
    let mut edits = Vec::new();
    let mut lines = (1..).zip(page.lines());
    while let Some((line, text)) = lines.next() {
        if !is_console {
            is_console = text == "```console";
            if text == "<!-- exact -->" {
                exact = Exact::All;
            } else if text == "<!-- sample -->" {
                is_sample = true;
            } else if let Some(list) = text.strip_prefix("<!-- exact:") {
                exact = Exact::Only(words(list));
            } else if let Some(file) = text.strip_prefix("<!-- edit: ") {
                let block = lines.by_ref().map(|(_, text)| text).skip(1);
                let diff = block.take_while(|text| *text != "```").collect();
                edits.push(Edit { file: file.trim_end_matches(" -->"), diff });
            }
        } else if text == "```" {
            is_console = false;
            is_sample = false;
            exact = Exact::Only(Vec::new());
        } else if let Some(command) = text.strip_prefix("$ ") {
            let edits = std::mem::take(&mut edits);
            steps.push(Step { line, command, edits, shown: Vec::new(), exact: exact.clone() });
        } else {
            let step = steps.last_mut().expect("a command comes before its output");
            if !is_sample || step.shown.is_empty() {
                step.shown.push(text);
            }
        }
    }
    steps
}

impl Edit<'_> {
    pub(super) fn apply(&self, text: &str) -> String {
        let without = |sign| -> String {
            let lines = self.diff.iter().filter(|line| !line.starts_with(sign));
            lines.map(|line| line.get(1..).unwrap_or_default().to_owned() + "\n").collect()
        };
        let old = without('+');
        assert_eq!(text.matches(&old).count(), 1, "{} must have this once:\n{old}", self.file);
        text.replace(&old, &without('-'))
    }
}

impl Step<'_> {
    /// Checks that a run ended as shown, and that it printed the shown lines in their order.
    pub(super) fn compare(&self, has_succeeded: bool, output: &str) -> Result<Ids, String> {
        let is_error = |line: &&str| line.starts_with("error") || line.starts_with("FAILED");
        let shows_error = self.shown.iter().any(is_error);
        match (has_succeeded, shows_error) {
            (false, false) => return Err("the command failed".to_owned()),
            (true, true) => return Err("the command should have failed".to_owned()),
            (false, true) | (true, false) => {}
        }
        let mut ids = Ids::default();
        let mut printed_lines = output.lines().map(words);
        for line in &self.shown {
            let shown = words(line);
            if shown.is_empty() {
                continue;
            }
            let is_cut = line.ends_with(" ...");
            let printed = printed_lines
                .find(|printed| self.is_same_line(&shown, printed, is_cut))
                .ok_or_else(|| format!("the output lacks `{line}`"))?;
            for (shown, printed) in shown.into_iter().zip(printed) {
                if let (Some(shown), Some(printed)) = (id_in(shown), id_in(printed)) {
                    ids.0.push((shown.to_owned(), printed.to_owned()));
                }
            }
        }
        Ok(ids)
    }

    fn is_same_line(&self, shown: &[&str], printed: &[&str], is_cut: bool) -> bool {
        let has_length =
            if is_cut { printed.len() >= shown.len() } else { printed.len() == shown.len() };
        has_length && shown.iter().zip(printed).all(|(a, b)| self.is_same_word(a, b))
    }

    fn is_same_word(&self, shown: &str, printed: &str) -> bool {
        if id_in(shown).is_some() {
            return id_in(printed).is_some();
        }
        if !has_digit(shown) {
            return shown.trim_end_matches('s') == printed.trim_end_matches('s');
        }
        let is_exact = match &self.exact {
            Exact::All => !shown.starts_with("syn1"),
            Exact::Only(words) => words.contains(&shown),
        };
        if is_exact { shown == printed } else { has_digit(printed) }
    }
}

impl Ids {
    pub(super) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Replaces each shown id in a command, or its beginning, by the id of this run.
    pub(super) fn replace_in(&self, command: &str) -> String {
        let is_separator = |c: char| !c.is_ascii_alphanumeric();
        let replace = |piece: &str| {
            let word = piece.trim_end_matches(is_separator);
            match self.0.iter().find(|(shown, _)| shown.starts_with(word)) {
                Some((_, id)) if word.len() >= PREFIX_DIGITS_MIN => piece.replacen(word, id, 1),
                _ => piece.to_owned(),
            }
        };
        command.split_inclusive(is_separator).map(replace).collect()
    }
}

/// Returns the words of a line, without punctuation, table drawing and the units of numbers.
fn words(line: &str) -> Vec<&str> {
    let mut words: Vec<&str> = Vec::new();
    for word in line.split_whitespace() {
        let word = word.trim_matches(|c: char| !c.is_alphanumeric());
        let is_unit = UNITS.contains(&word) && words.last().is_some_and(|last| has_digit(last));
        if !word.is_empty() && !is_unit {
            words.push(word);
        }
    }
    words
}

/// Returns the id in a word that is an id, or an output such as `3fa1c09e:0`.
fn id_in(word: &str) -> Option<&str> {
    let id = word.split_once(':').map_or(word, |(id, _index)| id);
    let is_id = id.len() >= ID_DIGITS_MIN && id.chars().all(|c| c.is_ascii_hexdigit());
    is_id.then_some(id)
}

fn has_digit(word: &str) -> bool {
    word.contains(|c: char| c.is_ascii_digit())
}

#[test]
fn numbers_may_differ_but_words_and_their_order_may_not() {
    let page = "```console\n$ go\n1 block in 900 ms\n...\nall agree ...\n```";
    let step = &steps(page)[0];
    assert!(step.compare(true, "3 blocks in 1.2 s\nmore\nall agree on the tip").is_ok());
    assert!(step.compare(true, "3 votes in 1.2 s\nall agree").is_err());
    assert!(step.compare(true, "3 blocks in 1.2 s or so\nall agree").is_err());
    assert!(step.compare(true, "all agree\n3 blocks in 1.2 s").is_err());
}

#[test]
fn a_command_fails_exactly_if_the_page_shows_an_error() {
    let steps = steps("```console\n$ go\n$ stop\nerror: no quorum\n```");
    assert!(steps[0].compare(false, "").is_err());
    assert!(steps[1].compare(false, "error: no quorum").is_ok());
    assert!(steps[1].compare(true, "error: no quorum").is_err());
}

#[test]
fn exact_numbers_must_be_the_same_in_the_next_block_only() {
    let block = "```console\n$ go\nheight 3: 12.5\n```\n";
    let page = format!("<!-- exact -->\n{block}{block}<!-- exact: 12.5 -->\n{block}");
    let accepted = |output| -> Vec<bool> {
        steps(&page).iter().map(|step| step.compare(true, output).is_ok()).collect()
    };
    assert_eq!(accepted("height 3: 12.5"), [true, true, true]);
    assert_eq!(accepted("height 4: 12.5"), [false, true, true]);
    assert_eq!(accepted("height 3: 13"), [false, true, false]);
}

#[test]
fn only_the_first_line_of_a_sample_must_be_printed() {
    let block = "```console\n$ go\nthe waves\nleft right\n```\n";
    let page = format!("<!-- sample -->\n{block}{block}");
    let steps = steps(&page);
    assert!(steps[0].compare(true, "the waves\nright").is_ok());
    assert!(steps[0].compare(true, "left right").is_err());
    assert!(steps[1].compare(true, "the waves\nright").is_err());
}

#[test]
fn a_command_gets_the_id_that_the_run_printed() {
    let step = &steps("```console\n$ go\n3fa1c09e:0  1000\n```")[0];
    let ids = step.compare(true, "77b2aa01:0  1000").expect("only the id differs");
    assert_eq!(ids.replace_in("sign --spend 3fa1:0 --fee 3"), "sign --spend 77b2aa01:0 --fee 3");
}
