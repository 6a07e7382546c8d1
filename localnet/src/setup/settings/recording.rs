//! The settings that `net.toml` records for a network that was made from a scenario file.

use synod_collections::Collect;
use synod_consensus::engine::params_of;
use synod_ledger::EngineFields;
use synod_machine::PeerId;
use synod_node::config::{Defence, DhtKind, SearchKind};
use synod_scenario::config::{OverlaysConfig, Retarget};
use synod_scenario::overlay::Overlay;

use super::{Consensus, LedgerSettings, Settings, peer_name};
use crate::scenario::RealScenario;
use crate::setup::deployment::Deployment;

impl Settings {
    /// A scenario and its deployment in the stored format. The genesis is not made from this.
    pub(crate) fn recording(real: &RealScenario) -> Self {
        let Deployment { transport, gossip, hash_rate, wallets, devnet } =
            real.deployment().clone();
        let scenario = real.scenario();
        let plan = real.plan();
        let chain = &scenario.chain;
        let adversaries = plan.adversaries.iter();
        let mut settings = Self {
            name: scenario.name.clone(),
            nodes: scenario.peers as usize,
            light: (0..scenario.peers).filter(|peer| !plan.is_full(PeerId(*peer))).count(),
            validators: chain.engine.validator_count(scenario.peers) as usize,
            consensus: Consensus::named(plan.chain.about().name)
                .expect("the chain has this engine"),
            params: match chain.engine.added_params() {
                Some(_) => params_of(plan.chain.genesis()),
                // The genesis has those of a built-in engine, as in earlier releases.
                None => EngineFields::new(),
            },
            hash_rate: hash_rate / u64::from(scenario.peers),
            transport,
            block_time: chain.block_time.duration(),
            lottery: chain.lottery.into(),
            retarget_window: if let Retarget::Lwma { window } = chain.retarget {
                window
            } else {
                0
            },
            gossip,
            payments: chain.payments.map(Into::into),
            adversaries: adversaries
                .map(|(peer, behaviour)| (peer_name(peer.0 as usize), behaviour.name().to_owned()))
                .collect_map(),
            ledger: LedgerSettings {
                subsidy: chain.subsidy.0,
                halving_interval: chain.halving_interval,
                maturity: chain.maturity,
                block_bytes_max: chain.block_bytes_max,
                fee_min: chain.fee_min.0,
            },
            wallets,
            play: devnet,
            ..Self::default()
        };
        let overlays = plan.overlays().filter(|_| scenario.overlays.is_some());
        overlays.iter().flat_map(|it| it.modes()).for_each(|overlay| settings.join(*overlay));
        if let Some(overlays) = &scenario.overlays {
            let is_set = overlays.replicas != OverlaysConfig::default().replicas;
            settings.replicas = (is_set && settings.has_own_dht()).then_some(overlays.replicas);
            settings.defences.extend(overlays.detection.then_some(Defence::Detection));
            settings.defences.extend(overlays.regions.then_some(Defence::Regions));
        }
        settings
    }

    /// Lets all nodes join an overlay of the simulator. Kademlia is synod's own.
    pub(crate) fn join(&mut self, overlay: Overlay) {
        match overlay {
            Overlay::Chord => self.dht.push(DhtKind::Chord),
            Overlay::Flood => self.search.push(SearchKind::Flood),
            Overlay::Index => self.search.push(SearchKind::Index),
            Overlay::Kademlia => self.dht.push(DhtKind::KademliaLab),
            Overlay::Other(name) => self.search.push(SearchKind::Other(name)),
            Overlay::Superpeer => self.search.push(SearchKind::Superpeer),
        }
    }
}
