//! Writes a file whose name the user has not chosen, without replacing another.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Writes a new file: `path`, or else the first that is free of `NAME-2`, `NAME-3` and so on.
pub(crate) fn create(path: &Path, text: &str) -> io::Result<PathBuf> {
    let numbered = (2..=FILES_MAX).map(|number| with_suffix(path, &number.to_string()));
    for path in [path.to_owned()].into_iter().chain(numbered) {
        match File::create_new(&path) {
            Ok(mut file) => return file.write_all(text.as_bytes()).map(|()| path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other(format!("{FILES_MAX} files of this name exist; use `--out`")))
}

/// `a/attack.toml` and `2` give `a/attack-2.toml`.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{suffix}"));
    if let Some(extension) = path.extension() {
        name.push(".");
        name.push(extension);
    }
    path.with_file_name(name)
}

/// The maximum number of files that differ only in their number.
const FILES_MAX: u32 = 10_000;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_that_exists_stays_and_the_new_one_gets_a_number() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.b.toml");
        let files = ["one", "two", "three"].map(|text| create(&path, text).expect("our folder"));
        assert_eq!(
            files,
            ["a.b.toml", "a.b-2.toml", "a.b-3.toml"].map(|it| folder.path().join(it))
        );
        assert_eq!(fs::read_to_string(&path).expect("it exists"), "one");
    }
}
