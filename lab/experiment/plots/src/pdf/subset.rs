//! The part of the font that one PDF uses, embedded as a composite font (ISO 32000-1, section 9.7).

use std::collections::BTreeMap;

use pdf_writer::types::{CidFontType, FontFlags, SystemInfo, UnicodeCmap};
use pdf_writer::{Name, Pdf, Rect, Ref, Str};
use subsetter::GlyphRemapper;

use crate::font;

/// The letters of a PDF. Each has a code of its own, so that a reader can copy and search even
/// those that are drawn as the replacement character.
#[derive(Default)]
pub(super) struct Subset {
    /// Codes are given out in order from 1. Code 0 stands for no letter.
    codes: BTreeMap<char, u16>,
}

impl Subset {
    /// Adds the letters of a text, and returns their codes.
    pub(super) fn encode(&mut self, text: &str) -> Vec<u8> {
        let code = |letter| match u16::try_from(self.codes.len() + 1) {
            Ok(next) => *self.codes.entry(letter).or_insert(next),
            Err(_) => self.codes.get(&letter).copied().unwrap_or_default(),
        };
        text.chars().map(code).flat_map(u16::to_be_bytes).collect()
    }

    /// Writes the font as the object `id`, and its parts as the next five.
    pub(super) fn write(&self, pdf: &mut Pdf, id: Ref) {
        let [glyphs, descriptor, file, to_glyph, to_unicode] =
            [1, 2, 3, 4, 5].map(|offset| Ref::new(id.get() + offset));
        let mut letters: Vec<(u16, char)> =
            self.codes.iter().map(|(letter, code)| (*code, *letter)).collect();
        letters.sort();
        let name = format!("{}+{}", self.tag(), font::NAME);
        let name = Name(name.as_bytes());

        pdf.type0_font(id)
            .base_font(name)
            .encoding_predefined(Name(b"Identity-H"))
            .descendant_font(glyphs)
            .to_unicode(to_unicode);
        let widths = letters.iter().map(|(_, letter)| thousandths(font::width_in_ems(*letter)));
        pdf.cid_font(glyphs)
            .subtype(CidFontType::Type2)
            .base_font(name)
            .system_info(adobe(b"Identity"))
            .font_descriptor(descriptor)
            .cid_to_gid_map_stream(to_glyph)
            .widths()
            .consecutive(1, widths);
        let [left, bottom, right, top] = font::bounds_in_ems().map(thousandths);
        let [ascent, descent] = font::ascent_and_descent_in_ems().map(thousandths);
        pdf.font_descriptor(descriptor)
            .name(name)
            .flags(FontFlags::SYMBOLIC)
            .bbox(Rect::new(left, bottom, right, top))
            .italic_angle(0.0)
            .ascent(ascent)
            .descent(descent)
            .cap_height(CAP_HEIGHT)
            .stem_v(STEM_WIDTH)
            .font_file2(file);

        let mut kept = GlyphRemapper::new();
        let mut glyph_map = vec![0, 0];
        let mut unicode_map = UnicodeCmap::new(Name(b"Adobe-Identity-UCS"), adobe(b"UCS"));
        for (code, letter) in letters {
            glyph_map.extend(kept.remap(font::glyph(letter)).to_be_bytes());
            unicode_map.pair(code, letter);
        }
        let subset = subsetter::subset(font::file(), 0, &kept).expect("the font has these glyphs");
        pdf.stream(file, &subset).pair(Name(b"Length1"), subset.len() as i32);
        pdf.stream(to_glyph, &glyph_map);
        pdf.stream(to_unicode, &unicode_map.finish());
    }

    /// Six capitals that tell this subset from those of the other figures in a paper.
    fn tag(&self) -> String {
        let hash = self.codes.iter().fold(0_u64, |hash, (letter, code)| {
            hash.wrapping_mul(1_000_003) ^ (u64::from(*letter) << 16 | u64::from(*code))
        });
        (0..6).map(|digit| char::from(b'A' + (hash / 26_u64.pow(digit) % 26) as u8)).collect()
    }
}

const fn adobe(ordering: &[u8]) -> SystemInfo<'_> {
    SystemInfo { registry: Str(b"Adobe"), ordering: Str(ordering), supplement: 0 }
}

fn thousandths(ems: f64) -> f32 {
    (ems * 1_000.0) as f32
}

/// The height of capitals and the width of their stems, in thousandths of an em. A descriptor must
/// have them, but readers need them only to imitate a font that is not embedded.
const CAP_HEIGHT: f32 = 729.0;
const STEM_WIDTH: f32 = 89.0;
