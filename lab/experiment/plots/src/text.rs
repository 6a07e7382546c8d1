//! The room that texts take.

use super::font;

/// The font and its size, which is 7.2 points on paper. An SVG is shown in the reader's fonts.
pub(super) const FONT: (&str, i32) = ("Helvetica, Arial, DejaVu Sans Condensed, sans-serif", 38);
/// The height of a line.
pub(super) const LINE: i32 = 37;

/// The width of a text in the font of PDF files, with enough to spare for Helvetica and Arial.
pub(super) fn width(text: &str) -> i32 {
    let spare = |letter: char| if letter.is_uppercase() { 1.15 } else { 1.05 };
    let ems: f64 = text.chars().map(|letter| font::width_in_ems(letter) * spare(letter)).sum();
    (ems * f64::from(FONT.1) / font::SIZE_PER_EM).ceil() as i32
}

/// The width of the longest line.
pub(super) fn widest(lines: &[String]) -> i32 {
    lines.iter().map(|line| width(line)).max().unwrap_or_default()
}

pub(super) const fn height(lines: &[String]) -> i32 {
    lines.len() as i32 * LINE
}

/// Breaks a text between words. A word that is wider than a line is broken after its hyphens, or
/// else anywhere, because some scripts have no spaces.
pub(super) fn wrap(text: &str, width_max: i32) -> Vec<String> {
    let fits = |text: &str| width(text) <= width_max;
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        let parts = if fits(word) { vec![word] } else { word.split_inclusive('-').collect() };
        let pieces = parts.into_iter().flat_map(|part| match fits(part) {
            true => vec![part],
            false => part.split_inclusive(|_: char| true).collect(),
        });
        for (index, piece) in pieces.enumerate() {
            let space = if index == 0 { " " } else { "" };
            match lines.last_mut() {
                Some(line) if fits(&format!("{line}{space}{piece}")) => line.extend([space, piece]),
                _ => lines.push(piece.to_owned()),
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_are_broken_into_lines_with_or_without_spaces() {
        assert_eq!(wrap("one two three", width("one two")), ["one two", "three"]);
        assert_eq!(wrap("one-two-three", width("one-two-th")), ["one-two-", "three"]);
        assert_eq!(wrap("a 节点节点节", width("节点")), ["a 节", "点节", "点节"]);
    }
}
