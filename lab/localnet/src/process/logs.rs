//! Reading the logs of nodes.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

/// Returns the last lines of a log from byte `start` on, oldest first. Returns no lines if the log
/// cannot be read.
pub fn tail(log: &Path, start: u64, lines_max: usize) -> Vec<String> {
    let last = || {
        let mut file = File::open(log)?;
        let end = file.metadata()?.len();
        last_lines(&mut file, start.min(end)..end, lines_max)
    };
    last().unwrap_or_default()
}

/// The end of a program's log, joined into one line.
pub(crate) fn last_words(log: &Path) -> Option<String> {
    let length = log.metadata().ok()?.len();
    let lines = tail(log, length.saturating_sub(LAST_WORDS_BYTES_MAX), usize::MAX);
    let lines: Vec<&str> = lines.iter().map(|it| it.trim()).filter(|it| !it.is_empty()).collect();
    (!lines.is_empty()).then(|| lines.join("; "))
}

/// Formats the [`last_words`] as a suffix in brackets for a timeout message.
pub(crate) fn printed(log: &Path) -> String {
    last_words(log).map(|words| format!(" (it printed: {words})")).unwrap_or_default()
}

/// The most that `last_words` reads: about one screen of text.
const LAST_WORDS_BYTES_MAX: u64 = 2_000;

/// Reads the last lines in a range of a file. It reads backwards, so that a few lines of a long log
/// are found at once.
fn last_lines(
    file: &mut File,
    range: std::ops::Range<u64>,
    lines_max: usize,
) -> io::Result<Vec<String>> {
    let mut from = range.end;
    let mut text = Vec::new();
    // A line feed before the first line shows that the line is complete. The last line may end with
    // one, too.
    while from > range.start && text.iter().filter(|byte| **byte == b'\n').count() <= lines_max {
        // Each piece is as long as all the text read so far, so that joining the pieces takes
        // linear time.
        let length = (text.len() as u64).max(PIECE_BYTES_MIN).min(from - range.start);
        from -= length;
        file.seek(SeekFrom::Start(from))?;
        let mut piece = Vec::new();
        io::Read::by_ref(file).take(length).read_to_end(&mut piece)?;
        piece.append(&mut text);
        text = piece;
    }
    let text = String::from_utf8_lossy(&text);
    let mut lines: Vec<String> = text.lines().rev().take(lines_max).map(str::to_owned).collect();
    lines.reverse();
    Ok(lines)
}

/// The length of the first piece that [`last_lines`] reads: more than a hundred usual lines.
const PIECE_BYTES_MIN: u64 = 64 * 1024;

/// Reads the lines that are added to a log.
#[derive(Debug)]
pub struct LogFollower {
    file: File,
    /// The number of bytes that have been read.
    position: u64,
    /// The beginning of a line whose end has not been written yet.
    partial: Vec<u8>,
}

impl LogFollower {
    /// Follows a log from its present end.
    pub fn at_end(log: &Path) -> io::Result<Self> {
        Ok(Self::after_tail(log, 0)?.0)
    }

    /// Returns the last complete lines of a log, and follows the log from there. No line is missed
    /// or returned twice.
    pub fn after_tail(log: &Path, lines_max: usize) -> io::Result<(Self, Vec<String>)> {
        let mut file = File::open(log)?;
        let end = file.metadata()?.len();
        let mut lines = last_lines(&mut file, 0..end, lines_max.saturating_add(1))?;
        // Hold back an unfinished last line. `new_lines` returns it once it is complete.
        let partial = if ends_with_newline(&mut file, end)? { None } else { lines.pop() };
        let partial = partial.unwrap_or_default().into_bytes();
        lines.drain(..lines.len().saturating_sub(lines_max));
        file.seek(SeekFrom::Start(end))?;
        Ok((Self { file, position: end, partial }, lines))
    }

    /// Returns the lines that were completed since the last call. If the log became shorter,
    /// somebody has emptied it, and its new content is returned.
    pub fn new_lines(&mut self) -> io::Result<Vec<String>> {
        if self.file.metadata()?.len() < self.position {
            self.position = self.file.seek(SeekFrom::Start(0))?;
            self.partial.clear();
        }
        self.position += self.file.read_to_end(&mut self.partial)? as u64;
        let Some(last_newline) = self.partial.iter().rposition(|byte| *byte == b'\n') else {
            return Ok(Vec::new());
        };
        let complete: Vec<u8> = self.partial.drain(..=last_newline).collect();
        Ok(String::from_utf8_lossy(&complete).lines().map(str::to_owned).collect())
    }
}

/// Whether the first `end` bytes of a file are complete lines.
fn ends_with_newline(file: &mut File, end: u64) -> io::Result<bool> {
    let Some(last) = end.checked_sub(1) else { return Ok(true) };
    file.seek(SeekFrom::Start(last))?;
    let mut byte = [0];
    file.read_exact(&mut byte)?;
    Ok(byte == [b'\n'])
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write as _;

    use super::*;

    #[test]
    fn the_tail_of_a_log_is_its_last_lines_in_order() {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("node.log");
        fs::write(&log, "one\ntwo\nthree\n").expect("written");
        assert_eq!(tail(&log, 0, 2), ["two", "three"]);
        assert_eq!(tail(&log, 0, 9), ["one", "two", "three"]);
        assert_eq!(tail(&log, 4, 9), ["two", "three"]);
        assert_eq!(tail(&log, 99, 9), Vec::<String>::new());
        assert_eq!(tail(Path::new("/nowhere/node.log"), 0, 9), Vec::<String>::new());
    }

    #[test]
    fn the_tail_has_as_many_lines_as_requested_however_long_they_are() {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("node.log");
        let lines: Vec<String> =
            (0..20_000).map(|number| format!("{number} {}", "x".repeat(number % 50))).collect();
        fs::write(&log, lines.join("\n")).expect("written");
        for count in [0, 1, 100, 9_999, 20_000, 30_000] {
            assert_eq!(tail(&log, 0, count), lines[20_000 - count.min(20_000)..], "{count}");
        }
    }

    #[test]
    fn a_follower_returns_each_line_once_and_only_when_it_is_complete() {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("node.log");
        fs::write(&log, "old\nolder\nnew").expect("written");
        let (mut follower, last) = LogFollower::after_tail(&log, 1).expect("opened");
        assert_eq!(last, ["older"]);
        let mut writer = File::options().append(true).open(&log).expect("opened");
        writer.write_all(b"er\ntwo\nthr").expect("written");
        assert_eq!(follower.new_lines().expect("read"), ["newer", "two"]);
        writer.write_all(b"ee\n").expect("written");
        assert_eq!(follower.new_lines().expect("read"), ["three"]);
        assert_eq!(follower.new_lines().expect("read"), Vec::<String>::new());
        fs::write(&log, "a\n").expect("written");
        assert_eq!(follower.new_lines().expect("read"), ["a"], "an emptied log begins again");
    }
}
