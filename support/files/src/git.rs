//! Keeps secrets out of git repositories, with `.gitignore` files beside them.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use crate::folder_of;

/// The name of the file that tells git what to ignore in a folder.
pub const IGNORE_FILE: &str = ".gitignore";

/// Makes git ignore a folder with all its content, or a single file, which need not exist yet.
///
/// A `.gitignore` that lacks the pattern keeps its text, and gets one more line. The name of a file
/// must have no wildcard.
pub fn hide_from_git(path: &Path) -> io::Result<()> {
    let (folder, pattern) = if path.is_dir() {
        (path, EVERYTHING.to_owned())
    } else {
        (folder_of(path), format!("/{}", path.file_name().unwrap_or_default().display()))
    };
    let file = folder.join(IGNORE_FILE);
    let addition = match fs::read(&file) {
        Ok(bytes) => {
            let text = String::from_utf8_lossy(&bytes);
            if text.lines().any(|line| line == EVERYTHING || line == pattern) {
                return Ok(());
            }
            let line_end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
            format!("{line_end}{pattern}\n")
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            format!("# synod keeps secrets here.\n/{IGNORE_FILE}\n{pattern}\n")
        }
        Err(error) => return Err(error),
    };
    File::options().create(true).append(true).open(file)?.write_all(addition.as_bytes())
}

/// Creates a folder for secrets, and its parents, and hides it from git. A folder that exists stays
/// as it is, because it may have the user's files: hide each secret in it by its name.
pub fn create_secret_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    hide_from_git(path)
}

const EVERYTHING: &str = "*";

#[cfg(test)]
mod tests {
    use super::*;

    fn patterns(folder: &Path) -> io::Result<Vec<String>> {
        let text = fs::read_to_string(folder.join(IGNORE_FILE))?;
        Ok(text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect())
    }

    #[test]
    fn a_new_folder_is_hidden_whole_and_an_existing_one_only_by_its_secrets() -> io::Result<()> {
        let base = tempfile::tempdir()?;
        let new = base.path().join("parent/new");
        for (folder, expected) in [(&*new, "*"), (base.path(), "/key")] {
            create_secret_folder(folder)?;
            hide_from_git(&folder.join("key"))?;
            assert_eq!(patterns(folder)?, ["/.gitignore", expected]);
        }
        assert!(!base.path().join("parent").join(IGNORE_FILE).exists());
        Ok(())
    }

    #[test]
    fn the_users_patterns_stay_and_a_name_is_added_once() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join(IGNORE_FILE);
        for (before, after) in [
            ("*.csv\n", "*.csv\n/key\n"),
            ("*.csv", "*.csv\n/key\n"),
            ("/key\r\n", "/key\r\n"),
            ("*\n", "*\n"),
        ] {
            fs::write(&file, before)?;
            hide_from_git(&folder.path().join("key"))?;
            hide_from_git(&folder.path().join("key"))?;
            assert_eq!(fs::read_to_string(&file)?, after);
        }
        Ok(())
    }
}
