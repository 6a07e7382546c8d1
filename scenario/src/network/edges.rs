//! The graph of an edge list, or its largest component.

use std::io;

use synod_tables::{Choices, edges, has_memory_for};

use synod_sim::model::{Graph, LINKS_MAX, ModelError};

/// The graph of a file, and the warnings about it. It must be connected, so that most truncated
/// files are noticed, unless the user chooses its largest component.
pub(super) fn build(
    name: &str,
    peers: u32,
    read: impl FnOnce(&str) -> io::Result<String>,
) -> Result<(Graph, Vec<String>), ModelError> {
    let (path, choices) = Choices::split(name);
    let text = read(path).map_err(|error| ModelError::file(path, &error))?;
    let with_offer = |reason: String| match largest_component(&text, choices) {
        Ok((graph, _)) => format!(
            "{reason}; to take the largest component, set `peers = {}` and write \
             `{}component=largest` behind the path",
            graph.peer_count(),
            if choices == Choices::NONE { '#' } else { ',' }
        ),
        Err(_) => reason,
    };
    let listed = match choices.get("component") {
        None => whole(&text, choices, peers).map_err(with_offer),
        Some("largest") => largest_component(&text, choices),
        Some(other) => Err(format!("expected `component=largest`, got `{other:.40}`")),
    };
    let (graph, warnings) = listed.map_err(|reason| ModelError::file(path, &reason))?;
    let count = graph.peer_count();
    if count != peers {
        let reason = format!("the largest component has {count} nodes; set `peers = {count}`");
        return Err(ModelError::file(path, &reason));
    }
    Ok((graph, warnings.iter().map(|warning| format!("{path}: {warning}")).collect()))
}

fn whole(text: &str, choices: Choices<'_>, peers: u32) -> Result<(Graph, Vec<String>), String> {
    let edges = read_edges(text, choices, peers)?;
    let graph = Graph::new(peers, &edges.links);
    graph.check_connected().map_err(|error| error.to_string())?;
    Ok((graph, edges.warnings))
}

/// Of equal components, the one with the lowest node is taken.
fn largest_component(text: &str, choices: Choices<'_>) -> Result<(Graph, Vec<String>), String> {
    let edges::Edges { mut links, mut warnings } = read_edges(text, choices, u32::MAX)?;
    let all = renumber(&mut links);
    let components = Graph::new(all, &links).components();
    let mut sizes = vec![0_u32; all as usize];
    components.iter().for_each(|component| sizes[*component as usize] += 1);
    let largest = (0..all).rev().max_by_key(|component| sizes[*component as usize]);
    links.retain(|(one, _)| Some(components[*one as usize]) == largest);
    let kept = renumber(&mut links);
    if kept < all {
        warnings.push(format!("took the largest component, which has {kept} of {all} nodes"));
    }
    Ok((Graph::new(kept, &links), warnings))
}

fn read_edges(text: &str, choices: Choices<'_>, peers: u32) -> Result<edges::Edges, String> {
    let edges =
        edges::read(text, choices, peers, LINKS_MAX as usize).map_err(|it| it.to_string())?;
    if !has_memory_for(edges.links.len() * LINK_BYTES) {
        return Err(format!("{} links do not fit into the memory", edges.links.len()));
    }
    Ok(edges)
}

/// The most that making a graph takes for a link. A run takes far more.
const LINK_BYTES: usize = 32;

/// Numbers the nodes from 0 without gaps, in their order. Returns how many there are.
fn renumber(links: &mut [(u32, u32)]) -> u32 {
    let mut nodes: Vec<u32> = links.iter().flat_map(|&(one, other)| [one, other]).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let number = |node: u32| nodes.partition_point(|other| *other < node) as u32;
    links.iter_mut().for_each(|link| *link = (number(link.0), number(link.1)));
    nodes.len() as u32
}
