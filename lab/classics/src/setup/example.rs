//! [`Example`]: the options of a run, in a small file.

use super::list::split_items;
use super::parse::OptionKind;
use super::{Setup, SetupError};
use crate::classic::Classic;

/// The options that a file can have besides parameters.
const OPTIONS: [(&str, Form); 13] = [
    ("arrivals", Form::List),
    ("delay", Form::Value),
    ("drift", Form::Value),
    ("loss", Form::Value),
    ("nodes", Form::Value),
    ("omit", Form::Value),
    ("seed", Form::Seed),
    ("byzantine", Form::Value),
    ("crash", Form::Episode),
    ("partition", Form::Episode),
    ("pause", Form::Episode),
    ("wipe", Form::Switch),
    ("reorder", Form::Switch),
];
/// The maximum number of lines, which is enough for several lists with an item on each line.
const LINES_MAX: usize = 2_000;

/// An example of the user's own: lines of `NAME = VALUE`, each with a parameter or an option of
/// the command line. A list may go on in further lines with its name, and `#` begins a comment.
#[derive(Debug)]
pub struct Example {
    classic: &'static Classic,
    lines: Vec<Line>,
    /// The seed, if the file has one.
    pub seed: Option<u64>,
}

#[derive(Clone, Debug)]
struct Line {
    number: usize,
    name: String,
    form: Form,
    value: String,
}

/// How a file gives an option or a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Each line adds a fault.
    Episode,
    /// Each line adds items.
    List,
    /// One line with the seed.
    Seed,
    /// One line without a value.
    Switch,
    /// One line with a value.
    Value,
}

/// Why an [`Example`] gives no run.
#[derive(Debug, thiserror::Error)]
pub enum ExampleError {
    /// A line of the file is wrong.
    #[error("line {line}: {reason}")]
    Line {
        /// Its number, from 1.
        line: usize,
        /// What was expected.
        reason: String,
    },
    /// An option outside the file is wrong.
    #[error(transparent)]
    Option(SetupError),
}

impl Example {
    /// Reads the text of a file with an example for this classic.
    pub fn parse(classic: &'static Classic, text: &str) -> Result<Self, ExampleError> {
        let mut example = Self { classic, lines: Vec::new(), seed: None };
        for (line, number) in text.lines().zip(1..) {
            let content = line.split('#').next().unwrap_or_default().trim();
            if !content.is_empty() {
                let result = example.add(number, content);
                result.map_err(|reason| ExampleError::Line { line: number, reason })?;
            }
        }
        if example.lines.is_empty() {
            let reason = format!("the file is empty; {}", example.expected());
            return Err(ExampleError::Line { line: 1, reason });
        }
        Ok(example)
    }

    /// The run of this example, as [`Setup::new`] makes it. The further options replace the lines
    /// with their names.
    pub fn setup(
        &self,
        seed: u64,
        is_broken: bool,
        further: &[(&str, &str)],
    ) -> Result<Setup, ExampleError> {
        let is_replaced = |line: &Line| {
            further.iter().any(|(name, value)| name_in_file(name, value) == line.name)
        };
        let lines: Vec<&Line> = self
            .lines
            .iter()
            .filter(|line| line.form != Form::Seed && !is_replaced(line))
            .collect();
        let joined = join_lists(&lines);
        let own: Vec<(&str, String)> = joined.iter().map(|line| self.option(line)).collect();
        let mut options: Vec<_> = own.iter().map(|(name, value)| (*name, value.as_str())).collect();
        options.extend(further);
        Setup::new(self.classic, seed, is_broken, &options).map_err(|error| locate(error, &lines))
    }

    /// The name and the value of the option that a line stands for.
    fn option<'a>(&self, line: &'a Line) -> (&'a str, String) {
        if self.classic.param(&line.name).is_some() {
            ("set", format!("{}={}", line.name, line.value))
        } else {
            (&line.name, line.value.clone())
        }
    }

    /// The error says what was expected.
    fn add(&mut self, number: usize, content: &str) -> Result<(), String> {
        if self.lines.len() == LINES_MAX {
            return Err(format!("an example has at most {LINES_MAX} lines"));
        }
        let (name, value) = name_and_value(content);
        let name = if self.classic.param(&name).is_some() { name } else { renamed(&name).into() };
        let Some(form) = self.form(&name) else {
            return Err(format!("unknown name `{name:.40}`; {}", self.expected()));
        };
        if form == Form::Switch && !value.is_empty() {
            return Err(format!("expected {name} alone in its line"));
        }
        if form != Form::Switch && value.is_empty() {
            return Err(format!("expected {name} = VALUE"));
        }
        let may_repeat = matches!(form, Form::Episode | Form::List);
        if !may_repeat && let Some(earlier) = self.lines.iter().find(|line| line.name == name) {
            return Err(format!("line {} has `{name}`, too; expected it once", earlier.number));
        }
        if form == Form::Seed {
            self.seed = Some(value.parse().map_err(|_| "expected a whole number as the seed")?);
        }
        self.lines.push(Line { number, name, form, value });
        Ok(())
    }

    /// `None` if no option or parameter has this name.
    fn form(&self, name: &str) -> Option<Form> {
        if let Some((_, form)) = OPTIONS.iter().find(|(option, _)| *option == name) {
            return Some(*form);
        }
        let param = self.classic.param(name)?;
        Some(if param.list().is_some() { Form::List } else { Form::Value })
    }

    fn expected(&self) -> String {
        let params = self.classic.params.iter().map(|param| param.name);
        let names: Vec<&str> = params.chain(OPTIONS.map(|(name, _)| name)).collect();
        format!("expected NAME = VALUE with one of {}", names.join(", "))
    }
}

/// Reads `NAME = VALUE`, `NAME: VALUE`, or an option as it is written on the command line.
fn name_and_value(content: &str) -> (String, String) {
    let content = content.strip_prefix("--set ").unwrap_or(content).trim_start_matches('-');
    let name_end = content.find(['=', ':', ' ', '\t']).unwrap_or(content.len());
    let (name, rest) = content.split_at(name_end);
    let value = rest.trim_start().trim_start_matches(['=', ':']).replace('"', "");
    (name.to_lowercase(), value.trim().to_owned())
}

/// Appends the further lines of each list to its first one.
fn join_lists(lines: &[&Line]) -> Vec<Line> {
    let mut joined: Vec<Line> = Vec::new();
    for &line in lines {
        match joined.iter_mut().find(|first| first.form == Form::List && first.name == line.name) {
            Some(first) => first.value += &format!(",{}", line.value),
            None => joined.push(line.clone()),
        }
    }
    joined
}

/// Blames the line that has caused an error, if there is one.
fn locate(error: SetupError, lines: &[&Line]) -> ExampleError {
    let name = name_in_file(&error.option, &error.got);
    let lines: Vec<&Line> = lines.iter().copied().filter(|line| line.name == name).collect();
    let has_wrong_value = |line: &&&Line| match &error.item {
        Some(item) => split_items(&line.value).contains(item),
        None => line.value == error.got,
    };
    // Of two equal items, the second is the mistake.
    let Some(line) = lines.iter().rfind(has_wrong_value).or(lines.first()) else {
        return ExampleError::Option(error);
    };
    let reason = format!("`{name} = {:.60}`: {}", line.value, error.reason());
    ExampleError::Line { line: line.number, reason }
}

/// The current name of an option, for the names of earlier releases too.
fn renamed(option: &str) -> &str {
    match option {
        "amnesia" => "wipe",
        "traitors" => "byzantine",
        _ => option,
    }
}

/// The name that an option has in a file. For `--set`, it is that of the parameter.
fn name_in_file(option: &str, value: &str) -> String {
    let name = if OptionKind::of(option) == OptionKind::Set {
        value.split('=').next().unwrap_or(value)
    } else {
        renamed(option)
    };
    name.trim().to_lowercase()
}
