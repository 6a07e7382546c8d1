//! The command that starts a child, and its digest.

use std::path::{self, Path};
use std::{fs, process};

use synod_consensus::engine::digest;

#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) given: String,
    words: Vec<Word>,
}

#[derive(Debug)]
struct Word {
    /// The path of a file is absolute.
    text: String,
    is_file: bool,
}

impl Command {
    pub(crate) fn parse(given: &str) -> Result<Self, String> {
        let words = if Path::new(given).is_file() { vec![given.to_owned()] } else { split(given)? };
        let is_alone = words.len() == 1;
        let word = |(index, text): (usize, String)| {
            // The name of a program is looked up in `PATH`, whatever lies in this folder.
            let may_be_file = index > 0 || text.contains('/') || is_alone && text.ends_with(".py");
            let file = path::absolute(&text).ok().filter(|path| may_be_file && path.is_file());
            match file.and_then(|path| path.into_os_string().into_string().ok()) {
                Some(text) => Word { text, is_file: true },
                None => Word { text, is_file: false },
            }
        };
        let words: Vec<Word> = words.into_iter().enumerate().map(word).collect();
        match words.as_slice() {
            [] => Err("the command is empty; name a Python file or a program".into()),
            [only] if only.text.ends_with(".py") && !only.is_file => {
                Err("there is no such file".into())
            }
            _ => Ok(Self { given: given.to_owned(), words }),
        }
    }

    pub(crate) fn is_python_file(&self) -> bool {
        matches!(self.words.as_slice(), [only] if only.text.ends_with(".py"))
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &Path> {
        self.words.iter().filter(|word| word.is_file).map(|word| Path::new(&word.text))
    }

    pub(crate) fn absolute(&self) -> String {
        Vec::from_iter(self.words.iter().map(|word| quote(&word.text))).join(" ")
    }

    pub(crate) fn digest(&self) -> Result<String, String> {
        let content = |Word { text, is_file }: &Word| match *is_file {
            true => fs::read(text).map_err(|error| format!("cannot read {text}: {error}")),
            false => Ok(text.clone().into_bytes()),
        };
        let contents: Vec<Vec<u8>> = self.words.iter().map(content).collect::<Result<_, _>>()?;
        Ok(digest("protocol", &contents).to_string())
    }

    pub(crate) fn to_process(&self) -> process::Command {
        let mut words = self.words.iter().map(|word| word.text.as_str());
        let program = if self.is_python_file() { None } else { words.next() };
        let mut command = process::Command::new(program.unwrap_or("python3"));
        if program.is_none() {
            command.args(["-B", "-c", PYTHON_START]);
            command.env("SYNOD_LIBRARY", include_str!("../python/__init__.py"));
            command.env("SYNOD_RUNNER", include_str!("../python/__main__.py"));
        }
        // Otherwise the order of a set of strings differs between Python's processes.
        command.args(words).env("PYTHONHASHSEED", "0");
        command
    }
}

/// Does what `python3 -m synod_protocol` does, with the library that this program was built with.
/// It imports nothing from the current folder, which may have come from somebody else.
const PYTHON_START: &str = "import sys; sys.path[:] = filter(None, sys.path); import os; \
    sys.version_info >= (3, 10) or sys.exit('a protocol needs Python 3.10 or later'); \
    library = sys.modules['synod_protocol'] = type(sys)('synod_protocol'); \
    exec(compile(os.environ.pop('SYNOD_LIBRARY'), '<synod_protocol>', 'exec'), vars(library)); \
    exec(compile(os.environ.pop('SYNOD_RUNNER'), '<synod_protocol>', 'exec'))";

/// Splits a command at white space outside quotes.
fn split(command: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut open_quote = None;
    for character in command.chars() {
        match open_quote {
            Some(quote) if character == quote => open_quote = None,
            None if character.is_whitespace() => words.extend(word.take()),
            None if matches!(character, '\'' | '"') => {
                open_quote = Some(character);
                word.get_or_insert_default();
            }
            Some(_) | None => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    open_quote.map_or(Ok(words), |quote| Err(format!("a {quote} is not closed")))
}

fn quote(word: &str) -> String {
    let is_plain =
        !word.is_empty() && !word.contains(|it: char| it.is_whitespace() || "'\"".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', "'\"'\"'")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_words_are_split_into_the_same_words() {
        let words = ["node", "my file.js", "it's \"so\"", "", "$HOME;"].map(String::from);
        let command = words.clone().map(|word| quote(&word)).join("  ");
        assert_eq!(split(&command), Ok(words.to_vec()));
        assert_eq!(split("node 'a"), Err("a ' is not closed".into()));
    }
}
