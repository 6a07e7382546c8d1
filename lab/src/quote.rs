//! Quotes arguments of the commands that are printed to be copied to a shell.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// Quotes an argument where a shell would change or split it.
pub(crate) fn quote(argument: impl AsRef<OsStr>) -> String {
    let argument = argument.as_ref();
    match argument.to_str() {
        Some(text) if !text.is_empty() && text.chars().all(is_plain) => text.to_owned(),
        Some(text) if !text.contains(char::is_control) => {
            format!("'{}'", text.replace('\'', r"'\''"))
        }
        Some(_) | None => format!(
            "$'{}'",
            argument.as_bytes().iter().map(|byte| escape(*byte)).collect::<String>()
        ),
    }
}

/// Quotes a path. One that begins with a hyphen would be taken for an option.
pub(crate) fn quote_path(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    if path.as_os_str().as_bytes().starts_with(b"-") {
        quote(Path::new(".").join(path))
    } else {
        quote(path)
    }
}

fn is_plain(letter: char) -> bool {
    letter.is_alphanumeric() || "-_./:=,+@%".contains(letter)
}

/// Writes a byte as between `$'` and `'`, which bash, zsh and POSIX 2024 read.
fn escape(byte: u8) -> String {
    match byte {
        b'\'' | b'\\' => format!("\\{}", char::from(byte)),
        b' '..=b'~' => char::from(byte).to_string(),
        // Three octal digits, because more than two hexadecimal ones could follow each other.
        _ => format!("\\{byte:03o}"),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn plain_paths_stay_as_they_are() {
        for path in [".synod/net", "runs/a/2026-01-31T12-00-00Z", "März.toml", "--partition=long"]
        {
            assert_eq!(quote(path), path);
        }
        assert_eq!(quote("my runs/a"), "'my runs/a'");
        assert_eq!(
            (quote_path("a-b.toml"), quote_path("-x.toml")),
            ("a-b.toml".to_owned(), "./-x.toml".to_owned())
        );
    }

    #[test]
    fn a_shell_reads_the_same_argument() {
        let arguments: [&[u8]; 9] = [
            b"",
            b"a b",
            b"it's",
            b"$HOME;`ls`",
            b"~",
            b"*",
            b"a\nb\\'c",
            b"caf\xe9 1",
            "\u{7}1 ü".as_bytes(),
        ];
        for argument in arguments {
            let script = format!("printf %s {}", quote(OsStr::from_bytes(argument)));
            let output = Command::new("bash").args(["-c", &script]).output().expect("bash runs");
            assert_eq!(output.stdout, argument, "{script}");
        }
    }
}
