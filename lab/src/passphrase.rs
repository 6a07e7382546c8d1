//! Reads wallet passphrases from a file, the environment or the terminal.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::{env, thread};

use nix::sys::termios::{self, LocalFlags, SetArg, Termios};
use synod_localnet::LocalnetError;
use synod_localnet::folder::wallets::PASSPHRASE_VARIABLE;
use synod_machine::text;
use synod_scenario::input;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::task::block_in_place;
use zeroize::Zeroizing;

use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;

/// The option that names a file with a passphrase.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct PassphraseArg {
    /// Read the wallet's passphrase from the first line of this file [default: SYNOD_PASSPHRASE or
    /// a prompt]
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

impl PassphraseArg {
    /// Reads the passphrase of an existing wallet.
    pub(crate) fn read(&self, wallet: &str) -> Result<Zeroizing<String>, CommandError> {
        match self.configured()? {
            Some(passphrase) => Ok(passphrase),
            None => prompt(wallet, &format!("Passphrase of {wallet}: ")),
        }
    }

    /// Reads the passphrase for a new wallet. On a terminal the user enters it twice.
    pub(crate) fn read_new(&self, wallet: &str) -> Result<Zeroizing<String>, CommandError> {
        if let Some(passphrase) = self.configured()? {
            return not_empty(passphrase);
        }
        let first =
            not_empty(prompt(wallet, &format!("Passphrase for the new wallet {wallet}: "))?)?;
        if *first != *prompt(wallet, "Repeat the passphrase: ")? {
            return Err(CommandError::usage("the two passphrases differ"));
        }
        Ok(first)
    }

    /// Reads the passphrase for a new key file from the option's file. `None` without the option.
    pub(crate) fn read_new_from_file(&self) -> Result<Option<Zeroizing<String>>, CommandError> {
        self.read_file()?.map(not_empty).transpose()
    }

    /// Reads the passphrase from the file or the environment, if there is one.
    fn configured(&self) -> Result<Option<Zeroizing<String>>, CommandError> {
        match (self.read_file()?, env::var_os(PASSPHRASE_VARIABLE)) {
            (Some(passphrase), _) => Ok(Some(passphrase)),
            (None, Some(value)) => from_utf8(PASSPHRASE_VARIABLE, value.into_vec()).map(Some),
            (None, None) => Ok(None),
        }
    }

    fn read_file(&self) -> Result<Option<Zeroizing<String>>, CommandError> {
        let Some(path) = &self.passphrase_file else { return Ok(None) };
        let invalid = |reason: String| CommandError::Passphrase {
            message: format!("{}: {reason}", path.display()),
        };
        let bytes = input::read(path, input::SETTINGS_BYTES_MAX)
            .map_err(|error| invalid(format!("cannot be read: {error}")))?;
        let text =
            text::decode(&Zeroizing::new(bytes)).map_err(|error| invalid(error.to_string()))?;
        let text = Zeroizing::new(text);
        Ok(Some(Zeroizing::new(text.lines().next().unwrap_or_default().to_owned())))
    }
}

/// Refuses the empty passphrase, which is usually that of an empty file or variable.
fn not_empty(passphrase: Zeroizing<String>) -> Result<Zeroizing<String>, CommandError> {
    if passphrase.is_empty() {
        return Err(CommandError::Passphrase {
            message: "the passphrase of a new wallet must not be empty".to_owned(),
        });
    }
    Ok(passphrase)
}

fn from_utf8(source: &str, bytes: Vec<u8>) -> Result<Zeroizing<String>, CommandError> {
    let text = String::from_utf8(bytes);
    text.map(Zeroizing::new)
        .map_err(|_| CommandError::Passphrase { message: format!("{source}: not UTF-8") })
}

/// Prompts for a passphrase on the terminal, with echo turned off. A signal interrupts the prompt.
fn prompt(wallet: &str, text: &str) -> Result<Zeroizing<String>, CommandError> {
    if !io::stdin().is_terminal() {
        return Err(CommandError::NoPassphrase { wallet: wallet.to_owned(), may_be_test: false });
    }
    let read = async {
        tokio::select! {
            // The signal handlers must be in place before the echo is turned off.
            biased;
            () = wait_for_signal() => Err(LocalnetError::Interrupted.into()),
            line = read_hidden_line(text) => {
                line.map_err(|error| CommandError::io(Path::new("/dev/tty"), error))
            }
        }
    };
    let line = match Handle::try_current() {
        Ok(runtime) => block_in_place(|| runtime.block_on(read)),
        Err(_) => on_own_runtime(read)
            .map_err(|error| CommandError::io(Path::new("the async runtime"), error))?,
    };
    // The user's line break was hidden, too. If standard error is closed, nobody sees it.
    let _ = writeln!(io::stderr());
    let line = from_utf8("the passphrase", line?)?;
    Ok(Zeroizing::new(line.trim_end_matches(['\r', '\n']).to_owned()))
}

/// Runs a prompt of `synod join`, which has no runtime and hears no signals until its node starts.
fn on_own_runtime<T>(
    read: impl Future<Output = Result<T, CommandError>>,
) -> io::Result<Result<T, CommandError>> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        Ok(tokio::select! {
            _ = interrupt.recv() => Err(LocalnetError::Interrupted.into()),
            _ = terminate.recv() => Err(LocalnetError::Interrupted.into()),
            line = read => line,
        })
    })
}

/// Reads a line from the terminal. The echo returns when the future is dropped.
async fn read_hidden_line(prompt: &str) -> io::Result<Vec<u8>> {
    let _hidden = HiddenInput::new()?;
    let mut stderr = io::stderr();
    write!(stderr, "{prompt}").and_then(|()| stderr.flush())?;
    let (sender, line) = oneshot::channel();
    // After an interruption the thread goes on reading until the program ends.
    thread::spawn(move || {
        let mut line = Vec::new();
        let read = io::stdin().lock().read_until(b'\n', &mut line);
        sender.send(read.map(|_| line))
    });
    line.await.expect("the thread sends its result")
}

/// Hides what is typed on the terminal until the value is dropped.
struct HiddenInput {
    with_echo: Termios,
}

impl HiddenInput {
    fn new() -> io::Result<Self> {
        let with_echo = termios::tcgetattr(io::stdin())?;
        let mut without_echo = with_echo.clone();
        without_echo.local_flags.remove(LocalFlags::ECHO);
        termios::tcsetattr(io::stdin(), SetArg::TCSADRAIN, &without_echo)?;
        Ok(Self { with_echo })
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = termios::tcsetattr(io::stdin(), SetArg::TCSADRAIN, &self.with_echo);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    fn in_file(bytes: &[u8]) -> (tempfile::TempDir, PassphraseArg) {
        let dir = tempfile::tempdir().expect("a temporary directory can be created");
        let file = dir.path().join("word");
        std::fs::write(&file, bytes).expect("the file can be written");
        (dir, PassphraseArg { passphrase_file: Some(file) })
    }

    #[test]
    fn the_passphrase_is_the_first_line_of_the_file_in_any_encoding() {
        let utf16: Vec<u8> =
            "\u{feff}öffne dich\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let forms =
            ["öffne dich\nmore\n", "\u{feff}öffne dich\r\n", "öffne dich\rmore\r", "öffne dich"];
        for bytes in forms.map(str::as_bytes).into_iter().chain([utf16.as_slice()]) {
            let (_dir, arg) = in_file(bytes);
            assert_eq!(
                *arg.read("frank").expect("the file can be read"),
                "öffne dich",
                "{bytes:x?}"
            );
        }
    }

    #[test]
    fn a_new_wallet_needs_a_passphrase() {
        let cases: [(&[u8], &str); 3] = [
            (b"", "the passphrase of a new wallet must not be empty"),
            (b"\nopen sesame\n", "the passphrase of a new wallet must not be empty"),
            (b"\xf6ffne dich\n", "word: line 1, column 1: the file is not UTF-8"),
        ];
        for (bytes, message) in cases {
            let (_dir, arg) = in_file(bytes);
            let error = arg.read_new("frank").expect_err("there is no passphrase");
            assert!(error.to_string().contains(message), "{error}");
            assert_eq!(error.exit(), Exit::User);
        }
        let missing = PassphraseArg { passphrase_file: Some("/nonexistent".into()) };
        assert_eq!(missing.read("frank").expect_err("there is no file").exit(), Exit::User);
    }
}
