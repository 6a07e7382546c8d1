//! Splits a line of a file of hosts into words.

/// The words of a line, without its comment and without quotes.
pub(super) fn split(line: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut rest = line;
    loop {
        rest = rest.trim_start_matches(is_gap);
        let before = &line[..line.len() - rest.len()];
        if let Some(error) = CELL_ERRORS.iter().find(|it| rest.starts_with(**it)) {
            return Err(format!("{error} is an error of a spreadsheet; correct the cell"));
        }
        if rest.is_empty() || rest.starts_with('#') {
            return Ok(words);
        }
        let (word, after) = match folder(before, rest)? {
            Some((path, after)) => (format!("{FOLDER}{path}"), after),
            None => {
                let end = rest.find(|it| is_gap(it) || it == '#').unwrap_or(rest.len());
                (rest[..end].trim_matches('"').to_owned(), &rest[end..])
            }
        };
        let is_later_cell = before.contains(|it| SEPARATORS.contains(it));
        if words.is_empty() && is_later_cell && word.parse::<usize>().is_ok() {
            return Err(format!("the cell before {word:?} is empty; expected a destination"));
        }
        words.extend((!word.is_empty()).then_some(word));
        rest = after;
    }
}

/// If `rest` begins with `folder=`, returns the path and the text after it. A path may contain `#`,
/// and within double quotes also spaces and separators.
fn folder<'a>(before: &str, rest: &'a str) -> Result<Option<(&'a str, &'a str)>, String> {
    let unquoted = rest.strip_prefix('"');
    let Some(value) = unquoted.unwrap_or(rest).strip_prefix(FOLDER) else { return Ok(None) };
    if let Some(quoted) = unquoted.and(Some(value)).or(value.strip_prefix('"')) {
        let parts = quoted.split_once('"');
        let parts = parts.filter(|(_, after)| after.chars().take(1).all(is_gap));
        return parts.map(Some).ok_or_else(|| format!("{rest:?}: expected folder=\"/PATH\""));
    }
    let (path, after) = value.split_at(value.find(is_gap).unwrap_or(value.len()));
    let mut following = after.chars();
    let is_new_separator = |it: char| SEPARATORS.contains(it) && !before.contains(it);
    if following.next().is_some_and(is_new_separator)
        && following.next().is_some_and(|it| !is_gap(it))
    {
        let whole = value.split(char::is_whitespace).next().unwrap_or(value);
        return Err(format!(
            "the folder may be {path:?} or {whole:?}; write it in double quotes: folder=\"/PATH\""
        ));
    }
    // A spreadsheet puts a whole line in quotes.
    Ok(Some((path.trim_end_matches('"'), after)))
}

fn is_gap(letter: char) -> bool {
    letter.is_whitespace() || SEPARATORS.contains(letter) || INVISIBLE.contains(letter)
}

const FOLDER: &str = "folder=";
/// What spreadsheets write between cells.
const SEPARATORS: &str = ",;";
/// What spreadsheets write into a cell whose formula has failed. Unchecked, the `#` would begin a
/// comment.
const CELL_ERRORS: [&str; 6] = ["#DIV/0!", "#N/A", "#NAME?", "#NUM!", "#REF!", "#VALUE!"];
/// Invisible characters that editors leave in a text: DOS's end-of-file mark and zero-width spaces.
const INVISIBLE: &str = "\u{1a}\u{200b}\u{feff}";
