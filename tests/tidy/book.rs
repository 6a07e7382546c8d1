//! Rules for the book in `docs/` that need no mdBook. `tests/book.test.mjs` checks the built book.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use pulldown_cmark::{Event, Parser, Tag};

use crate::{our_files, root};

/// mdBook leaves out a page that the summary does not list, and says nothing.
#[test]
fn the_summary_lists_exactly_the_pages_of_the_book() {
    let docs = root().join("docs");
    let summary = docs.join("SUMMARY.md");
    // The decisions are for contributors, and are no part of the book.
    let decisions = docs.join("decisions");
    let pages: BTreeSet<PathBuf> = our_files("md")
        .into_iter()
        .map(|(path, _)| path)
        .filter(|path| path.starts_with(&docs) && !path.starts_with(&decisions) && *path != summary)
        .collect();

    let text = fs::read_to_string(&summary).expect("the file can be read");
    let mut listed = BTreeSet::new();
    for event in Parser::new(&text) {
        if let Event::Start(Tag::Link { dest_url, .. }) = event {
            listed.insert(docs.join(&*dest_url));
        }
    }

    let unlisted: Vec<&PathBuf> = pages.difference(&listed).collect();
    assert!(unlisted.is_empty(), "add these pages to docs/SUMMARY.md: {unlisted:#?}");
    let missing: Vec<&PathBuf> = listed.difference(&pages).collect();
    assert!(missing.is_empty(), "docs/SUMMARY.md lists pages that do not exist: {missing:#?}");
}
