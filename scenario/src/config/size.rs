//! The sizes of a scenario that several fields determine together. They are computed and checked
//! before anything of that size is made.

use synod_sim::model::{LINKS_MAX, Topology};

use super::schedule::MOVES_MAX;
use super::{Scenario, ScenarioError};

impl Scenario {
    /// The number of links of the topology and the places. One that both have counts twice. An edge
    /// list is not read, and counts with the fewest links that connect the nodes.
    pub fn link_count(&self) -> u64 {
        let peers = u64::from(self.peers);
        let pairs = |peers: u64| peers * peers.saturating_sub(1) / 2;
        let of_topology = match self.topology {
            Topology::Complete {} => pairs(peers),
            Topology::File { .. } | Topology::Line {} | Topology::Star {} => {
                peers.saturating_sub(1)
            }
            Topology::List { ref links } => links.len() as u64,
            Topology::RandomRegular { degree } => peers * u64::from(degree) / 2,
            Topology::Ring { neighbours } => peers * u64::from(neighbours),
            Topology::ScaleFree { links } => peers * u64::from(links),
        };
        let of_places = self.places.iter().map(|place| {
            let own = place.peers.count(self.peers).min(peers);
            own * u64::from(place.links) + if place.complete { pairs(own) } else { 0 }
        });
        of_places.fold(of_topology, u64::saturating_add).min(pairs(peers))
    }

    pub(super) fn check_size(&self) -> Result<(), ScenarioError> {
        if !(1..=PEERS_MAX).contains(&self.peers) {
            return Err(ScenarioError::field("peers", format!("1 to {PEERS_MAX}"), self.peers));
        }
        if self.link_count() > LINKS_MAX {
            let expected = format!(
                "at most {LINKS_MAX} links in total (use fewer nodes or a sparser topology)"
            );
            return Err(ScenarioError::field("peers", expected, self.link_count()));
        }
        for (field, count, max) in [
            ("actions", self.actions.len(), ACTIONS_MAX),
            ("adversaries", self.adversaries.len(), ADVERSARIES_MAX),
            ("schedule", self.schedule.len(), MOVES_MAX),
            ("places", self.places.len(), PLACES_MAX),
        ] {
            if count > max {
                return Err(ScenarioError::field(field, format!("at most {max}"), count));
            }
        }
        let selections = [&self.absent, &self.light, &self.mining.miners]
            .into_iter()
            .chain(self.churn.iter().map(|churn| &churn.peers))
            .chain(self.actions.iter().flat_map(super::Action::selections))
            .chain(self.switches().map(|_| &super::PeerSelection::All))
            .chain(self.adversaries.iter().map(|adversary| &adversary.peers))
            .chain(self.places.iter().map(|place| &place.peers));
        let visited: u64 = selections.map(|selection| selection.visited(self.peers)).sum();
        if visited > SELECTED_PEERS_MAX {
            let expected = format!(
                "at most {SELECTED_PEERS_MAX} nodes in all selections together, where a random one \
                 counts as all nodes"
            );
            return Err(ScenarioError::field("peers", expected, visited));
        }
        Ok(())
    }
}

/// The maximum number of nodes. More would need more memory than usual machines have.
pub(crate) const PEERS_MAX: u32 = 1_000_000;
/// The maximum number of actions: enough for a trace of failures that a program has written.
const ACTIONS_MAX: usize = 200_000;
/// The maximum number of groups of Byzantine validators, of which there are 255 at most.
const ADVERSARIES_MAX: usize = 1_000;
/// Each place costs time in proportion to the size of the network.
const PLACES_MAX: usize = 1_000;
/// The maximum number of nodes in all selections. Their lists take 400 MB.
const SELECTED_PEERS_MAX: u64 = 100_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    const RING: &str = "topology = { kind = 'ring', neighbours = 1 }";

    fn text(fields: &str) -> String {
        format!("name = 'size'\nlinks.delay = '1 ms'\nstop.time = '1 s'\n{fields}")
    }

    fn unchecked(fields: &str) -> Scenario {
        toml::from_str(&text(fields)).expect("the fields exist")
    }

    fn refusal(scenario: &Scenario) -> String {
        scenario.check_size().err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn peers_and_links_are_allowed_up_to_their_limits() {
        let complete = "topology.kind = 'complete'";
        let place = format!("{RING}\nplaces = [{{ name = 'a', peers = 'all', complete = true }}]");
        let ring = "topology = { kind = 'ring', neighbours = 100 }";
        for (fields, peers, limit) in [
            (RING, 1_000_000, "1 to 1000000"),
            (complete, 10_000, "at most 50000000 links"),
            (&place, 10_000, "at most 50000000 links"),
            (ring, 500_000, "at most 50000000 links"),
        ] {
            let with = |peers: u32| refusal(&unchecked(&format!("peers = {peers}\n{fields}")));
            assert_eq!(with(peers), "");
            assert!(with(peers + 1).contains(limit), "{}", with(peers + 1));
        }
    }

    #[test]
    fn lists_are_allowed_up_to_their_limits() {
        let small = unchecked(&format!(
            "peers = 4\n{RING}\nactions = [{{ do = 'pause', at = '1 s', peers = 'all' }}]\n\
             adversaries = [{{ peers = [0], behaviour = 'silent' }}]\n\
             places = [{{ name = 'a', peers = [0] }}]"
        ));
        let with = |peers, actions, adversaries, places| {
            refusal(&Scenario {
                peers,
                actions: vec![small.actions[0].clone(); actions],
                adversaries: vec![small.adversaries[0].clone(); adversaries],
                places: vec![small.places[0].clone(); places],
                ..small.clone()
            })
        };
        assert_eq!(with(4, 200_000, 1_000, 1_000), "");
        assert_eq!(with(4, 200_001, 0, 0), "actions: expected at most 200000, got 200001");
        assert_eq!(with(4, 0, 1_001, 0), "adversaries: expected at most 1000, got 1001");
        assert_eq!(with(4, 0, 0, 1_001), "places: expected at most 1000, got 1001");
        // The miners are a selection, too.
        assert_eq!(with(1_000_000, 99, 0, 0), "");
        assert!(with(1_000_000, 99, 0, 1).ends_with("counts as all nodes, got 100000001"));
    }

    #[test]
    fn numbers_that_would_take_all_memory_or_time_are_refused() {
        let check = |fields: &str| {
            let parsed = Scenario::parse(&text(&format!("peers = 200\n{RING}\n{fields}")));
            parsed.err().map(|error| error.unplaced().to_string()).unwrap_or_default()
        };
        for (fields, allowed, refused, limit) in [
            ("chain.engine = { kind = 'pbft', validators = X }", "128", "129", "at most 128"),
            ("chain.engine = { kind = 'pos', minters = X }", "4", "100001", "at most 100000"),
            ("gossip = { kind = 'mesh', heartbeat = 'X ns' }", "1000", "999", "at least 1"),
            ("gossip = { kind = 'rumour', period = 'X ns' }", "1000", "999", "at least 1"),
            ("churn = { sessions = 'X ns', gaps = '1 ns' }", "1000", "998", "at least 1"),
            (
                "load = { from = '0 s', clients = { count = 1, retry = 'X ns' } }",
                "1000",
                "999",
                "at least 1",
            ),
        ] {
            assert_eq!(check(&fields.replace('X', allowed)), "");
            let error = check(&fields.replace('X', refused));
            assert!(error.contains(limit), "{fields}: {error}");
        }
    }
}
