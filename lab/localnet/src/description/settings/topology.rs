//! The setting `topology`.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_machine::Rng;
use synod_scenario::{input, network};
use synod_sim::model::{Graph, ModelError, Topology};

use crate::error::LocalnetError;

/// The links between the nodes that a network is created with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Written", into = "Written")]
pub struct TopologySetting(Topology);

/// The setting in a file.
#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a shape, the path of an edge list, or pairs of nodes")]
enum Written {
    Links(Vec<[u32; 2]>),
    Text(String),
}

impl TopologySetting {
    /// Replaces the path of an edge list, which is relative to `folder`, by the list's links.
    /// Returns the warnings about the file.
    pub fn read_file(&mut self, folder: &Path, nodes: usize) -> Result<Vec<String>, LocalnetError> {
        if !matches!(self.0, Topology::File { .. }) {
            return Ok(Vec::new());
        }
        let read = |path: &str| input::read_data(&folder.join(path));
        let (graph, warnings) = network::graph(&self.0, nodes as u32, &mut rng(), read)
            .map_err(|error| self.error(&error, nodes))?;
        self.0 = Topology::List { links: graph.links().map(<[u32; 2]>::from).collect() };
        Ok(warnings)
    }

    pub(crate) const fn is_complete(&self) -> bool {
        matches!(self.0, Topology::Complete {})
    }

    pub(super) fn graph(&self, nodes: usize) -> Result<Graph, LocalnetError> {
        self.0.build(nodes as u32, &mut rng()).map_err(|error| self.error(&error, nodes))
    }

    fn error(&self, error: &ModelError, nodes: usize) -> LocalnetError {
        let message = match self.0 {
            Topology::File { .. } => format!(
                "`--topology`: {error}. An edge list has the nodes 0 to {} for `--nodes {nodes}`; \
                 the shapes are {SHAPES}",
                nodes.saturating_sub(1)
            ),
            _ => format!("`--topology {self}` does not fit `--nodes {nodes}`: {error}"),
        };
        LocalnetError::InvalidRequest { message }
    }
}

const SHAPES: &str = "line, ring, star, complete and random:DEGREE";

/// A random topology is the same in every network of its size, so that runs can be compared.
fn rng() -> Rng {
    Rng::new(1, 0, "topology")
}

impl FromStr for TopologySetting {
    type Err = &'static str;

    /// A text that names no shape is the path of an edge list.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let word = text.trim().to_lowercase();
        Ok(Self(match word.split_once(':').unwrap_or((&word, "")) {
            ("complete", "") => Topology::Complete {},
            ("line", "") => Topology::Line {},
            ("random", degree) => Topology::RandomRegular {
                degree: degree.trim().parse().or(Err("expected a degree, such as random:4"))?,
            },
            ("ring", "") => Topology::Ring { neighbours: 1 },
            ("star", "") => Topology::Star {},
            _ => Topology::File { path: text.to_owned() },
        }))
    }
}

impl fmt::Display for TopologySetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Topology::Complete {} => f.write_str("complete"),
            Topology::File { path } => f.write_str(path),
            Topology::Line {} => f.write_str("line"),
            Topology::List { links } => {
                write!(f, "a list of {}", synod_text::counted(links.len(), "link"))
            }
            Topology::RandomRegular { degree } => write!(f, "random:{degree}"),
            Topology::Ring { .. } => f.write_str("ring"),
            Topology::ScaleFree { .. } => unreachable!("no setting names this topology"),
            Topology::Star {} => f.write_str("star"),
        }
    }
}

impl TryFrom<Written> for TopologySetting {
    type Error = &'static str;

    fn try_from(written: Written) -> Result<Self, Self::Error> {
        match written {
            Written::Links(links) => Ok(Self(Topology::List { links })),
            Written::Text(text) => text.parse(),
        }
    }
}

impl From<TopologySetting> for Written {
    fn from(setting: TopologySetting) -> Self {
        match setting.0 {
            Topology::List { links } => Self::Links(links),
            _ => Self::Text(setting.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::OverlayKind;

    use crate::description::NodeId;
    use crate::description::settings::{Gossip, Settings};

    fn settings(text: &str) -> Settings {
        let text = format!("nodes = 4\ngossip = 'flood'\n{text}");
        toml::from_str(&text).expect("the settings can be read")
    }

    #[test]
    fn each_shape_gives_the_first_node_its_neighbours_and_is_written_as_it_was_read() {
        let table: [(&str, &[usize]); 6] = [
            ("'line'", &[1]),
            ("'Ring'", &[1, 3]),
            ("'star'", &[1, 2, 3]),
            ("'complete'", &[1, 2, 3]),
            ("'random:3'", &[1, 2, 3]),
            ("[[2, 0], [2, 1], [1, 3]]", &[2]),
        ];
        for (value, expected) in table {
            let settings = settings(&format!("topology = {value}"));
            let description = settings.describe().expect(value);
            let expected = expected.iter().copied().map(NodeId).collect();
            assert_eq!(description.nodes[NodeId(0)].neighbours, Some(expected), "{value}");
            let text = toml::to_string(&description.settings()).expect("settings are TOML");
            assert_eq!(toml::from_str::<Settings>(&text), Ok(settings), "{text}");
        }
    }

    #[test]
    fn a_topology_that_could_not_hold_is_refused() {
        let line = settings("topology = 'line'");
        let chord = vec![OverlayKind::Chord];
        for (wrong, cause) in [
            (settings("topology = 'random:4'"), "less than the number of nodes"),
            (settings("topology = [[0, 1], [2, 3]]"), "none to node 2"),
            (Settings { light: 2, ..line.clone() }, "peer4"),
            (settings("light = 1\ntopology = [[0, 1], [1, 3], [3, 2]]"), "peer3"),
            (Settings { gossip: Gossip::Gossipsub, dht: chord, ..line.clone() }, "gossipsub"),
        ] {
            let error = wrong.describe().expect_err(cause).to_string();
            assert!(error.contains(cause), "{error}");
        }
        assert!(Settings { light: 1, ..line.clone() }.describe().is_ok());
        assert!(line.check_change(&settings("topology = 'ring'")).is_err());
    }
}
