//! The scenario that a network runs: the user's file, and its copy in the network's directory.

mod readings;

use std::io;
use std::path::Path;

use synod_scenario::config::{GossipConfig, Relay};
use synod_scenario::input::Choices;
use synod_scenario::{Scenario, ScenarioPlan, real};
use synod_sim::model::Transport;

use crate::description::Description;
use crate::description::fault_support::why_gossipsub_bypasses;
use crate::description::settings::Gossip;
use crate::error::LocalnetError;
use crate::folder::names::{INPUTS, SCENARIO};
use crate::folder::{Folder, files};

/// A scenario that real nodes can run, for one seed.
#[derive(Clone, Debug)]
pub struct RealScenario {
    /// The scenario as a network stores it.
    scenario: Scenario,
    /// The path and text of each file that the scenario names.
    inputs: Vec<(String, String)>,
    plan: ScenarioPlan,
    gossip: Gossip,
}

impl RealScenario {
    /// Checks a scenario. `read` returns the text of a file that the scenario names.
    ///
    /// # Errors
    /// [`LocalnetError::Unreal`] names all fields that real nodes cannot run.
    pub fn new(
        scenario: &Scenario,
        seed: u64,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<Self, LocalnetError> {
        let invalid = |error: synod_scenario::ScenarioError| LocalnetError::InvalidRequest {
            message: format!("{}: {}", scenario.name, error.unplaced()),
        };
        let plan = scenario.draw(seed, &read).map_err(invalid)?;
        let fields = real::refused_fields(scenario, &plan);
        if !fields.is_empty() {
            return Err(LocalnetError::Unreal { fields });
        }
        let mut scenario = Scenario { seed, ..scenario.clone() };
        scenario.name_transport(Transport::default());
        scenario.read_stakes(&read).map_err(invalid)?;
        let mut inputs = Vec::new();
        for (number, name) in scenario.files_mut().enumerate() {
            let (file, _) = Choices::split(name);
            let path = Path::new(file);
            let text = read(file).map_err(|error| LocalnetError::io(path, error))?;
            let copy =
                format!("{INPUTS}/{number}-{}", path.file_name().unwrap_or_default().display());
            *name = format!("{copy}{}", &name[file.len()..]);
            inputs.push((copy, text));
        }
        Ok(Self { gossip: gossip_of(&scenario), scenario, inputs, plan })
    }

    /// Sets the nodes' gossip protocol. `gossip` must be the scenario's own protocol, or libp2p's
    /// gossipsub, which the simulator lacks.
    pub fn with_gossip(mut self, gossip: Gossip) -> Result<Self, LocalnetError> {
        if gossip != self.gossip && gossip != Gossip::Gossipsub {
            let reason = "`--gossip` names another; `--set gossip.kind=…` changes both backends";
            return Err(LocalnetError::unreal("gossip", reason));
        }
        if gossip == Gossip::Gossipsub {
            let fields = refused_by_gossipsub(&self.scenario);
            if !fields.is_empty() {
                return Err(LocalnetError::Unreal { fields });
            }
        }
        self.gossip = gossip;
        Ok(self)
    }

    /// The scenario's plan.
    pub const fn plan(&self) -> &ScenarioPlan {
        &self.plan
    }

    /// The ways in which real nodes only approximate the scenario.
    pub fn approximations(&self) -> Vec<&'static str> {
        let gossipsub = "gossipsub: a message that a node omits to send is lost for all \
                         receivers, and cuts stall the connections";
        let mut approximations = real::approximations(&self.scenario);
        approximations.extend((self.gossip == Gossip::Gossipsub).then_some(gossipsub));
        let slow = "slow searches: one that takes more than 25 s has failed";
        approximations.extend(self.scenario.searches.is_some().then_some(slow));
        approximations
    }

    /// The region of each node, if the scenario has regions.
    pub fn locations(&self) -> Vec<String> {
        self.plan.region_names().into_iter().map(str::to_owned).collect()
    }

    pub(crate) const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the description of the network that runs the scenario.
    pub fn description(&self) -> Description {
        Description::from_scenario(&self.scenario, &self.plan, self.gossip)
    }

    /// Writes the scenario and its files to a network's directory.
    pub(crate) fn save(&self, dir: &Path) -> Result<(), LocalnetError> {
        for (name, text) in &self.inputs {
            readings::create_inputs(dir)?;
            files::write(&dir.join(name), text.as_bytes())?;
        }
        files::write(&dir.join(SCENARIO), self.scenario.to_toml().as_bytes())
    }
}

/// The fields of a scenario that gossipsub would bypass, each with the reason.
fn refused_by_gossipsub(scenario: &Scenario) -> Vec<(String, &'static str)> {
    const BYPASSED: &str =
        "gossipsub would bypass it; leave out `--gossip`, or use `--gossip mesh`";
    let mut fields = Vec::new();
    if scenario.chain.relay != Relay::Push {
        fields.push(("chain.relay".to_owned(), "gossipsub pushes whole blocks"));
    }
    let links = &scenario.links;
    for (field, share) in [("links.duplicate", links.duplicate), ("links.reorder", links.reorder)] {
        if share > 0.0 {
            fields.push((field.to_owned(), BYPASSED));
        }
    }
    for (index, action) in scenario.actions.iter().enumerate() {
        if why_gossipsub_bypasses(action).is_some() {
            fields.push((format!("actions[{index}]"), BYPASSED));
        }
    }
    fields
}

pub(crate) const fn gossip_of(scenario: &Scenario) -> Gossip {
    match scenario.gossip {
        GossipConfig::Chord {} => Gossip::Chord,
        GossipConfig::Flood(_) => Gossip::Flood,
        GossipConfig::Kadcast(_) => Gossip::Kadcast,
        // `Rumour` does not occur here, because real nodes refuse such scenarios.
        GossipConfig::Mesh(_) | GossipConfig::Rumour(_) => Gossip::Mesh,
        GossipConfig::Plumtree(_) => Gossip::Plumtree,
    }
}

/// Reads the scenario of the network in `dir`, and prefixes the paths of its files with `dir`.
pub(crate) fn stored(dir: &Path) -> Result<Scenario, LocalnetError> {
    let path = dir.join(SCENARIO);
    let scenario = Scenario::parse(&files::read(&path)?);
    let mut scenario =
        scenario.map_err(|it| LocalnetError::Toml { path, reason: it.to_string() })?;
    // Only a release whose default was `queue` stored a bandwidth without a transport.
    scenario.name_transport(Transport::Queue {});
    readings::apply(dir, &mut scenario)?;
    scenario.files_mut().for_each(|name| *name = dir.join(&name).display().to_string());
    Ok(scenario)
}

/// Fails unless the network pushes whole blocks, the only kind of relay that new nodes support.
/// `newcomers` names these nodes in the error.
pub(crate) fn check_blocks_are_pushed(
    folder: &Folder,
    newcomers: &str,
) -> Result<(), LocalnetError> {
    if !folder.description().has_scenario || stored(folder.dir())?.chain.relay == Relay::Push {
        return Ok(());
    }
    let message = format!(
        "{newcomers} take only blocks that are pushed whole; make the network from a scenario \
         without `chain.relay`"
    );
    Err(LocalnetError::InvalidRequest { message })
}

#[cfg(test)]
mod tests {
    use crate::description::NodeId;
    use std::time::Duration;

    use synod_ledger::Engine;
    use synod_node::config::{Config, load_genesis};

    use super::*;
    use crate::control::up;
    use crate::scenario;

    const SCENARIO: &str = "
        name = 'ring'
        peers = 5
        topology = { kind = 'ring', neighbours = 1 }
        links = { regions = 'far.csv', locations = ['here', 'there'], upload = '8 Mbit/s' }
        chain.engine = { kind = 'pbft', validators = 4, view-timeout = '700 ms' }
        mining.power = { kind = 'listed', shares = [6, 1, 1, 1, 1] }
        stop.time = '1 min'";

    #[test]
    fn gossipsub_is_refused_for_the_faults_that_it_would_bypass() {
        let scenario = Scenario::parse(
            "name = 'faults'
            peers = 3
            topology.kind = 'complete'
            links = { delay = '1 ms', loss = 0.1, duplicate = 0.1 }
            actions = [
                { at = '2 s', do = 'turn', peers = [1], behaviour = 'mute' },
                { at = '3 s', do = 'turn', peers = [1], behaviour = 'repeat' },
                { at = '4 s', do = 'cut', peers = [1] },
                { at = '5 s', do = 'cut', peers = [1], direction = 'out' },
                { at = '6 s', do = 'omit', peers = [1], sent = 0.5 },
            ]
            stop.time = '1 min'",
        );
        let scenario = scenario.expect("a valid scenario");
        let real = RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
        let refusal = real.expect("the mesh can run it").with_gossip(Gossip::Gossipsub);
        let Err(LocalnetError::Unreal { fields }) = refusal else { panic!("{refusal:?}") };
        let fields = Vec::from_iter(fields.iter().map(|(field, _)| field.as_str()));
        assert_eq!(fields, ["links.duplicate", "actions[1]", "actions[3]"]);
    }

    #[test]
    fn a_stored_scenario_keeps_the_transport_of_the_release_that_stored_it() {
        let text = "
            name = 'slow'
            peers = 2
            topology.kind = 'complete'
            links = { delay = '1 ms', upload = '8 Mbit/s' }
            stop.time = '1 min'";
        let dir = tempfile::tempdir().expect("a directory");
        let transport = || stored(dir.path()).expect("a valid scenario").links.transport;
        files::write(&dir.path().join(super::SCENARIO), text.as_bytes()).expect("a new file");
        assert_eq!(transport(), Some(Transport::Queue {}));

        let scenario = Scenario::parse(text).expect("a valid scenario");
        let real = RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
        real.expect("real nodes can run it").save(dir.path()).expect("the directory is writable");
        assert_eq!(transport(), Some(Transport::default()));
    }

    #[test]
    fn nodes_get_the_links_and_parameters_of_their_scenario() {
        let base = tempfile::tempdir().expect("a directory");
        let scenario = Scenario::parse(SCENARIO).expect("a valid scenario");
        let read = |_: &str| Ok(",here,there\nhere,1,81\nthere,90,1\n".to_owned());
        let real_scenario = RealScenario::new(&scenario, 3, read).expect("real nodes can run it");
        let prepared = up::prepare_scenario(
            &base.path().join("net"),
            "-".as_ref(),
            &Default::default(),
            &real_scenario,
        );
        let network = prepared.expect("the directory is new").network;
        let genesis = load_genesis(&network.genesis_path()).expect("a genesis");
        let Engine::Pbft(params) = &genesis.engine else { panic!("{genesis:?}") };
        assert_eq!((params.view_timeout_ms, &*params.validators[3].name), (700, "peer4"));
        let config = Config::load(&network.config_path(NodeId(0))).expect("a configuration");
        let neighbours =
            [1, 4].map(NodeId).map(|index| network.nodes()[index].addresses(Default::default()));
        assert_eq!(config.bootstrap, neighbours.concat());
        assert_eq!(config.mining.map(|mining| mining.hash_rate), Some(60_000));
        let routes = scenario::emulation(&network.config_path(NodeId(0)))
            .expect("the files are whole")
            .routes;
        let delay = |index: NodeId| {
            routes.to[&network.nodes()[index].peer_id.parse().expect("an id")].delay
        };
        assert_eq!([delay(NodeId(1)), delay(NodeId(2))], [40_500, 500].map(Duration::from_micros));
        assert_eq!(routes.upload, Some(1_000_000));
    }
}
