//! Finds the sources of synod on which a crate of `synod new` depends.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use crate::error::CommandError;

/// Where the sources of synod are.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// A checkout on this machine.
    Checkout(PathBuf),
    /// The commit of a git repository from which cargo built this program.
    Commit { url: &'static str, hash: &'static str },
    /// The default branch of a git repository.
    Repository { url: String },
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Checkout(folder) => write!(f, "{}", folder.display()),
            Self::Commit { url, hash } => write!(f, "{url} at commit {hash}"),
            Self::Repository { url } => f.write_str(url),
        }
    }
}

impl Source {
    /// The source that `--synod` names, or else the one that this program was built from.
    pub(super) fn find(given: Option<&str>) -> Result<Self, CommandError> {
        match given {
            Some(given) => Self::parse(given),
            None => Self::of_build(Path::new(env!("CARGO_MANIFEST_DIR")), Self::fetched()),
        }
    }

    /// The fields of the dependency in `Cargo.toml`.
    pub(super) fn dependency(&self) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        match self {
            Self::Checkout(folder) => {
                format!("path = {}", quoted(&folder.join("lab").to_string_lossy()))
            }
            Self::Commit { url, hash } => format!("git = {}, rev = {}", quoted(url), quoted(hash)),
            Self::Repository { url } => format!("git = {}", quoted(url)),
        }
    }

    /// The text of the source's `Cargo.lock`, if it is known.
    pub(super) fn lock_file(&self) -> Option<String> {
        let text = match self {
            Self::Checkout(folder) => fs::read_to_string(folder.join("Cargo.lock")).ok()?,
            Self::Commit { .. } => FETCHED_LOCK_FILE.to_owned(),
            Self::Repository { .. } => return None,
        };
        (!text.is_empty()).then_some(text)
    }

    fn parse(given: &str) -> Result<Self, CommandError> {
        if given.contains("://") {
            return Ok(Self::Repository { url: given.to_owned() });
        }
        let folder = fs::canonicalize(given).ok().filter(|folder| is_checkout(folder));
        folder.map(Self::Checkout).ok_or_else(|| {
            CommandError::usage(format!(
                "`--synod {given}`: expected a checkout of synod, or the URL of its git repository"
            ))
        })
    }

    /// The commit that `build.rs` has found, if cargo fetched the sources from a git repository.
    fn fetched() -> Option<Self> {
        let url = option_env!("SYNOD_GIT_URL")?;
        let hash = option_env!("SYNOD_GIT_COMMIT")?;
        Some(Self::Commit { url, hash })
    }

    /// The source of a program whose package was compiled in the folder `package`.
    fn of_build(package: &Path, fetched: Option<Self>) -> Result<Self, CommandError> {
        // cargo marks its own checkouts with this file, and may delete them at any time.
        let is_lasting = |folder: &&Path| is_checkout(folder) && !folder.join(".cargo-ok").exists();
        let checkout = package.parent().filter(is_lasting);
        fetched.or_else(|| checkout.map(|folder| Self::Checkout(folder.to_owned()))).ok_or_else(
            || {
                CommandError::usage(
                    "the new crate needs the sources of synod, but this program was built from \
                 packages or from a checkout that is gone; name a checkout with `--synod FOLDER`, \
                 or a git repository with `--synod URL`",
                )
            },
        )
    }
}

fn is_checkout(folder: &Path) -> bool {
    folder.join("lab/Cargo.toml").is_file()
}

/// The `Cargo.lock` of [`Source::Commit`], which `build.rs` copies.
const FETCHED_LOCK_FILE: &str = include_str!(concat!(env!("OUT_DIR"), "/tested.lock"));

#[cfg(test)]
mod tests {
    use super::*;

    const FETCHED: Source = Source::Commit { url: "file:///src/synod", hash: "023c37f" };

    fn checkout() -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        fs::create_dir(folder.path().join("lab")).expect("the folder can be written");
        for file in ["lab/Cargo.toml", "Cargo.lock"] {
            fs::write(folder.path().join(file), file).expect("the folder can be written");
        }
        folder
    }

    #[test]
    fn a_checkout_is_the_source_while_it_exists() {
        let folder = checkout();
        let package = folder.path().join("lab");
        let source = Source::of_build(&package, None).expect("the checkout exists");
        assert_eq!(source, Source::Checkout(folder.path().to_owned()));
        assert_eq!(source.lock_file().as_deref(), Some("Cargo.lock"));
        drop(folder);
        let error = Source::of_build(&package, None).expect_err("the checkout is gone");
        assert!(error.to_string().contains("`--synod FOLDER`"), "{error}");
    }

    #[test]
    fn a_program_from_git_names_its_commit_and_never_the_checkout_of_cargo() {
        let folder = checkout();
        fs::write(folder.path().join(".cargo-ok"), "").expect("the folder can be written");
        let package = folder.path().join("lab");
        let source = Source::of_build(&package, Some(FETCHED)).expect("the commit is known");
        assert_eq!(source.dependency(), r#"git = "file:///src/synod", rev = "023c37f""#);
        assert!(Source::of_build(&package, None).is_err());
    }

    #[test]
    fn the_option_names_a_checkout_or_a_url() {
        let folder = checkout();
        let find = |path: &Path| Source::find(path.to_str());
        assert!(matches!(find(folder.path()), Ok(Source::Checkout(_))));
        assert!(find(&folder.path().join("lab")).is_err());
        let source = Source::find(Some("file:///src/synod")).expect("this is a URL");
        assert_eq!(source.dependency(), r#"git = "file:///src/synod""#);
    }
}
