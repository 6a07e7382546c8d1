//! A node's log: one line for each event, in which a devnet's nodes have their names.

use std::collections::BTreeMap;

use synod_text::escape;
use tokio::sync::watch;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::debug_fn;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The names of nodes by their peer ids.
type Names = BTreeMap<String, String>;

/// Writes the log to standard error from now on. Returns the sender of later names.
pub(super) fn start(color: bool, names: Names) -> watch::Sender<Names> {
    let (sender, names) = watch::channel(names);
    let fields = debug_fn(move |line, field, value| {
        if field.name() != "message" {
            write!(line, "{field}=")?;
        }
        let mut text = format!("{value:?}");
        // With this field, libp2p tells the node's own id.
        if field.name() != "local_peer_id" {
            text = with_names(&text, &names.borrow());
        }
        // Fields can have the text of other nodes, which must not add lines to the log.
        line.write_str(&escape::line(&text))
    });
    let lines = tracing_subscriber::fmt::layer()
        .fmt_fields(fields.delimited(" "))
        .with_ansi(color)
        // Otherwise a line that does not fit on the disk makes its thread panic.
        .log_internal_errors(false)
        .with_writer(std::io::stderr);
    tracing_subscriber::registry().with(lines).with(log_levels()).init();
    sender
}

/// The levels that `RUST_LOG` sets, for example `info,synod_node=debug`. Without valid levels,
/// `info`.
fn log_levels() -> Targets {
    let levels = std::env::var("RUST_LOG").ok().filter(|levels| !levels.is_empty());
    let levels = levels.and_then(|levels| levels.parse().ok());
    levels.unwrap_or_else(|| Targets::new().with_default(LevelFilter::INFO))
}

/// Replaces peer ids by names, except in addresses, which would no longer be valid.
fn with_names(text: &str, names: &Names) -> String {
    let ends_word = |c: char| !c.is_ascii_alphanumeric() && c != '/';
    let mut named = String::with_capacity(text.len());
    for piece in text.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        named += names.get(word).map_or(word, String::as_str);
        named += &piece[word.len()..];
    }
    named
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_ids_become_names_but_not_in_addresses() {
        let names = Names::from([("12D3a".to_owned(), "peer6".to_owned())]);
        for (text, expected) in [
            ("12D3a", "peer6"),
            ("Some(PeerId(\"12D3a\")) … 12D3ab", "Some(PeerId(\"peer6\")) … 12D3ab"),
            ("/tcp/1/p2p/12D3a", "/tcp/1/p2p/12D3a"),
        ] {
            assert_eq!(with_names(text, &names), expected);
        }
    }
}
