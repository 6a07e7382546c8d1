//! Deprecated names of this crate's items, for programs written against an earlier release.

#[expect(deprecated, reason = "it defines a released type")]
mod fault_action;
#[expect(deprecated, reason = "the old hosts use each other")]
pub(crate) mod hosts;
#[expect(deprecated, reason = "it defines released constants")]
mod metrics;
#[expect(deprecated, reason = "these are names in the old hosts")]
mod overlays;
#[expect(deprecated, reason = "it defines released types")]
mod plan;
#[expect(deprecated, reason = "it defines released types")]
mod swarm_runs;

pub(crate) use overlays::{overlay_chord, overlay_compare, overlay_kademlia, overlay_search};

pub(crate) use plan::ReleasedPlan;

use crate::ChurnSchedule;

/// Names at the root of the crate.
#[expect(deprecated, reason = "old names stay exported")]
pub(crate) mod root {
    pub use super::fault_action::FaultAction;
    pub use super::plan::{Plan, RunPlan};
    pub use super::{Comings, duel, exam};

    /// The old name of [`FaultAction`].
    #[deprecated(note = "use `config::Action`")]
    #[doc(hidden)]
    pub type Deed = FaultAction;
}

/// Names in [`measure`](mod@crate::measure).
pub(crate) mod measure {
    pub use super::metrics::*;
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::plan::{block_messages, gossip_messages, recovery_start};
}

/// The old name of [`ChurnSchedule`].
#[deprecated(note = "renamed to `ChurnSchedule`")]
#[doc(hidden)]
pub type Comings = ChurnSchedule;

impl crate::Trial {
    /// The old name of [`Self::dishonest`].
    #[deprecated(note = "renamed to `dishonest`")]
    #[doc(hidden)]
    pub fn turned(&self) -> impl Iterator<Item = synod_machine::PeerId> + '_ {
        self.dishonest()
    }
}

/// Names in [`averaging`](crate::averaging).
pub(crate) mod averaging {
    use crate::averaging::AveragingRun;

    /// The old name of [`AveragingRun`].
    #[deprecated(note = "renamed to `AveragingRun`")]
    #[doc(hidden)]
    pub type Averaged = AveragingRun;
}

/// Names in [`config`](crate::config).
pub(crate) mod config {
    use crate::config::{
        PeerBehaviour, PeerRange, PeerSelection, TextPosition, ValidatorBehaviour,
    };

    /// The old name of [`PeerBehaviour`].
    #[deprecated(note = "renamed to `PeerBehaviour`")]
    #[doc(hidden)]
    pub type Conduct = PeerBehaviour;

    /// The old name of [`TextPosition`].
    #[deprecated(note = "renamed to `TextPosition`")]
    #[doc(hidden)]
    pub type Place = TextPosition;

    /// The old name of [`PeerRange`].
    #[deprecated(note = "renamed to `PeerRange`")]
    #[doc(hidden)]
    pub type Stretch = PeerRange;

    /// The old name of [`ValidatorBehaviour`].
    #[deprecated(note = "renamed to `ValidatorBehaviour`")]
    #[doc(hidden)]
    pub type Vice = ValidatorBehaviour;

    /// The old name of [`PeerSelection`].
    #[deprecated(note = "renamed to `PeerSelection`")]
    #[doc(hidden)]
    pub type Who = PeerSelection;
}

/// The old name of [`private_mining`](crate::private_mining).
#[deprecated(note = "renamed to `private_mining`")]
#[doc(hidden)]
pub mod duel {
    pub use crate::private_mining::*;

    impl DuelSetup {
        /// The old name of [`Self::run`].
        #[deprecated(note = "renamed to `run`")]
        #[doc(hidden)]
        pub fn fight(&self, seed: u64, params: &DuelParams) -> DuelOutcome {
            self.run(seed, params)
        }
    }

    /// The old name of [`DuelParams`].
    #[deprecated(note = "renamed to `DuelParams`")]
    #[doc(hidden)]
    pub type Terms = DuelParams;

    /// The old name of [`DuelOutcome`].
    #[deprecated(note = "renamed to `DuelOutcome`")]
    #[doc(hidden)]
    pub type Fought = DuelOutcome;

    /// The old name of [`DuelSetup`].
    #[deprecated(note = "renamed to `DuelSetup`")]
    #[doc(hidden)]
    pub type Stage = DuelSetup;
}

/// The old name of [`checked_run`](crate::checked_run).
#[deprecated(note = "renamed to `checked_run`")]
#[doc(hidden)]
pub mod exam {
    pub use crate::checked_run::*;

    /// The old name of [`RunOptions`].
    #[deprecated(note = "renamed to `RunOptions`")]
    #[doc(hidden)]
    pub type Wanted = RunOptions;

    /// The old name of [`TraceOptions`].
    #[deprecated(note = "renamed to `TraceOptions`")]
    #[doc(hidden)]
    pub type Record = TraceOptions;

    /// The old name of [`CheckedRun`].
    #[deprecated(note = "renamed to `CheckedRun`")]
    #[doc(hidden)]
    pub type Examined = CheckedRun;
}

/// Names in [`oracle`](crate::oracle).
pub(crate) mod oracle {
    use synod_machine::Time;
    use synod_sim::{RunStatus, World};

    use crate::oracle::{
        Oracles, RunReport, Verdict, VerdictKind, run_with_oracles, run_world_with_oracles,
    };
    use crate::{Broken, Trial};

    /// The old name of [`Oracles`].
    #[deprecated(note = "renamed to `Oracles`")]
    #[doc(hidden)]
    pub type Judge = Oracles;

    /// The old name of [`RunReport`].
    #[deprecated(note = "renamed to `RunReport`")]
    #[doc(hidden)]
    pub type Judgement = RunReport;

    /// The old name of [`VerdictKind`].
    #[deprecated(note = "renamed to `VerdictKind`")]
    #[doc(hidden)]
    pub type Kind = VerdictKind;

    /// The old name of [`run_with_oracles`].
    #[deprecated(note = "renamed to `run_with_oracles`")]
    #[doc(hidden)]
    #[expect(deprecated, reason = "its argument is of a released type")]
    pub fn judge(plan: crate::Plan) -> RunReport {
        run_with_oracles(plan)
    }

    /// The old name of [`run_world_with_oracles`].
    #[deprecated(note = "renamed to `run_world_with_oracles`")]
    #[doc(hidden)]
    pub fn watched(
        world: &mut World<Trial>,
        go: impl FnMut(&mut World<Trial>, Time) -> Result<Option<RunStatus>, Broken>,
    ) -> Verdict {
        run_world_with_oracles(world, go)
    }

    impl Oracles {
        /// The old name of [`check`](Self::check).
        #[deprecated(note = "renamed to `check`")]
        #[doc(hidden)]
        pub fn look(&mut self, world: &World<Trial>) -> Result<(), Verdict> {
            self.check(world)
        }

        /// The old name of [`check_final`](Self::check_final).
        #[deprecated(note = "renamed to `check_final`")]
        #[doc(hidden)]
        pub fn look_at_the_end(&mut self, world: &World<Trial>) -> Result<(), Verdict> {
            self.check_final(world)
        }
    }
}

/// Names in [`overlay`](crate::overlay).
#[expect(deprecated, reason = "old names stay exported")]
pub(crate) mod overlay {
    pub use super::hosts::{chord, kademlia, search};
    pub use super::swarm_runs::{OverlayRun, OverlayVerdict, replay_command};
    use crate::overlay::Overlay;

    /// The old name of [`OverlayRun`].
    #[deprecated(note = "renamed to `OverlayRun`")]
    #[doc(hidden)]
    pub type Run = OverlayRun;

    /// The old name of [`OverlayVerdict`].
    #[deprecated(note = "renamed to `OverlayVerdict`")]
    #[doc(hidden)]
    pub type Verdict = OverlayVerdict;

    /// The old name of [`replay_command`].
    #[deprecated(note = "renamed to `replay_command`")]
    #[doc(hidden)]
    pub fn replay(overlay: Overlay, seed: u64) -> String {
        replay_command(overlay, seed)
    }

    impl OverlayRun {
        /// The old name of [`replay_command`](Self::replay_command).
        #[deprecated(note = "renamed to `replay_command`")]
        #[doc(hidden)]
        pub fn replay(&self) -> String {
            self.replay_command()
        }
    }
}

/// Names in [`real`](crate::real).
pub(crate) mod real {
    use synod_ledger::{Address, Validator, VersionedGenesis};

    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::plan::refusals;
    use crate::Scenario;
    use crate::config::Founders;

    /// The genesis of a scenario's real nodes. `nodes` has the names and keys of all nodes, `users`
    /// the addresses of the eight wallets, and `hash_rate` the hashes per second of all miners.
    #[deprecated(note = "use `ChainConfig::genesis`")]
    #[doc(hidden)]
    pub fn genesis(
        scenario: &Scenario,
        (nodes, users): (&[Validator], &[Address]),
        hash_rate: u64,
        time_unix_ms: u64,
    ) -> VersionedGenesis {
        let mut founders = Founders::simulated(&scenario.chain, time_unix_ms);
        founders.name.clone_from(&scenario.name);
        founders.nodes = nodes.to_vec();
        founders.hash_rate = Some(hash_rate);
        for (wallet, user) in founders.wallets.iter_mut().zip(users) {
            wallet.address = *user;
        }
        scenario.chain.genesis(scenario.peers, &founders).expect("the scenario was checked")
    }
}

/// Names in [`swarm`](crate::swarm).
#[expect(deprecated, reason = "old names stay exported")]
pub(crate) mod swarm {
    use std::ops::Range;

    pub use super::swarm_runs::{SwarmRun, failure, run_seeds};
    use crate::Scenario;
    use crate::oracle::RunReport;
    use crate::swarm::{Swarm, run_scenario};

    /// The old name of [`SwarmRun`].
    #[deprecated(note = "renamed to `SwarmRun`")]
    #[doc(hidden)]
    pub type Run = SwarmRun;

    /// The old name of [`run_scenario`].
    #[deprecated(note = "renamed to `run_scenario`")]
    #[doc(hidden)]
    pub fn judge_scenario(scenario: &Scenario, seed: u64) -> RunReport {
        run_scenario(scenario, seed)
    }

    /// The old name of [`run_seeds`].
    #[deprecated(note = "renamed to `run_seeds`")]
    #[doc(hidden)]
    pub fn swarm(of: Swarm, seeds: Range<u64>, jobs: usize, tell: impl FnMut(SwarmRun) -> bool) {
        run_seeds(of, seeds, jobs, tell);
    }

    impl Swarm {
        /// The old name of [`scenario`](Self::scenario).
        #[deprecated(note = "renamed to `scenario`")]
        #[doc(hidden)]
        pub fn draw(self, seed: u64) -> Scenario {
            self.scenario(seed)
        }
    }

    impl SwarmRun {
        /// The old name of [`not_started`](Self::not_started).
        #[deprecated(note = "renamed to `not_started`")]
        #[doc(hidden)]
        pub const fn before(swarm: Swarm, seed: u64, reason: String) -> Self {
            Self::not_started(swarm, seed, reason)
        }
    }
}

impl ChurnSchedule {
    /// The old name of [`starts_online`](Self::starts_online).
    #[deprecated(note = "renamed to `starts_online`")]
    #[doc(hidden)]
    pub const fn is_up_first(&self) -> bool {
        self.starts_online()
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{RefUnwindSafe, UnwindSafe};

    use crate::Trial;

    #[test]
    fn threads_can_share_a_trial() {
        fn is_sync<T: Sync>() {}
        is_sync::<Trial>();
    }

    #[test]
    #[expect(deprecated, reason = "the old hosts are promised to stay so")]
    fn rules_and_overlays_can_be_passed_to_catch_unwind() {
        fn can_be_moved<T: UnwindSafe>() {}
        fn can_be_borrowed<T: RefUnwindSafe>() {}
        can_be_moved::<synod_consensus::Rule>();
        can_be_borrowed::<synod_consensus::Rule>();
        can_be_moved::<synod_dht::ContentRouting>();
        can_be_borrowed::<synod_dht::ContentRouting>();
        can_be_moved::<crate::overlay::chord::Ring>();
        can_be_moved::<crate::overlay::kademlia::Network>();
    }
}
