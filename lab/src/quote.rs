//! Quotes arguments of the commands that are printed to be copied to a shell.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

pub(crate) use synod_text::escape::shell as quote;

/// Quotes a path. One that begins with a hyphen would be taken for an option.
pub(crate) fn quote_path(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    if path.as_os_str().as_bytes().starts_with(b"-") {
        quote(Path::new(".").join(path))
    } else {
        quote(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_paths_stay_as_they_are() {
        for path in [".synod/net", "runs/a/2026-01-31T12-00-00Z"] {
            assert_eq!(quote(path), path);
        }
        assert_eq!(quote("my runs/a"), "'my runs/a'");
        assert_eq!(
            (quote_path("a-b.toml"), quote_path("-x.toml")),
            ("a-b.toml".to_owned(), "./-x.toml".to_owned())
        );
    }
}
