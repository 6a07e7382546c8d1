//! `--trace` of `tx send`, `tx submit` and `mine`: prints how an item has spread, as a tree.

use clap::Args;
use serde::Serialize;
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::spread::{Arrival, Item, Source, Spread, Tracer};
use synod_text::{counted, escape, list};

use super::context::Context;
use super::layout;
use super::signals::unless_interrupted;
use crate::error::CommandError;
use crate::shell::Shell;

/// The option that asks for a trace.
#[derive(Debug, Args)]
pub(super) struct TraceArg {
    /// Trace the gossip: show arrival times, senders and duplicates
    #[arg(long)]
    pub(super) trace: bool,
}

impl TraceArg {
    /// With `--trace`, begins to observe `first` and all nodes that answer.
    pub(super) async fn begin(
        &self,
        context: &Context,
        first: &ReachablePeer,
    ) -> Result<Option<Tracer>, CommandError> {
        if !self.trace {
            return Ok(None);
        }
        unless_interrupted(async {
            // A node given by its address can be traced without a network directory.
            let all = context.reachable().await.unwrap_or_default();
            Ok(Some(Tracer::begin(context.network().ok().as_ref(), first, all).await?))
        })
        .await
    }
}

/// The trace of an item, if one was asked for.
#[derive(Default, Serialize)]
pub(super) struct Trace {
    #[serde(rename = "trace", skip_serializing_if = "Option::is_none")]
    spread: Option<Spread>,
    /// What has happened at the origin.
    #[serde(skip)]
    beginning: &'static str,
}

impl Trace {
    /// Waits until the item has stopped spreading.
    pub(super) async fn follow(shell: Shell, tracer: Option<Tracer>, item: Item) -> Self {
        let Some(tracer) = tracer else { return Self::default() };
        let spinner = shell.spinner("tracing");
        let spread = tracer.follow(item).await;
        spinner.finish_and_clear();
        let beginning = match item {
            Item::Block(_) => "made",
            Item::Transaction(_) => "submitted",
        };
        Self { spread: Some(spread), beginning }
    }

    /// The command's own `text`, after the trace. Scripts read an id from its last line.
    pub(super) fn before(&self, shell: Shell, text: String) -> String {
        let Some(spread) = &self.spread else { return text };
        let mut lines = self.tree(&spread.arrivals);
        lines.push(layout::wrap(shell, &summary(spread)));
        format!("{}\n\n{text}", lines.join("\n"))
    }

    /// A line for each node, below the one from which it got the item.
    fn tree(&self, arrivals: &[Arrival]) -> Vec<String> {
        let mut rows = Vec::new();
        // Without a known way from the origin, a node has no place in its tree.
        for root in arrivals.iter().filter(|it| it.hops.is_none_or(|hops| hops == 0)) {
            rows.push((escape::line(&root.node).into_owned(), root));
            add_children(&mut rows, arrivals, root, "");
        }
        let width = |(label, arrival): &(String, &Arrival)| {
            label.chars().count() + format!(" {:.1}", arrival.at_ms).len()
        };
        let widest = rows.iter().map(width).max().unwrap_or_default();
        let line = |(label, arrival): &(String, &Arrival)| {
            let rest = widest - label.chars().count();
            format!("{label}{:>rest$.1} ms  {}", arrival.at_ms, self.remarks(arrival))
        };
        rows.iter().map(line).collect()
    }

    fn remarks(&self, arrival: &Arrival) -> String {
        let mut remarks = vec![match (&arrival.source, arrival.hops) {
            (Source::Message { .. }, Some(hops)) => format!("hop {hops}"),
            (Source::Message { from, .. }, None) => format!("from {}", escape::line(from)),
            (Source::Origin, _) => self.beginning.to_owned(),
            (Source::Unknown, _) => "had it, from no single message".to_owned(),
        }];
        if let Source::Message { kind, is_included: true, .. } = &arrival.source {
            remarks.push(format!("within {}", escape::line(kind)));
        }
        if arrival.duplicates > 0 {
            remarks.push(counted(arrival.duplicates, "duplicate"));
        }
        if arrival.is_refused {
            remarks.push("refused as a double spend".to_owned());
        }
        remarks.join(", ")
    }
}

fn add_children<'a>(
    rows: &mut Vec<(String, &'a Arrival)>,
    arrivals: &'a [Arrival],
    parent: &Arrival,
    indent: &str,
) {
    let is_child = |it: &&Arrival| {
        it.hops.is_some()
            && matches!(&it.source, Source::Message { from, .. } if *from == parent.node)
    };
    let mut children = arrivals.iter().filter(is_child).peekable();
    while let Some(child) = children.next() {
        let (branch, below) = if children.peek().is_some() { ('├', '│') } else { ('└', ' ') };
        rows.push((format!("{indent}{branch} {}", escape::line(&child.node)), child));
        add_children(rows, arrivals, child, &format!("{indent}{below} "));
    }
}

fn summary(spread: &Spread) -> String {
    let Spread { arrivals, hides_duplicates, not_reached, unobserved } = spread;
    let last_ms = arrivals.last().map_or(0.0, |last| last.at_ms);
    let mut text = format!("It reached {} in {last_ms:.1} ms", counted(arrivals.len(), "node"));
    if *hides_duplicates {
        text += "; gossipsub does not report duplicates.";
    } else {
        let duplicates: usize = arrivals.iter().map(|it| it.duplicates).sum();
        text += &format!(", with {}.", counted(duplicates, "duplicate"));
    }
    for (label, nodes) in [("Not reached", not_reached), ("Unobserved", unobserved)] {
        if !nodes.is_empty() {
            text += &format!(" {label}: {}.", list(nodes, "and"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_stands_below_the_one_that_sent_it_the_item() {
        let arrival = |node: &str, at_ms, from: &str, hops, duplicates| Arrival {
            node: node.to_owned(),
            at_ms,
            source: match from {
                "" => Source::Origin,
                _ => {
                    Source::Message { from: from.into(), kind: "batch".into(), is_included: false }
                }
            },
            hops,
            duplicates,
            is_refused: false,
        };
        let arrivals = vec![
            arrival("peer1", 0.0, "", Some(0), 0),
            arrival("peer2", 5.8, "peer1", Some(1), 0),
            arrival("peer4", 6.0, "peer1", Some(1), 0),
            arrival("peer3", 11.9, "peer2", Some(2), 1),
            arrival("peer6", 20.0, "peer5", None, 0),
        ];
        let spread = Spread { arrivals, unobserved: vec!["peer5".to_owned()], ..Spread::default() };
        let trace = Trace { spread: Some(spread), beginning: "submitted" };
        let shell = Shell { json: false, terminal: false, color: false };
        let expected = [
            "peer1      0.0 ms  submitted",
            "├ peer2    5.8 ms  hop 1",
            "│ └ peer3 11.9 ms  hop 2, 1 duplicate",
            "└ peer4    6.0 ms  hop 1",
            "peer6     20.0 ms  from peer5",
            "It reached 5 nodes in 20.0 ms, with 1 duplicate. Unobserved: peer5.",
            "",
            "id",
        ];
        assert_eq!(trace.before(shell, "id".to_owned()), expected.join("\n"));
    }
}
