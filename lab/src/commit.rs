//! Finds the commit of the sources without git. `build.rs` includes this file.

use std::fs;
use std::path::Path;

/// The commit that `cargo package` has recorded in a package.
pub(crate) fn of_package(package: &Path) -> Option<String> {
    let json = fs::read_to_string(package.join(".cargo_vcs_info.json")).ok()?;
    let mut after_name = json.split('"').skip_while(|word| *word != "sha1");
    // The name, the colon, the value.
    hash(after_name.nth(2)?)
}

/// The commit that is checked out. `watch` gets the paths that change with it. They all exist,
/// because cargo takes a missing one for changed in every build.
pub(crate) fn of_checkout(checkout: &Path, watch: &mut dyn FnMut(&Path)) -> Option<String> {
    let git = checkout.join(".git");
    let mut read = |name: &str| {
        let path = git.join(name);
        let text = fs::read_to_string(&path).ok()?;
        watch(&path);
        Some(text)
    };
    let head = read("HEAD")?;
    let Some(branch) = head.trim().strip_prefix("ref: ") else { return hash(&head) };
    if let Some(text) = read(branch) {
        return hash(&text);
    }
    let packed = read("packed-refs")?;
    // The next commit creates the branch's own file.
    let branches = git.join("refs/heads");
    if branches.is_dir() {
        watch(&branches);
    }
    let mut refs = packed.lines().filter_map(|line| line.split_once(' '));
    hash(refs.find(|(_, name)| *name == branch)?.0)
}

fn hash(text: &str) -> Option<String> {
    let text = text.trim();
    let is_hash = text.len() >= SHA1_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| text.to_owned())
}

/// The length of git's shorter kind of hash.
const SHA1_DIGITS: usize = 40;

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const HASH: &str = "0123456789abcdef0123456789abcdef01234567";

    fn folder(files: &[(&str, &str)]) -> TempDir {
        let folder = tempfile::tempdir().expect("a temporary directory can be created");
        for (name, text) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.with_file_name("")).expect("the folder can be created");
            fs::write(path, text).expect("the file can be written");
        }
        folder
    }

    /// Asserts that a checkout with these files is at `HASH`, and which paths are watched.
    fn assert_found(files: &[(&str, &str)], expected: &[&str]) {
        let checkout = folder(files);
        let mut watched = Vec::new();
        let found = of_checkout(checkout.path(), &mut |path| watched.push(path.to_owned()));
        assert_eq!(found.as_deref(), Some(HASH));
        assert_eq!(watched, Vec::from_iter(expected.iter().map(|it| checkout.path().join(it))));
    }

    #[test]
    fn a_checkout_names_its_commit_and_only_existing_paths_are_watched() {
        let on_main = (".git/HEAD", "ref: refs/heads/main\n");
        assert_found(&[(".git/HEAD", HASH)], &[".git/HEAD"]);
        assert_found(
            &[on_main, (".git/refs/heads/main", HASH)],
            &[".git/HEAD", ".git/refs/heads/main"],
        );
        let packed = format!("# pack-refs with: peeled\n{HASH} refs/heads/main\n");
        assert_found(
            &[on_main, (".git/packed-refs", &packed), (".git/refs/heads/other", "")],
            &[".git/HEAD", ".git/packed-refs", ".git/refs/heads"],
        );
    }

    #[test]
    fn a_package_names_the_commit_that_cargo_has_recorded() {
        let json = format!("{{\n  \"git\": {{\n    \"sha1\": \"{HASH}\"\n  }}\n}}");
        let package = folder(&[(".cargo_vcs_info.json", &json)]);
        assert_eq!(of_package(package.path()).as_deref(), Some(HASH));
    }

    #[test]
    fn sources_without_git_have_no_commit() {
        let sources = folder(&[(".cargo_vcs_info.json", "{ \"sha1\": \"none\" }")]);
        assert_eq!(of_package(sources.path()), None);
        assert_eq!(of_checkout(sources.path(), &mut |path| panic!("{path:?} is watched")), None);
    }
}
