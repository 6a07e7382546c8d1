//! The font of plots: DejaVu Sans Condensed, which has Latin, Greek, Cyrillic and the signs of
//! mathematics, and is about as wide as Helvetica. This module reads its glyphs and their widths
//! from the tables that the OpenType specification describes.

/// The font's PostScript name.
pub(super) const NAME: &str = "DejaVuSansCondensed";
/// The size of a text style divided by the em of its font, as in plotters' SVG.
pub(super) const SIZE_PER_EM: f64 = 1.24;

/// The TrueType file.
pub(super) fn file() -> &'static [u8] {
    dejavu::sans_condensed::regular()
}

/// Whether a PDF can show this letter.
pub(super) fn has(letter: char) -> bool {
    find_glyph(letter).is_some()
}

/// The glyph of a letter, or the replacement character.
pub(super) fn glyph(letter: char) -> u16 {
    find_glyph(letter).or_else(|| find_glyph(char::REPLACEMENT_CHARACTER)).unwrap_or_default()
}

/// The width of a letter. The replacement character is about as wide as a Chinese letter, so the
/// width also suits an SVG, whose reader has more fonts.
pub(super) fn width_in_ems(letter: char) -> f64 {
    // The glyphs after the last entry have its width.
    let entry = glyph(letter).min(u16_at(table(b"hhea"), 34) - 1);
    f64::from(u16_at(table(b"hmtx"), 4 * usize::from(entry))) / units_per_em()
}

/// The left, bottom, right and top of a box around all glyphs.
pub(super) fn bounds_in_ems() -> [f64; 4] {
    [36, 38, 40, 42].map(|at| signed_ems(table(b"head"), at))
}

/// How far lines reach above and below their baseline. The second number is negative.
pub(super) fn ascent_and_descent_in_ems() -> [f64; 2] {
    [4, 6].map(|at| signed_ems(table(b"hhea"), at))
}

fn find_glyph(letter: char) -> Option<u16> {
    // The font has Hebrew, Arabic and N'Ko, but they would be drawn backwards and not joined.
    if matches!(letter, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}') {
        return None;
    }
    let cmap = table(b"cmap");
    let mut maps = (0..usize::from(u16_at(cmap, 2))).map(|map| &cmap[u32_at(cmap, 8 + 8 * map)..]);
    let map = maps.find(|map| u16_at(map, 0) == 12).expect("the font has a map of format 12");
    // A group has its first and last letter, and the glyph of the first.
    let (groups, _) = map[16..16 + 12 * u32_at(map, 12)].as_chunks::<12>();
    let code = letter as usize;
    let group = groups.get(groups.partition_point(|group| u32_at(group, 4) < code))?;
    u16::try_from(u32_at(group, 8) + code.checked_sub(u32_at(group, 0))?).ok()
}

/// The file from the start of a table on.
fn table(tag: &[u8; 4]) -> &'static [u8] {
    let file = file();
    let mut records = file[12..].chunks(16).take(u16_at(file, 4).into());
    let record = records.find(|record| record.starts_with(tag)).expect("the font has this table");
    &file[u32_at(record, 8)..]
}

fn units_per_em() -> f64 {
    u16_at(table(b"head"), 18).into()
}

fn signed_ems(bytes: &[u8], at: usize) -> f64 {
    f64::from(u16_at(bytes, at).cast_signed()) / units_per_em()
}

fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([bytes[at], bytes[at + 1]])
}

fn u32_at(bytes: &[u8], at: usize) -> usize {
    usize::from(u16_at(bytes, at)) << 16 | usize::from(u16_at(bytes, at + 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_font_has_latin_greek_and_cyrillic() {
        let blocks = [' '..='~', '\u{a0}'..='\u{24f}', 'Α'..='Ρ', 'Σ'..='ώ', '\u{400}'..='\u{4ff}'];
        for letter in blocks.into_iter().flatten().chain("ệ–€≤→\u{fffd}".chars()) {
            assert!(has(letter), "{letter}");
        }
        for letter in ['节', 'न', 'ש', 'ش', '\0', char::MAX] {
            assert!(!has(letter), "{letter}");
            assert_eq!(glyph(letter), glyph(char::REPLACEMENT_CHARACTER));
        }
    }

    #[test]
    fn letters_have_their_own_widths() {
        let widths = ['i', '0', 'Ж'].map(|letter| (width_in_ems(letter) * 100.0).round());
        assert_eq!(widths, [25.0, 57.0, 97.0]);
    }
}
