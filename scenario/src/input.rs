//! The limits of what users write: the sizes of files, and the nesting of TOML.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

pub use synod_tables::Choices;
use toml::de::{DeTable, DeValue};

use crate::{ScenarioError, TextPosition};

/// The maximum size of a file of settings, such as a scenario or an experiment. Parsing takes many
/// times this memory.
pub const SETTINGS_BYTES_MAX: u64 = 16 << 20;
/// The maximum size of a file of data, such as an edge list or a recording. It is enough for the
/// maximum number of links.
pub const DATA_BYTES_MAX: u64 = 1 << 30;
/// The maximum depth of tables and lists within each other, and so of names in a field's path. The
/// deepest fields of a scenario have less than a third of it.
pub const NESTING_MAX: usize = 32;

/// Reads a file, a pipe or a device of at most `bytes_max` bytes.
pub fn read(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let too_large = || {
        let message = format!("the file is larger than the limit of {bytes_max} bytes");
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    };
    let file = File::open(path)?;
    if file.metadata()?.len() > bytes_max {
        return Err(too_large());
    }
    // Pipes and devices have no length.
    let mut bytes = Vec::new();
    (&file).take(bytes_max).read_to_end(&mut bytes)?;
    if bytes.len() as u64 == bytes_max && (&file).read(&mut [0])? > 0 {
        return Err(too_large());
    }
    // Decoding makes a copy, with room for what UTF-16 would need.
    if !synod_tables::has_memory_for(bytes.len() + bytes.len() / 2) {
        return Err(io::ErrorKind::OutOfMemory.into());
    }
    Ok(bytes)
}

/// Like [`Choices::split`], for a name from the command line.
pub fn split_table_name(name: &Path) -> (&Path, Choices<'_>) {
    let split = name.to_str().map(Choices::split);
    split.map_or((name, Choices::NONE), |(path, choices)| (Path::new(path), choices))
}

/// Reads a file with data that a scenario names, in any form that [`text::decode`] reads.
///
/// [`text::decode`]: synod_machine::text::decode
pub fn read_data(path: &Path) -> io::Result<String> {
    synod_machine::text::decode(&read(path, DATA_BYTES_MAX)?).map_err(io::Error::other)
}

/// Checks that TOML is not nested deeper than [`NESTING_MAX`]. Other errors are left to whoever
/// parses the text.
///
/// The parser limits brackets and dotted keys separately. Together they reach a depth at which
/// copying or writing a value overflows the stack.
pub fn check_nesting(text: &str) -> Result<(), ScenarioError> {
    let Ok(document) = DeTable::parse(text) else { return Ok(()) };
    let mut level: Vec<_> = document.get_ref().values().collect();
    for _ in 0..NESTING_MAX {
        for value in std::mem::take(&mut level) {
            if let DeValue::Table(table) = value.get_ref() {
                level.extend(table.values());
            } else if let DeValue::Array(values) = value.get_ref() {
                level.extend(values.iter());
            }
        }
    }
    let Some(too_deep) = level.first() else { return Ok(()) };
    Err(ScenarioError::Syntax {
        message: format!("expected at most {NESTING_MAX} levels of tables and lists"),
        place: Some(TextPosition::of(text, too_deep.span().start)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_or_device_is_read_up_to_the_limit() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
        let bytes = std::fs::read(&file).expect("the manifest exists");
        let len = bytes.len() as u64;
        assert_eq!(read(&file, len).ok(), Some(bytes));
        let kind = |path: &Path| read(path, len - 1).map_err(|error| error.kind());
        assert_eq!(kind(&file), Err(io::ErrorKind::FileTooLarge));
        assert_eq!(kind(Path::new("/dev/zero")), Err(io::ErrorKind::FileTooLarge));
    }

    #[test]
    fn dots_and_brackets_count_together() {
        let dotted = |names: usize| vec!["a"; names].join(".");
        assert_eq!(check_nesting(&format!("{} = 1", dotted(32))), Ok(()));
        assert_eq!(check_nesting(&format!("{} = [[1]]", dotted(30))), Ok(()));
        assert!(check_nesting(&format!("{} = 1", dotted(33))).is_err());
        assert!(check_nesting(&format!("{} = [[1]]", dotted(31))).is_err());
        let deepest = format!("{} = {{", dotted(78)).repeat(78) + &"}".repeat(78);
        assert!(check_nesting(&deepest).is_err());
    }
}
