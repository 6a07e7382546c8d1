//! The files of the page, which are part of the program, and the page as a single file.

use std::fmt::Write as _;

use maud::{Markup, PreEscaped, html};
use synod_plots::uplot;
use synod_text::escape;

use crate::Feed;

const INDEX: &str = include_str!("../page/index.html");

/// The page's own modules. The last one starts the page.
const MODULES: [(&str, &str); 50] = [
    ("attacks.js", include_str!("../page/attacks.js")),
    ("block-tree.js", include_str!("../page/block-tree.js")),
    ("branches.js", include_str!("../page/branches.js")),
    ("chain.js", include_str!("../page/chain.js")),
    ("devnet.js", include_str!("../page/devnet.js")),
    ("diagram.js", include_str!("../page/diagram.js")),
    ("dom.js", include_str!("../page/dom.js")),
    ("era.js", include_str!("../page/era.js")),
    ("explorer.js", include_str!("../page/explorer.js")),
    ("explorer-address.js", include_str!("../page/explorer-address.js")),
    ("explorer-blocks.js", include_str!("../page/explorer-blocks.js")),
    ("explorer-find.js", include_str!("../page/explorer-find.js")),
    ("explorer-mempool.js", include_str!("../page/explorer-mempool.js")),
    ("explorer-parts.js", include_str!("../page/explorer-parts.js")),
    ("explorer-transaction.js", include_str!("../page/explorer-transaction.js")),
    ("facts.js", include_str!("../page/facts.js")),
    ("faults.js", include_str!("../page/faults.js")),
    ("graph.js", include_str!("../page/graph.js")),
    ("keys.js", include_str!("../page/keys.js")),
    ("lanes.js", include_str!("../page/lanes.js")),
    ("layout.js", include_str!("../page/layout.js")),
    ("lecture.js", include_str!("../page/lecture.js")),
    ("links.js", include_str!("../page/links.js")),
    ("logs.js", include_str!("../page/logs.js")),
    ("lookup.js", include_str!("../page/lookup.js")),
    ("messages.js", include_str!("../page/messages.js")),
    ("model.js", include_str!("../page/model.js")),
    ("moment.js", include_str!("../page/moment.js")),
    ("narration.js", include_str!("../page/narration.js")),
    ("network.js", include_str!("../page/network.js")),
    ("node.js", include_str!("../page/node.js")),
    ("payments.js", include_str!("../page/payments.js")),
    ("picture.js", include_str!("../page/picture.js")),
    ("progress.js", include_str!("../page/progress.js")),
    ("protocol-story.js", include_str!("../page/protocol-story.js")),
    ("ring.js", include_str!("../page/ring.js")),
    ("route.js", include_str!("../page/route.js")),
    ("search.js", include_str!("../page/search.js")),
    ("session.js", include_str!("../page/session.js")),
    ("spacetime.js", include_str!("../page/spacetime.js")),
    ("split.js", include_str!("../page/split.js")),
    ("spread.js", include_str!("../page/spread.js")),
    ("story.js", include_str!("../page/story.js")),
    ("switch.js", include_str!("../page/switch.js")),
    ("time.js", include_str!("../page/time.js")),
    ("timeline.js", include_str!("../page/timeline.js")),
    ("waves.js", include_str!("../page/waves.js")),
    ("weights.js", include_str!("../page/weights.js")),
    ("words.js", include_str!("../page/words.js")),
    ("main.js", include_str!("../page/main.js")),
];

/// Libraries, as they were released, in the order in which they must be loaded.
const LIBRARIES: [(&str, &str); 5] = [
    ("d3-dispatch.js", include_str!("../page/vendor/d3-dispatch.min.js")),
    ("d3-quadtree.js", include_str!("../page/vendor/d3-quadtree.min.js")),
    ("d3-timer.js", include_str!("../page/vendor/d3-timer.min.js")),
    ("d3-force.js", include_str!("../page/vendor/d3-force.min.js")),
    ("uplot.js", uplot::SCRIPT),
];

const STYLES: [(&str, &str); 3] = [
    ("uplot.css", uplot::STYLE),
    ("page.css", include_str!("../page/page.css")),
    ("explorer.css", include_str!("../page/explorer.css")),
];

const LICENCES: [&str; 2] = [include_str!("../page/vendor/LICENSE"), uplot::LICENCE];

/// The content security policy of the served page: only its own files, and no markup from strings.
pub(crate) const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                                 connect-src 'self'; img-src data:; base-uri 'none'; form-action \
                                 'none'; frame-ancestors 'none'; require-trusted-types-for \
                                 'script'";

/// The page as the server sends it. Only a live one offers commands.
pub(crate) fn index(is_live: bool) -> String {
    fill(html! {
        @if is_live { meta name="live" content="true"; }
        (links(|name, _| name.to_owned()))
    })
}

/// The media type and the content of one of the page's files.
pub(crate) fn file(name: &str) -> Option<(&'static str, &'static str)> {
    let (_, content) =
        MODULES.iter().chain(&LIBRARIES).chain(&STYLES).find(|(known, _)| *known == name)?;
    Some((media_type(name), content))
}

/// A page that plays a recording, and needs neither a server nor other files.
pub fn export(feed: &Feed) -> String {
    let nonce = crate::server::random_token();
    let policy = format!(
        "default-src 'none'; script-src 'nonce-{nonce}' data:; style-src data:; img-src data:; \
         base-uri 'none'; form-action 'none'"
    );
    let licences = format!("<!--\nd3 and uPlot:\n{}-->", LICENCES.join("\n"));
    // A module at a data URL has no neighbours, so it imports the others by names that the import
    // map resolves.
    let url = |name: &str, content: &str| data_url(name, &content.replace("from \"./", "from \""));
    let imports: serde_json::Map<_, _> =
        MODULES.iter().map(|(name, code)| ((*name).to_owned(), url(name, code).into())).collect();
    let import_map = serde_json::json!({ "imports": imports }).to_string();
    let records = escape::script(&feed.text());
    fill(html! {
        meta http-equiv="Content-Security-Policy" content=(policy);
        (PreEscaped(licences))
        script type="importmap" nonce=(nonce) { (PreEscaped(import_map)) }
        (links(url))
        script type="application/x-ndjson" id="recording" { (PreEscaped(records)) }
    })
}

fn fill(head: Markup) -> String {
    INDEX.replacen("<!-- files -->", &head.into_string(), 1)
}

/// The elements that load the page's files. `url` returns the address of a file with this name and
/// content.
fn links(url: impl Fn(&str, &str) -> String) -> Markup {
    let [.., (main_name, main_code)] = MODULES;
    html! {
        @for (name, text) in STYLES { link rel="stylesheet" href=(url(name, text)); }
        @for (name, code) in LIBRARIES { script defer src=(url(name, code)) {} }
        script type="module" src=(url(main_name, main_code)) {}
    }
}

fn media_type(name: &str) -> &'static str {
    if STYLES.iter().any(|(style, _)| *style == name) {
        "text/css;charset=utf-8"
    } else {
        "text/javascript;charset=utf-8"
    }
}

fn data_url(name: &str, content: &str) -> String {
    let mut url = format!("data:{},", media_type(name));
    for byte in content.bytes() {
        if byte.is_ascii_alphanumeric() || b"()*+,-./:;=[]_{}".contains(&byte) {
            url.push(byte.into());
        } else {
            write!(url, "%{byte:02x}").expect("a string takes any text");
        }
    }
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_end_the_recording_in_an_exported_page() {
        let page = export(&Feed::with_header(r#"{"name":"</script><!--"}"#.into()));
        assert!(page.contains(r#"id="recording">{"name":"\u003c/script>\u003c!--"}"#));
    }
}
