//! Reads each format with a parser that is not ours. Every function fails if a text has become more
//! than text, and returns the texts that a reader sees.

use std::collections::BTreeMap;

use hayro_syntax::Pdf;
use hayro_syntax::content::ops::TypedInstruction;
use hayro_syntax::object::{Array, Dict, Stream};
use html5gum::{DefaultEmitter, Token, Tokenizer};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use serde_json::Value;

/// Checks text for a terminal: it has no commands, and no line that begins within the hostile text.
pub(super) fn terminal(bytes: &[u8]) -> String {
    let text = String::from_utf8(bytes.to_vec()).expect("the output is UTF-8");
    assert_no_controls(&text);
    assert!(!text.contains("\nforged"), "a text has added a line: {text}");
    text
}

/// The strings and keys of one or more JSON values.
pub(super) fn json(text: &str) -> Vec<String> {
    fn strings(value: &Value) -> Vec<String> {
        match value {
            Value::String(text) => vec![text.clone()],
            Value::Array(items) => items.iter().flat_map(strings).collect(),
            Value::Object(fields) => {
                fields.keys().cloned().chain(fields.values().flat_map(strings)).collect()
            }
            Value::Bool(_) | Value::Null | Value::Number(_) => Vec::new(),
        }
    }
    let values = serde_json::Deserializer::from_str(text).into_iter();
    values.flat_map(|value| strings(&value.expect("the text is JSON"))).collect()
}

/// The cells of a table without their leading apostrophe. None is a formula.
pub(super) fn csv(text: &str) -> Vec<String> {
    let mut cells = Vec::new();
    for row in csv::ReaderBuilder::new().has_headers(false).from_reader(text.as_bytes()).records() {
        for cell in &row.expect("all rows have the same length") {
            let is_formula = cell.starts_with(['=', '+', '-', '@']) && cell.parse::<f64>().is_err();
            assert!(!is_formula, "{cell:?} is a formula");
            cells.push(cell.strip_prefix('\'').unwrap_or(cell).to_owned());
        }
    }
    cells
}

/// The text of each paragraph, heading, item and cell. There are no links, tags or formulas.
pub(super) fn markdown(text: &str) -> Vec<String> {
    terminal(text.as_bytes());
    let options = Options::ENABLE_TABLES | Options::ENABLE_MATH | Options::ENABLE_STRIKETHROUGH;
    let mut blocks = Vec::new();
    let mut block = String::new();
    for event in Parser::new_ext(text, options) {
        match event {
            Event::Text(text) | Event::Code(text) => block.push_str(&text),
            Event::Start(Tag::Image { dest_url, .. }) if dest_url.starts_with("plots/") => {}
            Event::End(TagEnd::Strong) => {}
            Event::End(_) => blocks.push(std::mem::take(&mut block)),
            Event::Start(
                Tag::Heading { .. }
                | Tag::Item
                | Tag::List(None)
                | Tag::Paragraph
                | Tag::Strong
                | Tag::Table(_)
                | Tag::TableCell
                | Tag::TableHead
                | Tag::TableRow,
            ) => {}
            other => panic!("a text has become {other:?}: {text}"),
        }
    }
    blocks
}

/// The texts of a picture.
pub(super) fn svg(text: &str) -> Vec<String> {
    assert_no_controls(text);
    let picture = roxmltree::Document::parse(text).expect("the picture is well-formed XML");
    assert!(!picture.descendants().any(|node| node.has_tag_name("img")), "a text is an element");
    let texts = picture.descendants().filter(|node| node.has_tag_name("text"));
    texts.filter_map(|node| Some(node.text()?.trim().to_owned())).collect()
}

/// The texts of a page, and the strings of the JSON in it.
pub(super) fn html(text: &str) -> Vec<String> {
    assert_no_controls(text);
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut texts = Vec::new();
    let mut is_json = false;
    for Ok(token) in Tokenizer::new_with_emitter(text, emitter) {
        match token {
            Token::StartTag(tag) => {
                assert_ne!(&tag.name[..], b"img", "a text has become an element");
                is_json = tag.attributes.get(&b"type"[..]).is_some_and(|it| it.ends_with(b"json"));
            }
            Token::EndTag(_) => is_json = false,
            Token::String(text) if is_json => texts.extend(json(&String::from_utf8_lossy(&text))),
            Token::String(text) => texts.push(String::from_utf8_lossy(&text).into_owned()),
            Token::Error(error) => panic!("the page is not valid: {error:?}"),
            Token::Comment(_) | Token::Doctype(_) | Token::ProcessingInstruction(_) => {}
        }
    }
    texts
}

/// The texts of a PDF as a reader would copy them. Its one font is embedded.
pub(super) fn pdf(bytes: Vec<u8>) -> Vec<String> {
    let pdf = Pdf::new(bytes).expect("the file is a PDF");
    let page = &pdf.pages()[0];
    let fonts = &page.resources().fonts;
    assert_eq!(fonts.len(), 1);
    let font: Dict<'_> = fonts.get("F1").expect("the page has the font");
    let program = || {
        let glyphs = font.get::<Array<'_>>("DescendantFonts")?.iter::<Dict<'_>>().next()?;
        glyphs.get::<Dict<'_>>("FontDescriptor")?.get::<Stream<'_>>("FontFile2")?.decoded().ok()
    };
    assert!(program().expect("the font is embedded").starts_with(&[0, 1, 0, 0]), "not TrueType");
    let map: Stream<'_> = font.get("ToUnicode").expect("the font has a map to Unicode");
    let map = map.decoded().expect("the map can be read");
    let pair = |line: &str| {
        let (code, letter) = line.strip_prefix('<')?.strip_suffix('>')?.split_once("> <")?;
        let letter = char::from_u32(u32::from_str_radix(letter, 16).ok()?)?;
        Some((u16::from_str_radix(code, 16).ok()?.to_be_bytes(), letter))
    };
    let letters: BTreeMap<[u8; 2], char> =
        String::from_utf8_lossy(&map).lines().filter_map(pair).collect();
    let mut texts = Vec::new();
    let mut operations = page.typed_operations();
    while let Some(operation) = operations.next() {
        if let TypedInstruction::ShowText(text) = operation {
            texts.push(text.0.as_bytes().chunks(2).map(|code| letters[code]).collect());
        }
    }
    texts
}

fn assert_no_controls(text: &str) {
    let is_control = |letter: char| {
        (letter.is_control() && !"\n\t".contains(letter)) || "\u{202e}\u{ffff}".contains(letter)
    };
    let line = text.split('\n').find(|line| line.contains(is_control));
    assert_eq!(line, None, "a control character is not escaped");
}
