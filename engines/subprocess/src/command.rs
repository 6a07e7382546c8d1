//! The command that starts a child, and its digest.

use std::path::{self, Path, PathBuf};
use std::{env, fs, process};

use synod_consensus::engine::{self, digest};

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
            let file =
                path::absolute(with_home(&text)).ok().filter(|path| may_be_file && path.is_file());
            match file.and_then(|path| path.into_os_string().into_string().ok()) {
                Some(text) => Word { text, is_file: true },
                None => Word { text, is_file: false },
            }
        };
        let words: Vec<Word> = words.into_iter().enumerate().map(word).collect();
        match words.as_slice() {
            [] => Err("the command is empty; name a Python file or a program".into()),
            [only] if only.text.ends_with(".py") && !only.is_file => {
                Err("there is no such file; `synod new engine --python NAME` writes NAME.py".into())
            }
            _ => Ok(Self { given: given.to_owned(), words }),
        }
    }

    /// What the user may have meant, if the command gives no answer.
    pub(crate) fn hint(&self) -> Option<String> {
        if self.python().is_some() {
            return None;
        }
        let instead = |command: &str| Some(format!("try `--protocol {}`", quote(command)));
        let [Word { text, .. }] = self.words.as_slice() else {
            let file = self.words.iter().find(|word| word.text.ends_with(".py"))?;
            return if file.is_file { instead(&file.text) } else { None };
        };
        // A module, perhaps with a class, as other tools for Python take it.
        let module = text.split(':').next()?.trim_end_matches(".py");
        let files = [format!("{module}.py"), format!("{}.py", module.replace('.', "/"))];
        let path = Path::new(text);
        if let Some(file) = files.iter().find(|file| Path::new(file).is_file()) {
            instead(file)
        } else if engine::find(text).is_some() {
            Some(format!("the program has this engine, so use `--consensus {text}`"))
        } else if path.is_dir() {
            Some("it is a folder, so name the protocol's file in it".into())
        } else if path.is_file() {
            Some("write a program as ./FILE, and a script as in `--protocol 'node FILE'`".into())
        } else {
            Some("name a Python file, such as mine.py, or a program with its arguments".into())
        }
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
        let mut command = if let Some((interpreter, file)) = self.python() {
            let mut command = process::Command::new(interpreter);
            command.args(["-B", "-c", PYTHON_START, file]);
            command.env("SYNOD_LIBRARY", include_str!("../python/__init__.py"));
            command.env("SYNOD_RUNNER", include_str!("../python/__main__.py"));
            command
        } else {
            let mut command = process::Command::new(&self.words[0].text);
            command.args(self.words[1..].iter().map(|word| &word.text));
            command
        };
        // Otherwise the order of a set of strings differs between Python's processes.
        command.env("PYTHONHASHSEED", "0");
        command
    }

    /// The interpreter and the file, if the protocol is written with the Python library.
    fn python(&self) -> Option<(PathBuf, &str)> {
        match self.words.as_slice() {
            [file] if file.text.ends_with(".py") => {
                Some((own_python().unwrap_or_else(|| "python3".into()), file.text.as_str()))
            }
            [program, file] if is_python(&program.text) && needs_runner(&file.text) => {
                Some((PathBuf::from(&program.text), file.text.as_str()))
            }
            _ => None,
        }
    }
}

/// The Python of the virtual or conda environment in which this program is installed.
fn own_python() -> Option<PathBuf> {
    // pipx links to the program from another folder.
    let program = env::current_exe().and_then(fs::canonicalize).ok()?;
    let environment = program.parent()?.parent()?;
    let python = program.with_file_name("python3");
    let is_environment =
        ["conda-meta", "pyvenv.cfg"].iter().any(|it| environment.join(it).exists());
    (is_environment && python.is_file()).then_some(python)
}

fn is_python(program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or_default();
    name.starts_with("python") || name.starts_with("pypy")
}

/// Whether a file imports the library. Any other program in Python answers the lines itself.
fn needs_runner(file: &str) -> bool {
    let source = fs::read_to_string(file).unwrap_or_default();
    let is_import = |line: &str| {
        line.starts_with("from synod_protocol import") || line.starts_with("import synod_protocol")
    };
    source.lines().any(is_import) && !source.contains("__main__")
}

/// Expands `~/`, which a shell leaves as it is after `=` and in quotes.
fn with_home(path: &str) -> PathBuf {
    match path.strip_prefix("~/").zip(env::var_os("HOME")) {
        Some((rest, home)) => Path::new(&home).join(rest),
        None => path.into(),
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
