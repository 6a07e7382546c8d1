//! Makes the simulator's models of a network, with the tables that a user's files have.

mod edges;
mod regions;

use std::io;

use synod_machine::Rng;
use synod_sim::model::{Graph, LinkModel, Links, ModelError, Regions, Topology};
use synod_tables::Choices;

pub use self::regions::{built_in_names, built_in_regions};

/// The graph of a topology, and what its file has and is not used, such as a column. `read`
/// returns the text of a file.
pub fn graph(
    topology: &Topology,
    peers: u32,
    rng: &mut Rng,
    read: impl FnOnce(&str) -> io::Result<String>,
) -> Result<(Graph, Vec<String>), ModelError> {
    match topology {
        Topology::File { path } if peers > 0 => edges::build(path, peers, read),
        _ => Ok((topology.build(peers, rng)?, Vec::new())),
    }
}

/// Checks the links and compiles them for a run with this seed. `read` returns the text of a file,
/// and is not called for built-in regions.
pub fn link_model(
    links: &Links,
    seed: u64,
    read: impl FnOnce(&str) -> io::Result<String>,
) -> Result<LinkModel, ModelError> {
    links.compile_with(seed, |source| regions::read(source, links, read))
}

/// Whether these fields limit a bandwidth. Regions in TOML do, and bare latencies do not.
pub(crate) fn has_bandwidth(links: &Links) -> bool {
    let source = links.regions.as_deref().map(|source| Choices::split(source).0);
    let is_toml = |name: &str| Regions::builtin_text(name).is_some() || name.ends_with(".toml");
    links.upload.is_some() || links.download.is_some() || source.is_some_and(is_toml)
}

#[cfg(test)]
mod tests;
