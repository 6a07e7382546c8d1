//! The command that starts a child, and its digest.

use std::path::{self, Path, PathBuf};
use std::{env, fs, process};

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
        let words = if Path::new(given).is_file() {
            vec![given.to_owned()]
        } else {
            shlex::split(given).ok_or("a quote is not closed")?
        };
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

    /// What the user can do if the command gives no answer. The Python library explains its own
    /// failures.
    pub(crate) fn hint(&self) -> Option<&'static str> {
        let hint = "name a Python file, such as mine.py, or a program with its arguments";
        self.python().is_none().then_some(hint)
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &Path> {
        self.words.iter().filter(|word| word.is_file).map(|word| Path::new(&word.text))
    }

    pub(crate) fn absolute(&self) -> String {
        let words = self.words.iter().map(|word| word.text.as_str());
        shlex::Quoter::new().allow_nul(true).join(words).expect("every character is allowed")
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
