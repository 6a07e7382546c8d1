//! Lists what the searches of `synod find` have received, and says which of it was fetched.

use std::collections::{BTreeMap, BTreeSet};

use synod_node::api::types::ItemInfo;
use synod_text::list;

use super::ModeResult;
use crate::shell::{Shell, render, short};

/// A row for each content and name, unless all searches have the same single hit.
pub(super) fn table(
    shell: Shell,
    rows: &[ModeResult],
    peer_names: &BTreeMap<String, String>,
) -> Option<String> {
    let mut items: BTreeMap<_, Sources<'_>> = BTreeMap::new();
    for ModeResult { result, .. } in rows {
        for hit in &result.hits {
            let sources = items.entry((&hit.item.name, hit.item.hash, hit.item.bytes)).or_default();
            sources.providers.insert(peer_names.get(&hit.holder).unwrap_or(&hit.holder));
            sources.modes.insert(result.mode.label());
        }
    }
    if items.values().map(|sources| sources.providers.len()).sum::<usize>() < 2 {
        return None;
    }
    let mut table = shell.table(&["NAME", "HASH", "#BYTES", "PROVIDERS", "FOUND BY"]);
    for ((name, hash, bytes), Sources { providers, modes }) in items {
        let mut providers = Vec::from_iter(providers);
        // peer9 comes before peer10.
        providers.sort_by_key(|name| (name.len(), *name));
        let is_in_all = rows.len() > 1 && modes.len() == rows.len();
        let modes = if is_in_all { "all".to_owned() } else { Vec::from_iter(modes).join(", ") };
        table.add_row([name.clone(), short(hash), bytes.to_string(), providers.join(", "), modes]);
    }
    Some(render(&table))
}

/// Who has an item, and which searches have found it.
#[derive(Default)]
struct Sources<'a> {
    providers: BTreeSet<&'a str>,
    modes: BTreeSet<&'static str>,
}

/// A line for each content that was fetched. It has the hash if there was a choice.
pub(super) fn fetched_lines(rows: &[ModeResult]) -> Vec<String> {
    let mut fetched: Vec<(&ItemInfo, Vec<&str>)> = Vec::new();
    for row in rows {
        let Some(done) = row.fetched.as_ref().filter(|it| it.failure.is_none()) else { continue };
        // The latest goes to the end, because each fetch replaces the file of `--out`.
        let earlier = fetched.iter().position(|(item, _)| item.hash == done.item.hash);
        let mut modes = earlier.map(|position| fetched.remove(position).1).unwrap_or_default();
        modes.push(row.result.mode.label());
        fetched.push((&done.item, modes));
    }
    let hits = rows.iter().flat_map(|row| &row.result.hits).map(|hit| hit.item.hash);
    let contents = BTreeSet::from_iter(hits.chain(fetched.iter().map(|(item, _)| item.hash))).len();
    let mut lines = Vec::new();
    for (item, modes) in &fetched {
        let mut what = item.name.clone();
        if contents > 1 {
            what += &format!(" ({})", short(item.hash));
        }
        if fetched.len() > 1 {
            what += &format!(" by {}", list(modes, "and"));
        }
        lines.push(format!("fetched {what}: {} bytes, the hash is valid", item.bytes));
    }
    if contents > 1 && !fetched.is_empty() {
        let out = if fetched.len() > 1 { ", and --out gets the one fetched last" } else { "" };
        lines.push(format!("{contents} contents match{out}; search for a hash to choose one"));
    }
    lines
}
