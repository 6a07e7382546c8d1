//! What the pages of all reports share, those of attacks too: their style, and the order of the
//! question, its answer, the figure and what is folded away.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use synod_plots::Figure;
use synod_text::escape;

pub(crate) const STYLE: &str = include_str!("../assets/report.css");

/// The content security policy. It would block all requests even if a name could add markup to the
/// page.
const POLICY: &str = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'";

/// A whole page. `end` follows its content, and has what scripts need.
pub fn page(question: &str, content: Markup, end: Markup) -> String {
    escape::page(html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (question) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                main { h1 { (question) } (content) }
                (end)
            }
        }
    })
}

/// The sentences that answer the question, and the setting in which they hold.
pub fn answer(sentences: &[String], setting: &[String]) -> Markup {
    html! {
        @if !sentences.is_empty() { p class="sentences" { (prose(&sentences.join(" "))) } }
        p class="setting" { (prose(&setting.join(" · "))) }
    }
}

/// A figure with a caption. On a narrow screen, panels that stand side by side are stacked.
pub fn figure(figure: &Figure, caption: Markup) -> Markup {
    // Within a page, an SVG needs no namespace.
    let inline =
        |svg: String| PreEscaped(svg.replacen(" xmlns=\"http://www.w3.org/2000/svg\"", "", 1));
    let stacked = match figure {
        Figure::Rows(rows) if rows.panels.len() > 1 => rows.panel_svgs(),
        Figure::Rows(_) | Figure::Plot(_) => Vec::new(),
    };
    let class = [None, None, Some("panels pair"), Some("panels")][stacked.len().min(3)];
    html! {
        figure class=[class] {
            div class="whole" role="img" aria-label=(figure.title()) { (inline(figure.svg())) }
            @if !stacked.is_empty() {
                div class="stacked" role="img" aria-label=(figure.title()) {
                    @for svg in stacked { (inline(svg)) }
                }
            }
            figcaption { (caption) }
        }
    }
}

/// A part that a reader opens by a click.
pub fn folded(heading: &str, content: Markup) -> Markup {
    html! { details class="part" { summary { (heading) } (content) } }
}

/// A text in which backticks mark code, as in the terminal.
pub fn prose(text: &str) -> Markup {
    let is_balanced = text.matches('`').count().is_multiple_of(2);
    html! {
        @if is_balanced {
            @for (index, part) in text.split('`').enumerate() {
                @if index % 2 == 1 { code { (part) } } @else { (part) }
            }
        } @else { (text) }
    }
}
