//! Finds the sources of synod on which a crate of `synod new` depends.

use std::path::{Path, PathBuf};
use std::{env, fmt, fs, io};

use crate::error::CommandError;

/// Where the sources of synod are.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// A checkout on this machine.
    Checkout(PathBuf),
    /// The tar file in a package of `scripts/dist`. The new crate gets a copy of its contents,
    /// because the package may be upgraded, or be in a cache.
    Packed(PathBuf),
    /// The commit of a git repository from which cargo built this program.
    Commit { url: &'static str, hash: &'static str },
    /// The default branch of a git repository.
    Repository { url: String },
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Checkout(folder) => write!(f, "{}", folder.display()),
            Self::Packed(_) => write!(f, "a copy in its folder {COPY}"),
            Self::Commit { url, hash } => write!(f, "{url} at commit {hash}"),
            Self::Repository { url } => f.write_str(url),
        }
    }
}

impl Source {
    /// The source that `--synod` names, or else the one in this program's package, or else the one
    /// that it was built from.
    pub(super) fn find(given: Option<&str>) -> Result<Self, CommandError> {
        match given {
            Some(given) => Self::parse(given),
            None => match env::current_exe().ok().and_then(|program| Self::packed(&program)) {
                Some(packed) => Ok(packed),
                None => Self::of_build(Path::new(env!("CARGO_MANIFEST_DIR")), Self::fetched()),
            },
        }
    }

    /// Fills this source into the template of `Cargo.toml`.
    pub(super) fn manifest(&self, template: &str) -> String {
        let manifest = template.replace("path = \"SOURCE\"", &self.dependency());
        let Self::Packed(_) = self else { return manifest };
        // The copy is a workspace of its own.
        manifest.replace("[workspace]\n", &format!("[workspace]\nexclude = [\"{COPY}\"]\n"))
    }

    /// Unpacks the sources of a package into the new crate. Other sources stay where they are.
    pub(super) fn copy_into(&self, new_crate: &Path) -> Result<(), CommandError> {
        let Self::Packed(file) = self else { return Ok(()) };
        let opened = fs::File::open(file).map_err(|error| CommandError::io(file, error))?;
        let unpacked = tar::Archive::new(io::BufReader::new(opened)).unpack(new_crate.join(COPY));
        unpacked.map_err(|error| CommandError::io(file, error))
    }

    /// The fields of the dependency in `Cargo.toml`.
    fn dependency(&self) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        match self {
            Self::Checkout(folder) => {
                format!("path = {}", quoted(&folder.join("lab").to_string_lossy()))
            }
            Self::Packed(_) => format!("path = \"{COPY}/lab\""),
            Self::Commit { url, hash } => format!("git = {}, rev = {}", quoted(url), quoted(hash)),
            Self::Repository { url } => format!("git = {}", quoted(url)),
        }
    }

    /// The text of the source's `Cargo.lock`, if it is known. Call [`Self::copy_into`] first.
    pub(super) fn lock_file(&self, new_crate: &Path) -> Option<String> {
        let text = match self {
            Self::Checkout(folder) => fs::read_to_string(folder.join("Cargo.lock")).ok()?,
            Self::Packed(_) => fs::read_to_string(new_crate.join(COPY).join("Cargo.lock")).ok()?,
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

    /// The sources that a package has installed with `program`, which is in its folder `bin`.
    fn packed(program: &Path) -> Option<Self> {
        let program = fs::canonicalize(program).ok()?;
        let file = program.parent()?.parent()?.join(packed_file(env!("SYNOD_VERSION")));
        file.is_file().then_some(Self::Packed(file))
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
                    "the new crate needs the sources of synod, but they are neither in \
                     ../share/synod beside this program nor where it was built; name a checkout \
                     with `--synod FOLDER`, or a git repository with `--synod URL`",
                )
            },
        )
    }
}

fn is_checkout(folder: &Path) -> bool {
    folder.join("lab/Cargo.toml").is_file()
}

/// Where `scripts/dist` puts the sources. The name has the version and the commit, so that a
/// program never takes those that another one has left.
fn packed_file(version: &str) -> String {
    format!("share/synod/sources-{}.tar", version.replace(" (", "-").replace(')', ""))
}

/// The folder of a new crate with its copy of [`Source::Packed`].
const COPY: &str = "vendor/synod";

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
        assert_eq!(source.lock_file(Path::new("raffle")).as_deref(), Some("Cargo.lock"));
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
    fn a_crate_keeps_the_sources_of_a_package_that_is_gone() {
        let [package, new_crate] =
            [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder can be created"));
        let program = package.path().join("bin/synod");
        let file = package.path().join(packed_file(env!("SYNOD_VERSION")));
        for path in [&program, &file] {
            fs::create_dir_all(path.with_file_name("")).expect("the folder can be written");
        }
        fs::write(&program, "").expect("the folder can be written");
        assert_eq!(Source::packed(&program), None);
        let mut tar = tar::Builder::new(Vec::new());
        tar.append_dir_all(".", checkout().path()).expect("the checkout can be read");
        fs::write(file, tar.into_inner().expect("it is in memory")).expect("it can be written");

        let source = Source::packed(&program).expect("the package has sources");
        source.copy_into(new_crate.path()).expect("they can be unpacked");
        drop(package);
        assert_eq!(source.lock_file(new_crate.path()).as_deref(), Some("Cargo.lock"));
        let manifest = source.manifest(include_str!("../../../templates/manifest.toml"));
        let manifest: toml::Table = manifest.parse().expect("the manifest is valid");
        let path = manifest["dependencies"]["synod"]["path"].as_str().expect("it has a path");
        assert!(new_crate.path().join(path).join("Cargo.toml").is_file());
        assert_eq!(manifest["workspace"]["exclude"][0].as_str(), Some(COPY));
    }

    #[test]
    fn the_file_of_a_package_is_named_after_the_version_and_the_commit() {
        assert_eq!(packed_file("0.1.0 (023c37f)"), "share/synod/sources-0.1.0-023c37f.tar");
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
