//! `synod find --trace`: tells the hops of a search in the terms of its protocol.

use std::collections::BTreeSet;

use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_localnet::search::trace::{ChordEntry, Hop, Outcome, Reason, Trace, ring_share};
use synod_text::{counted, list};

use crate::cli::layout;
use crate::cli::overlay::{leading_bits, leading_digits, names_or_dash, ring_percent};
use crate::shell::{Shell, render};

/// The maximum number of nodes that are named for one answer. Kademlia's have up to 20.
const NAMED_MAX: usize = 3;

/// Formats a trace: a sentence, the hops, and what could not be seen.
pub(super) fn text(shell: Shell, mode: OverlayKind, trace: &Trace) -> String {
    let mut parts =
        vec![layout::wrap(shell, &format!("{}: {}", mode.label(), opening(mode, trace)))];
    let is_wave = |hop: &&Hop| mode == OverlayKind::Flood && hop.reason == Reason::Neighbour;
    let (waves, others): (Vec<&Hop>, Vec<&Hop>) = trace.hops.iter().partition(is_wave);
    if !waves.is_empty() {
        parts.push(waves_table(shell, waves));
    }
    if !others.is_empty() {
        parts.push(hops_table(shell, &others));
    }
    if !trace.unobserved.is_empty() {
        let nodes = list(&Vec::from_iter(&trace.unobserved), "and");
        parts.push(layout::wrap(shell, &format!("Down or not observed: {nodes}.")));
    }
    parts.join("\n\n")
}

fn opening(mode: OverlayKind, trace: &Trace) -> String {
    let searcher = &trace.searcher;
    let queries = || {
        trace.hops.iter().filter(|hop| matches!(hop.reason, Reason::Neighbour | Reason::Superpeer))
    };
    let spread = |noun| {
        let new = queries().filter(|hop| hop.outcome == Outcome::Arrived);
        let duplicates = queries().filter(|hop| hop.outcome == Outcome::Duplicate).count();
        format!(
            "{searcher}'s query reaches {} in {} ({}).",
            counted(new.map(|hop| &hop.to).collect::<BTreeSet<_>>().len(), noun),
            counted(queries().count(), "message"),
            counted(duplicates, "duplicate")
        )
    };
    let has = |reason| trace.hops.iter().any(|hop| hop.reason == reason);
    match mode {
        OverlayKind::KademliaLibp2p => format!(
            "libp2p hides the messages of its lookup, so only those to holders are shown. `--mode \
             {}` shows a whole lookup.",
            OverlayKind::KademliaLab.label()
        ),
        _ if trace.hops.is_empty() => format!("{searcher} sends no message."),
        OverlayKind::Chord => format!(
            "{searcher} looks up the key {}, which is {} of the ring ahead.",
            leading_digits(trace.key),
            ring_percent(ring_share(trace.searcher_id, trace.key))
        ),
        OverlayKind::Flood if has(Reason::Walk) => format!("{searcher} sends random walkers."),
        OverlayKind::Flood => spread("node"),
        OverlayKind::Index if has(Reason::Index) => format!("{searcher} asks the index."),
        OverlayKind::Index => format!("{searcher} has the index itself."),
        OverlayKind::KademliaLab => format!(
            "{searcher} looks up the key {}, with a common prefix of {}.",
            leading_bits(trace.key),
            counted(trace.searcher_id.shared_prefix(trace.key), "bit")
        ),
        OverlayKind::Other(_) => format!("{searcher} searches with the plugin's own messages."),
        OverlayKind::Superpeer => spread("superpeer"),
    }
}

/// A row for each node that has passed a query on.
fn waves_table(shell: Shell, mut hops: Vec<&Hop>) -> String {
    let mut header = vec!["#WAVE", "#AT MS", "#TOOK MS", "FROM", "NEW TO", "DUPLICATE TO"];
    let mut outcomes = vec![Outcome::Arrived, Outcome::Duplicate];
    if hops.iter().any(|hop| hop.outcome == Outcome::Unseen) {
        header.push("NOT SEEN AT");
        outcomes.push(Outcome::Unseen);
    }
    let mut table = shell.table(&header);
    // An expanding ring floods again and again, and each flood begins with a first wave.
    for flood in hops.chunk_by_mut(|last, next| next.hop != Some(1) || last.at_ms == next.at_ms) {
        flood.sort_by_key(|hop| hop.hop);
    }
    for copies in hops.chunk_by(|one, other| one.from == other.from && one.at_ms == other.at_ms) {
        let took_ms = copies.iter().filter_map(|hop| hop.took_ms).reduce(f64::max);
        let mut row = first_cells(copies[0], took_ms);
        for outcome in &outcomes {
            let alike = copies.iter().filter(|hop| hop.outcome == *outcome);
            row.push(names_or_dash(alike.map(|hop| hop.to.clone()).collect()));
        }
        table.add_row(row);
    }
    render(&table)
}

fn hops_table(shell: Shell, hops: &[&Hop]) -> String {
    let mut table = shell.table(&["#HOP", "#AT MS", "#TOOK MS", "FROM", "TO", "WHY", "RESULT"]);
    for hop in hops {
        let mut row = first_cells(hop, hop.took_ms);
        row.extend([hop.to.clone(), why(&hop.reason), result(hop)]);
        table.add_row(row);
    }
    render(&table)
}

fn first_cells(hop: &Hop, took_ms: Option<f64>) -> Vec<String> {
    vec![
        hop.hop.map_or("-".to_owned(), |hop| hop.to_string()),
        format!("{:.1}", hop.at_ms),
        took_ms.map_or("-".to_owned(), |took_ms| format!("{took_ms:.1}")),
        hop.from.clone(),
    ]
}

fn why(reason: &Reason) -> String {
    match reason {
        Reason::Bucket { via, bucket, common_prefix } => {
            let entry = bucket.map_or("contact".to_owned(), |bucket| format!("bucket {bucket}"));
            let prefix = common_prefix.map(|bits| format!(", common prefix {bits}"));
            format!("{via}'s {entry}{}", prefix.unwrap_or_default())
        }
        Reason::Cache => "to cache the record".to_owned(),
        Reason::Check => "may the walker go on?".to_owned(),
        Reason::Hit { holders } if holders.is_empty() => "no hit at this superpeer".to_owned(),
        Reason::Hit { holders } => format!("hit at {}", some_of(holders)),
        Reason::Holder => "named as a holder".to_owned(),
        Reason::Index => "server of the index".to_owned(),
        Reason::Neighbour => "neighbouring superpeer".to_owned(),
        Reason::Plugin { kind } => kind.clone(),
        Reason::Replica { .. } => "successor of the key".to_owned(),
        Reason::Ring { via, entry, left } => {
            let entry = entry.map_or("choice".to_owned(), chord_entry);
            let left = left.map(|share| format!(", {} left", ring_percent(share)));
            format!("{via}'s {entry}{}", left.unwrap_or_default())
        }
        Reason::Superpeer => "the leaf's superpeer".to_owned(),
        Reason::Walk => "random neighbour".to_owned(),
    }
}

/// Names a finger by the share of the ring that it spans at least.
fn chord_entry(entry: ChordEntry) -> String {
    match entry {
        ChordEntry::Finger(number) => {
            let halvings = Id::BITS + 1 - number;
            match 1_u16.checked_shl(halvings) {
                Some(parts) => format!("finger +1/{parts}"),
                None => format!("finger +1/2^{halvings}"),
            }
        }
        ChordEntry::Successor(place) => format!("successor {place}"),
    }
}

fn result(hop: &Hop) -> String {
    match &hop.outcome {
        Outcome::Answered { nodes, results } => answer(&hop.reason, nodes, *results),
        Outcome::Arrived => "arrived".to_owned(),
        Outcome::Duplicate => "duplicate".to_owned(),
        Outcome::Unanswered => "no answer".to_owned(),
        Outcome::Unseen => "not seen to arrive".to_owned(),
    }
}

fn answer(reason: &Reason, nodes: &[String], results: usize) -> String {
    match (reason, results) {
        (Reason::Bucket { .. } | Reason::Ring { .. }, 0) if !nodes.is_empty() => {
            format!("try {}", some_of(nodes))
        }
        (Reason::Bucket { .. } | Reason::Replica { .. }, _) => counted(results, "record"),
        (Reason::Cache, 0) => "refused".to_owned(),
        (Reason::Cache, _) => "stored".to_owned(),
        (Reason::Check, 0) => "go on".to_owned(),
        (Reason::Check, _) => "stop".to_owned(),
        (Reason::Index, 1..) => format!("hit at {}", some_of(nodes)),
        (Reason::Ring { .. }, 0) => "knows no way".to_owned(),
        (Reason::Ring { .. }, _) => format!("key is at {}", some_of(nodes)),
        _ => counted(results, "item"),
    }
}

fn some_of(nodes: &[String]) -> String {
    match nodes.len().saturating_sub(NAMED_MAX) {
        0 => nodes.join(" "),
        more => format!("{} and {more} more", nodes[..NAMED_MAX].join(" ")),
    }
}
