//! Finds the code, the links and the headings of a Markdown page. It knows only as much of
//! Markdown as the manual uses.

/// The parts of a page that can be checked.
#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) blocks: Vec<Block>,
    /// The code spans, without their backticks.
    pub(super) spans: Vec<Inline>,
    /// The targets of links and images.
    pub(super) links: Vec<Inline>,
    /// The names by which links refer to the headings.
    pub(super) anchors: Vec<String>,
}

/// A fenced block of code.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Block {
    /// The line of the opening fence, counted from 1.
    pub(super) line: usize,
    pub(super) language: String,
    pub(super) text: String,
}

/// A piece of a paragraph.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Inline {
    /// The line on which it begins, counted from 1.
    pub(super) line: usize,
    pub(super) text: String,
}

impl Page {
    pub(super) fn parse(text: &str) -> Self {
        let mut page = Self::default();
        let is_fence = |text: &str| text.trim_start().starts_with("```");
        let mut lines = (1..).zip(text.lines()).peekable();
        while let Some((line, first)) = lines.next() {
            if is_fence(first) {
                let language = first.trim().trim_start_matches('`').to_owned();
                let body = lines.by_ref().map(|(_, text)| text).take_while(|text| !is_fence(text));
                page.blocks.push(Block {
                    line,
                    language,
                    text: body.collect::<Vec<_>>().join("\n"),
                });
                continue;
            }
            if first.starts_with('#') {
                page.add_heading(first);
            }
            // A code span can continue on the next line of its paragraph.
            let mut paragraph = first.to_owned();
            let continues =
                |text: &str| !text.is_empty() && !text.starts_with('#') && !is_fence(text);
            while let Some((_, next)) = lines.next_if(|(_, text)| continues(text)) {
                paragraph += &format!("\n{next}");
            }
            page.read_paragraph(line, &paragraph);
        }
        page
    }

    /// A heading whose anchor is taken gets the first free number after it.
    fn add_heading(&mut self, heading: &str) {
        let plain = anchor(heading);
        let numbered = (1..).map(|number| format!("{plain}-{number}"));
        let mut names = [plain.clone()].into_iter().chain(numbered);
        let free = names.find(|name| !self.anchors.contains(name));
        self.anchors.extend(free);
    }

    fn read_paragraph(&mut self, first_line: usize, paragraph: &str) {
        let mut rest = paragraph;
        while let Some(start) = rest.find(['`', ']']) {
            rest = &rest[start..];
            let line = first_line + paragraph[..paragraph.len() - rest.len()].matches('\n').count();
            let ticks = &rest[..rest.len() - rest.trim_start_matches('`').len()];
            if !ticks.is_empty()
                && let Some((code, after)) = rest[ticks.len()..].split_once(ticks)
            {
                self.spans.push(Inline { line, text: code.replace('\n', " ") });
                rest = after;
            } else if let Some((link, after)) =
                rest.strip_prefix("](").and_then(|link| link.split_once(')'))
            {
                // A title can follow the target.
                let target = link.split_whitespace().next().unwrap_or_default();
                self.links.push(Inline { line, text: target.to_owned() });
                rest = after;
            } else {
                rest = &rest[1..];
            }
        }
    }
}

/// The anchor that mdBook and GitHub give to a heading. A link counts with its text only.
pub(super) fn anchor(heading: &str) -> String {
    let mut parts = heading.trim_start_matches('#').trim().split("](");
    let mut title = parts.next().unwrap_or_default().to_owned();
    title.extend(parts.map(|part| part.split_once(')').map_or(part, |(_, after)| after)));
    let title = title.to_lowercase().replace(' ', "-");
    title.chars().filter(|c| c.is_alphanumeric() || ['-', '_'].contains(c)).collect()
}

#[test]
fn repeated_headings_are_numbered_and_a_link_counts_with_its_text() {
    let page = Page::parse("# Limits\n\n## Limits\n\n## `[a.b]`\n\n## See [it](c.md) now\n");
    assert_eq!(page.anchors, ["limits", "limits-1", "ab", "see-it-now"]);
}

#[test]
fn blocks_spans_links_and_headings_are_found_with_their_lines() {
    let page = Page::parse(
        "# A peer's `log`\n\nRun `synod\nup`, not `[a](b)`; see [c](d.md#e).\n```sh\n# `f`\n```\n",
    );
    let inline = |line, text: &str| Inline { line, text: text.to_owned() };
    assert_eq!(page.anchors, ["a-peers-log"]);
    assert_eq!(page.spans, [inline(1, "log"), inline(3, "synod up"), inline(4, "[a](b)")]);
    assert_eq!(page.links, [inline(4, "d.md#e")]);
    assert_eq!(page.blocks, [Block { line: 5, language: "sh".into(), text: "# `f`".into() }]);
}
