//! Recordings: the records of a [`Feed`] in a file, one object of JSON a line.

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::record::FORMAT;
use crate::{Feed, ViewError};

/// The fields that all records share, and the header's format.
#[derive(Deserialize)]
struct Common {
    event: String,
    format: Option<u64>,
    time_ms: Option<f64>,
    /// Present in the headers of a tour, which has several.
    lesson: Option<IgnoredAny>,
}

/// Reads the text of a recording. A last line that was cut off is left out.
pub fn read(text: &str) -> Result<Feed, ViewError> {
    let malformed = |index: usize, reason: &str| ViewError::Malformed {
        line: index + 1,
        reason: reason.to_owned(),
    };
    let mut lines =
        text.lines().map(str::trim).enumerate().filter(|(_, line)| !line.is_empty()).peekable();
    let (index, header) = lines.next().ok_or_else(|| malformed(0, "the file is empty"))?;
    let first =
        serde_json::from_str::<Common>(header).ok().filter(|first| first.event == "network");
    match first.and_then(|first| first.format) {
        None => return Err(malformed(index, "a recording begins with the event `network`")),
        Some(got) if got > FORMAT => return Err(ViewError::Format { expected: FORMAT, got }),
        Some(_) => {}
    }
    // JSON allows a carriage return between its parts, but it would end a line of the stream to the
    // page.
    let feed = Feed::with_header(header.replace('\r', " "));
    while let Some((index, line)) = lines.next() {
        match serde_json::from_str::<Common>(line) {
            Ok(Common { time_ms: None, lesson: None, .. }) => {
                return Err(malformed(index, "it has no `time_ms`"));
            }
            Ok(Common { event, .. }) => feed.replay(line.replace('\r', " "), &event),
            Err(error) if error.is_eof() && lines.peek().is_none() => {}
            Err(_) => return Err(malformed(index, "it is not a JSON object with an `event`")),
        }
    }
    Ok(feed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = r#"{"event":"network","format":1}"#;
    const TIP: &str = r#"{"event":"tip","time_ms":5}"#;

    #[test]
    fn line_endings_empty_lines_and_a_cut_off_end_do_not_matter() {
        let feed =
            read(&format!("{HEADER}\r\n\r\n{TIP}\r\n{{\"event\":\"ti")).expect("a recording");
        assert_eq!(feed.text(), format!("{HEADER}\n{TIP}\n"));
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        for (text, expected) in [
            (String::new(), "line 1 is not part of a recording: the file is empty"),
            ("peers = 5".into(), "line 1 is not part of a recording: a recording begins with"),
            (format!("{HEADER}\n{{\n{TIP}"), "line 2 is not part of a recording: it is not a"),
            (
                format!("{HEADER}\n{HEADER}"),
                "line 2 is not part of a recording: it has no `time_ms`",
            ),
            (
                HEADER.replace('1', "2"),
                "the recording has format 2, but this release reads up to 1",
            ),
        ] {
            let error = read(&text).expect_err("no recording").to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
