//! Draws the plan of a scenario for a seed. The first step makes a [`PlanDraft`], whose size is
//! known before its genesis takes time and memory.

use std::io;
use std::path::Path;

use synod_machine::{Rng, Time};
use synod_sim::model::{Span, Transport};

use super::overlays::OverlayPlan;
use super::{Roster, Stop, twins};
use crate::config::{Action, PeerSelection};
use crate::{Scenario, ScenarioError, ScenarioPlan, input, network};

impl Scenario {
    /// Checks the scenario and draws the run for a seed. `read` returns the text of a file that the
    /// scenario names, by its path relative to the scenario's folder.
    pub fn draw(
        &self,
        seed: u64,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<ScenarioPlan, ScenarioError> {
        self.draft(seed, read)?.finish()
    }

    /// Like [`Scenario::draw`], with the files in `folder`, in any form that
    /// [`text::decode`](synod_machine::text::decode) reads.
    pub fn draw_in(&self, seed: u64, folder: &Path) -> Result<ScenarioPlan, ScenarioError> {
        self.draw(seed, |name| input::read_data(&folder.join(name)))
    }

    /// The first step of [`Scenario::draw`], after which the memory of the run can be estimated.
    pub fn draft(
        &self,
        seed: u64,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<PlanDraft, ScenarioError> {
        self.draft_with(seed, &read)
    }

    /// Like [`draft`](Self::draft), but compiled once, in this crate.
    fn draft_with(
        &self,
        seed: u64,
        read: &dyn Fn(&str) -> io::Result<String>,
    ) -> Result<PlanDraft, ScenarioError> {
        self.check()?;
        let mut with_stakes = self.clone();
        with_stakes.name_transport(Transport::default());
        let stake_warnings = with_stakes.read_stakes(read)?;
        let mut drawn = with_stakes.draw_peers(seed)?;
        let mut rng = Rng::new(seed, 0, "topology");
        let graph = network::graph(&self.topology, self.peers, &mut rng, read);
        let (graph, mut warnings) =
            graph.map_err(|error| ScenarioError::model("topology", error))?;
        let graph = twins::add_copies(graph, &mut drawn.adversaries)
            .map_err(|error| ScenarioError::model("adversaries", error))?;
        twins::include_copies(&mut drawn.absent, self.peers, &drawn.adversaries);
        // A link has two ends, so it names the originals only.
        let actions = drawn.actions.iter_mut().filter(|it| !matches!(it, Action::Link { .. }));
        for selection in actions.flat_map(Action::selections_mut) {
            let mut peers = selection.listed().collect();
            twins::include_copies(&mut peers, self.peers, &drawn.adversaries);
            *selection = PeerSelection::of(peers);
        }
        drawn.power.resize(graph.peer_count() as usize, 0);
        let links = network::link_model(&with_stakes.links, seed, read)
            .map_err(|it| self.links_error(it))?;
        warnings.extend_from_slice(links.warnings());
        let (graph, links) = self.place_peers(seed, graph, links)?;
        let gaps = links.check_gaps(graph.peer_count(), seed);
        gaps.map_err(|error| ScenarioError::model("links", error))?;
        let gossip = self.gossip.params(seed).map_err(|error| error.within("gossip"))?;
        let overlays = drawn.overlays.map(|overlays| {
            let searches = self.searches.as_ref();
            let searches = searches.map(|it| it.plan(graph.peer_count(), &self.stop, seed));
            OverlayPlan::new(overlays, searches)
        });
        warnings.extend(stake_warnings);
        warnings.extend(self.validators_warning());
        if let Some(load) = &self.load {
            load.complete(&mut drawn.load, read, &mut warnings)?;
        }
        let bundle = drawn.load.bundle;
        let coins = self.coins_for(&drawn.load)?;
        let chain = with_stakes.draw_chain(seed, self.chain.coins, bundle)?;
        warnings.extend(self.bundle_warning(&chain));
        if !drawn.replacing.is_empty() && !chain.can_replace() {
            let engine = chain.about().name;
            warnings.push(format!(
                "`replace-by-fee` has no effect on {engine}, which takes each transaction at once"
            ));
        }
        let plan = ScenarioPlan {
            name: self.name.clone(),
            seed,
            chain,
            gossip,
            limits: self.limits.limits().map_err(|error| error.within("limits"))?,
            power: drawn.power,
            hash_rate: self.mining.hash_rate,
            graph,
            links,
            disk_sync: self.disk.sync.duration(),
            codec: self.codec,
            load: drawn.load,
            actions: drawn.actions,
            churn: drawn.churn,
            stop: Stop {
                blocks: self.stop.blocks.unwrap_or(u64::MAX),
                time: Time(self.stop.time.nanos()),
            },
            absent: drawn.absent,
            confirmations: self.confirmations,
            adversaries: drawn.adversaries,
            schedule: self.schedule.clone(),
            stall_max: self.stall_max.map(Span::duration),
            roster: Roster {
                has_chain: self.chain.enabled,
                light: drawn.light,
                replacing: drawn.replacing,
            },
            overlays,
            eras: drawn.eras.with_bundling(self.bundling(bundle)),
            signatures: self.chain.signatures,
            has_real_signatures: self.real_signatures,
            warnings,
        };
        Ok(PlanDraft { scenario: with_stakes, plan, coins })
    }
}

/// A plan whose wallets still lack the further UTXOs that its load needs.
#[derive(Debug)]
pub struct PlanDraft {
    /// The scenario, with the stakes of its file.
    scenario: Scenario,
    plan: ScenarioPlan,
    coins: u32,
}

impl PlanDraft {
    /// The links, the load and the warnings. Only the [finished](Self::finish) plan may be run.
    pub const fn plan(&self) -> &ScenarioPlan {
        &self.plan
    }

    /// The number of UTXOs that each wallet will get.
    pub const fn coins(&self) -> u32 {
        self.coins
    }

    /// Builds the genesis with all UTXOs.
    pub fn finish(self) -> Result<ScenarioPlan, ScenarioError> {
        let Self { scenario, mut plan, coins } = self;
        if coins != scenario.chain.coins {
            plan.chain = scenario.draw_chain(plan.seed, coins, plan.load.bundle)?;
        }
        Ok(plan)
    }
}
