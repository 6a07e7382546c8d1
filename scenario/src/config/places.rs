//! The places of a scenario: nodes with a region, bandwidths, links or processors of their own.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::Rng;
use synod_sim::model::{Graph, LinkModel, Place, Processor, Rate};

use super::{PeerSelection, Scenario, ScenarioError};

/// Nodes that differ from the others. A node can be in several places; where they set the same
/// field, the last one applies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct PlaceConfig {
    /// The name in reports, such as `pools`.
    pub name: String,
    /// The nodes in this place.
    pub peers: PeerSelection,
    /// One of the regions of `links.regions`, such as `europe`. By default, each node has a random
    /// one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The uplink bandwidth of each of these nodes. By default that of `links`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Rate>,
    /// The downlink bandwidth of each of these nodes. By default that of `links`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub download: Option<Rate>,
    /// The number of links from each of these nodes to random peers, in addition to the topology.
    #[serde(default)]
    pub links: u32,
    /// Whether these nodes are all linked to each other, in addition to the topology.
    #[serde(default)]
    pub complete: bool,
    /// The processor of each of these nodes. By default the scenario's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processor: Option<Processor>,
}

impl Scenario {
    /// Checks what depends on no other file.
    pub(super) fn check_places(&self) -> Result<(), ScenarioError> {
        let check = |processor: Option<Processor>| {
            processor
                .iter()
                .try_for_each(Processor::check)
                .map_err(|error| ScenarioError::model("processor", error))
        };
        check(self.processor)?;
        for (index, place) in self.places.iter().enumerate() {
            let within = |error: ScenarioError| error.within(&format!("places[{index}]"));
            check(place.processor).map_err(within)?;
            place.peers.draw(self.peers, self.seed, "peers").map_err(within)?;
            if place.links >= self.peers {
                let expected = format!("fewer than the {} nodes", self.peers);
                return Err(within(ScenarioError::field("links", expected, place.links)));
            }
            if let Some(region) = place.region.as_ref().filter(|_| self.links.regions.is_none()) {
                return Err(within(ScenarioError::field(
                    "region",
                    "none without `links.regions`",
                    region,
                )));
            }
        }
        Ok(())
    }

    /// Adds the places to the topology and the links of a run.
    pub(crate) fn place_peers(
        &self,
        seed: u64,
        mut graph: Graph,
        links: LinkModel,
    ) -> Result<(Graph, LinkModel), ScenarioError> {
        let all = |processor| Place {
            peers: (0..graph.peer_count()).collect(),
            processor: Some(processor),
            ..Place::default()
        };
        let mut places = Vec::from_iter(self.processor.map(all));
        for (index, config) in self.places.iter().enumerate() {
            let field = format!("places[{index}]");
            let place =
                config.place(self.peers, seed, &links).map_err(|error| error.within(&field))?;
            if config.links > 0 || config.complete {
                let rng = Rng::new(seed, index as u64, "links of a place");
                let further = config.further_links(&place.peers, self.peers, rng);
                graph = graph
                    .with_links(further)
                    .map_err(|error| ScenarioError::model(&field, error))?;
            }
            places.push(place);
        }
        for processor in places.iter_mut().filter_map(|place| place.processor.as_mut()) {
            *processor = self.chain.signatures.price(*processor);
        }
        Ok((graph, links.with_places(places)))
    }
}

impl PlaceConfig {
    fn place(&self, peers: u32, seed: u64, links: &LinkModel) -> Result<Place, ScenarioError> {
        let regions = links.regions().into_iter().flat_map(|regions| &regions.regions);
        let names: Vec<&str> = regions.map(|region| region.name.as_str()).collect();
        let index_of = |name: &String| {
            let index = names
                .iter()
                .position(|known| known.eq_ignore_ascii_case(name))
                .map(|index| index as u8);
            index.ok_or_else(|| {
                ScenarioError::field("region", format!("one of {}", names.join(", ")), name)
            })
        };
        Ok(Place {
            peers: self.peers.draw(peers, seed, "peers")?.into_iter().map(|peer| peer.0).collect(),
            region: self.region.as_ref().map(index_of).transpose()?,
            upload: self.upload,
            download: self.download,
            processor: self.processor,
        })
    }

    fn further_links<'a>(
        &self,
        own: &'a [u32],
        peers: u32,
        mut rng: Rng,
    ) -> impl Iterator<Item = (u32, u32)> + 'a {
        let count = self.links as usize;
        let linked = if self.complete { own } else { &[] };
        let mut others: Vec<u32> = (0..peers).collect();
        let random = own.iter().flat_map(move |&peer| {
            // A partial shuffle (Fisher and Yates). It draws one more node, in case that this node
            // is among them.
            for index in 0..=count {
                others.swap(index, index + rng.below(u64::from(peers) - index as u64) as usize);
            }
            let drawn = others[..=count].iter().filter(|other| **other != peer).take(count);
            drawn.map(|&other| (peer, other)).collect::<Vec<_>>()
        });
        let mutual = (0..linked.len())
            .flat_map(move |last| linked[..last].iter().map(move |&other| (linked[last], other)));
        random.chain(mutual)
    }
}
