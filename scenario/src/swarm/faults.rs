//! Generates the faults of a swarm scenario. All faults begin before the network heals.

use synod_machine::PeerId;
use synod_peer::Behaviour;
use synod_sim::model::Span;

use super::pow::{Sampler, churn};
use crate::config::{Action, ChurnConfig, Direction, Forgery, PeerSelection, Scenario, Tail};
use crate::forge::FORGERIES;

/// The parameters for generating faults.
pub(super) struct FaultConfig {
    pub(super) peers: u32,
    /// The unit in which the times of actions are chosen, usually the block time.
    pub(super) time_unit: Span,
    /// The network heals after this many time units.
    pub(super) heal_after: u64,
    pub(super) kinds: &'static [FaultKind],
    /// The offsets that clocks may have, in either direction.
    pub(super) offsets: Vec<Span>,
    /// The drifts that clocks may have, in parts per million.
    pub(super) drifts: &'static [i64],
    /// The behaviours of Byzantine nodes.
    pub(super) behaviours: &'static [Behaviour],
    /// The nodes whose disks may be wiped, or `None` for all nodes.
    pub(super) wipeable: Option<Vec<PeerId>>,
    /// Whether nodes are busy also without transactions, so that a long wait for a clock would take
    /// long to simulate.
    pub(super) is_paced: bool,
    /// What strangers send to nodes.
    pub(super) forgeries: &'static [Forgery],
}

impl FaultConfig {
    /// The parameters for proof of work.
    pub(super) fn for_pow(peers: u32, time_unit: Span, heal_after: u64) -> Self {
        let offsets =
            [0, 1, 5, 15, 40].map(|units| Span::from_nanos(time_unit.nanos() * units)).to_vec();
        let drifts = &[0, 0, 100, -100, 50_000, -50_000];
        Self {
            peers,
            time_unit,
            heal_after,
            kinds: &KINDS,
            offsets,
            drifts,
            behaviours: &BEHAVIOURS,
            wipeable: None,
            is_paced: true,
            forgeries: &FORGERIES,
        }
    }
}

/// What goes wrong in a generated scenario.
pub(super) struct FaultPlan {
    /// The actions before the network heals, in no particular order.
    pub(super) actions: Vec<Action>,
    pub(super) churn: Option<ChurnConfig>,
    /// The nodes that start late.
    pub(super) absent: Vec<PeerId>,
}

/// Generates the faults of a scenario. `byzantine_sampler` makes the choices about Byzantine nodes.
pub(super) fn faults(
    sampler: &mut Sampler,
    byzantine_sampler: &mut Sampler,
    config: &FaultConfig,
) -> FaultPlan {
    let &FaultConfig { peers, time_unit, heal_after, .. } = config;
    let mut generator = FaultGenerator { sampler, config, actions: Vec::new() };
    for kind in config.kinds {
        if generator.sampler.one_in(2) {
            generator.add(*kind);
        }
    }
    let mut absent = Vec::new();
    if generator.sampler.one_in(4) {
        absent = generator.sampler.random_peers(peers, peers - 1);
        let at = generator.time();
        let peers = PeerSelection::of(absent.clone());
        generator.actions.push(Action::Start { at, peers });
    }
    let mut actions = generator.actions;
    actions.extend(misbehaviour(byzantine_sampler, config));
    let churn = sampler.one_in(4).then(|| churn(sampler, peers, time_unit, heal_after));
    FaultPlan { actions, churn, absent }
}

/// Generates actions that make nodes Byzantine for a while. `sampler` is used for nothing else, so
/// that a change here does not change the rest of a seed's scenario.
fn misbehaviour(sampler: &mut Sampler, config: &FaultConfig) -> Vec<Action> {
    if !sampler.one_in(3) {
        return Vec::new();
    }
    let mut generator = FaultGenerator { sampler, config, actions: Vec::new() };
    generator.repeat(3, |this| {
        let (at, end) = this.times();
        let peers = this.group();
        let behaviour = this.sampler.one_of(this.config.behaviours);
        this.actions.push(Action::Turn { at, peers: peers.clone(), behaviour });
        if this.sampler.one_in(2) {
            this.actions.push(Action::Turn { at: end, peers, behaviour: Behaviour::Honest });
        }
    });
    generator.actions
}

/// Generates faults that are rarer and worse than those of [`faults`]: clocks that are wrong by
/// more than nodes tolerate, nodes that crash again and again, and floods of blocks from strangers.
/// `sampler` is used for nothing else, so that a change here does not change the rest of a seed's
/// scenario.
pub(super) fn severe_faults(sampler: &mut Sampler, config: &FaultConfig) -> Vec<Action> {
    let mut generator = FaultGenerator { sampler, config, actions: Vec::new() };
    for add in [FaultGenerator::wrong_clocks, FaultGenerator::crash_loop, FaultGenerator::forgeries]
    {
        if generator.sampler.one_in(4) {
            add(&mut generator);
        }
    }
    generator.actions
}

/// In some runs, makes transactions about as long as a block can hold. Mempool, drafts and checks
/// must agree on what fits.
pub(super) fn lengthen_payments(sampler: &mut Sampler, scenario: &mut Scenario) {
    if let Some(load) = scenario.load.as_mut().filter(|_| sampler.one_in(8)) {
        let outputs_max =
            u64::from(scenario.chain.block_bytes_max.min(LONG_PAYMENT_BYTES_MAX) / OUTPUT_BYTES);
        load.outputs = sampler.within(outputs_max * 3 / 4..=outputs_max) as u32;
        // As many bytes per second as before, so that links are not overloaded.
        load.rate = load.rate.map(|rate| rate / LONG_PAYMENT_FACTOR);
    }
}

/// The typical length of an output in bytes.
const OUTPUT_BYTES: u32 = 26;
/// How many times as long as usual these transactions are.
const LONG_PAYMENT_FACTOR: f64 = 20.0;
/// Longer transactions would only cost time.
const LONG_PAYMENT_BYTES_MAX: u32 = 10_000;

/// Clock errors above the ten seconds by which a block may be ahead.
const SEVERE_OFFSETS: [Span; 3] =
    [Span::from_millis(11_000), Span::from_millis(60_000), Span::from_millis(3_600_000)];
/// The longest clock error where blocks are made all the time, in time units. A longer one would
/// only cost time.
const OFFSET_UNITS_MAX: u64 = 200;

/// The Byzantine behaviours that all engines have in common.
pub(super) const BEHAVIOURS: [Behaviour; 6] = [
    Behaviour::Corrupt,
    Behaviour::Deny,
    Behaviour::Exaggerate,
    Behaviour::Hoard,
    Behaviour::Mute,
    Behaviour::Repeat,
];

/// The Byzantine behaviours with proof of stake.
pub(super) const STAKE_BEHAVIOURS: [Behaviour; 8] = [
    Behaviour::Accuse,
    Behaviour::Corrupt,
    Behaviour::Deny,
    Behaviour::Exaggerate,
    Behaviour::Hoard,
    Behaviour::MultiMint,
    Behaviour::Mute,
    Behaviour::Repeat,
];

/// A kind of fault.
#[derive(Clone, Copy)]
pub(super) enum FaultKind {
    Clocks,
    Crashes,
    Cuts,
    Forgeries,
    Omissions,
    Pauses,
    /// Not a fault, but transactions that spend mining rewards.
    Rewards,
    Wipes,
}

/// The faults with proof of work, which are all kinds.
const KINDS: [FaultKind; 8] = [
    FaultKind::Clocks,
    FaultKind::Crashes,
    FaultKind::Cuts,
    FaultKind::Forgeries,
    FaultKind::Omissions,
    FaultKind::Pauses,
    FaultKind::Rewards,
    FaultKind::Wipes,
];

/// The faults that all engines have in common.
pub(super) const COMMON_FAULTS: [FaultKind; 6] = [
    FaultKind::Clocks,
    FaultKind::Crashes,
    FaultKind::Cuts,
    FaultKind::Omissions,
    FaultKind::Pauses,
    FaultKind::Wipes,
];

struct FaultGenerator<'a> {
    sampler: &'a mut Sampler,
    config: &'a FaultConfig,
    actions: Vec<Action>,
}

impl FaultGenerator<'_> {
    fn add(&mut self, kind: FaultKind) {
        match kind {
            FaultKind::Clocks => self.clocks(),
            FaultKind::Crashes => self.crashes(),
            FaultKind::Cuts => self.cuts(),
            FaultKind::Forgeries => self.forgeries(),
            FaultKind::Omissions => self.omissions(),
            FaultKind::Pauses => self.pauses(),
            FaultKind::Rewards => self.rewards(),
            FaultKind::Wipes => self.wipes(),
        }
    }

    /// A random time, at least one time unit after the beginning and at least one before the
    /// network heals.
    fn time(&mut self) -> Span {
        let time_unit = self.config.time_unit.nanos();
        let healed_at = time_unit * self.config.heal_after;
        Span::from_nanos(self.sampler.within(time_unit..=healed_at - time_unit))
    }

    /// A random time and a later one, both before the network heals.
    fn times(&mut self) -> (Span, Span) {
        let first = self.time();
        let time_unit = self.config.time_unit.nanos();
        let units_max = self.sampler.one_of(&[1, 4, 12]);
        let length = self.sampler.within(1..=time_unit * units_max);
        let last = time_unit * self.config.heal_after - 1;
        (first, Span::from_nanos((first.nanos() + length).min(last)))
    }

    /// The same as [`peers`](Self::peers), in the form that actions need.
    fn group(&mut self) -> PeerSelection {
        PeerSelection::of(self.peers())
    }

    /// One random node, or a random group of any size.
    fn peers(&mut self) -> Vec<PeerId> {
        let peers = self.config.peers;
        let max = if self.sampler.one_in(2) { 1 } else { peers };
        self.sampler.random_peers(peers, max)
    }

    /// Calls `add` a random number of times, at least once and at most `max` times.
    fn repeat(&mut self, max: u64, add: impl Fn(&mut Self)) {
        for _ in 0..self.sampler.within(1..=max) {
            add(self);
        }
    }

    fn clocks(&mut self) {
        self.repeat(3, |this| {
            let offset = this.sampler.one_of(&this.config.offsets);
            let is_ahead = this.sampler.one_in(2);
            let (ahead, behind) =
                if is_ahead { (offset, Span::ZERO) } else { (Span::ZERO, offset) };
            let drift_ppm = this.sampler.one_of(this.config.drifts);
            let at = this.time();
            let peers = this.group();
            this.actions.push(Action::Clock { at, peers, ahead, behind, drift_ppm });
        });
    }

    /// Sets clocks forward or back, and most of them right again later. Transactions arrive all the
    /// time, so many of these jumps are close to a proposal.
    fn wrong_clocks(&mut self) {
        self.repeat(6, |this| {
            let offset_max = if this.config.is_paced {
                this.config.time_unit.nanos() * OFFSET_UNITS_MAX
            } else {
                u64::MAX
            };
            let offset =
                Span::from_nanos(this.sampler.one_of(&SEVERE_OFFSETS).nanos().min(offset_max));
            let is_ahead = this.sampler.one_in(2);
            let (ahead, behind) =
                if is_ahead { (offset, Span::ZERO) } else { (Span::ZERO, offset) };
            let (at, end) = this.times();
            let peers = this.group();
            this.actions.push(Action::Clock {
                at,
                peers: peers.clone(),
                ahead,
                behind,
                drift_ppm: 0,
            });
            if !this.sampler.one_in(4) {
                this.actions.push(Action::Clock {
                    at: end,
                    peers,
                    ahead: behind,
                    behind: ahead,
                    drift_ppm: 0,
                });
            }
        });
    }

    /// Crashes the same nodes many times in short intervals. Some crashes come between a vote and
    /// its effect.
    fn crash_loop(&mut self) {
        let start = self.time();
        let peers = self.group();
        let interval = self.config.time_unit.nanos() / self.sampler.one_of(&[1, 4, 16]);
        let last = self.config.time_unit.nanos() * self.config.heal_after - 1;
        for number in 0..self.sampler.within(4..=16) {
            let at = (start.nanos() + number * interval).min(last);
            let end = (at + self.sampler.within(1..=interval)).min(last);
            self.actions.push(Action::Crash {
                at: Span::from_nanos(at),
                peers: peers.clone(),
                tail: Tail::Lost,
            });
            self.actions.push(Action::Start { at: Span::from_nanos(end), peers: peers.clone() });
        }
    }

    fn crashes(&mut self) {
        self.repeat(5, |this| {
            let (at, end) = this.times();
            let peers = this.group();
            let tail = this.sampler.one_of(&[Tail::Kept, Tail::Lost]);
            this.actions.push(Action::Crash { at, peers: peers.clone(), tail });
            // Some nodes stay down until the network heals.
            if !this.sampler.one_in(4) {
                this.actions.push(Action::Start { at: end, peers });
            }
        });
    }

    fn cuts(&mut self) {
        self.repeat(3, |this| {
            let (at, end) = this.times();
            let peers = this.group();
            let direction = this.sampler.one_of(&[
                Direction::Both,
                Direction::Both,
                Direction::In,
                Direction::Out,
            ]);
            let notice = this
                .sampler
                .one_in(2)
                .then(|| Span::from_millis(this.sampler.one_of(&[0, 100, 5_000])));
            this.actions.push(Action::Cut { at, peers, direction, notice });
            if !this.sampler.one_in(3) {
                this.actions.push(Action::Reconnect { at: end });
            }
        });
    }

    fn forgeries(&mut self) {
        self.repeat(12, |this| {
            let at = this.time();
            let peers = this.group();
            let what = this.sampler.one_of(this.config.forgeries);
            this.actions.push(Action::Forge { at, peers, what });
        });
    }

    fn omissions(&mut self) {
        self.repeat(3, |this| {
            let (at, end) = this.times();
            let peers = this.group();
            let sent = this.sampler.percent(0..=100);
            let received = this.sampler.percent(0..=100);
            this.actions.push(Action::Omit { at, peers: peers.clone(), sent, received });
            this.actions.push(Action::Omit { at: end, peers, sent: 0.0, received: 0.0 });
        });
    }

    fn pauses(&mut self) {
        self.repeat(3, |this| {
            let (at, end) = this.times();
            let peers = this.group();
            this.actions.push(Action::Pause { at, peers: peers.clone() });
            this.actions.push(Action::Resume { at: end, peers });
        });
    }

    fn rewards(&mut self) {
        self.repeat(8, |this| {
            let at = this.time();
            let peers = this.group();
            let max = this.sampler.within(1..=4) as u32;
            this.actions.push(Action::Reap { at, peers, most: max });
        });
    }

    fn wipes(&mut self) {
        self.repeat(2, |this| {
            let (at, end) = this.times();
            let mut peers = this.peers();
            if let Some(wipeable) = &this.config.wipeable {
                peers.retain(|peer| wipeable.contains(peer));
            }
            if peers.is_empty() {
                return;
            }
            let peers = PeerSelection::of(peers);
            this.actions.push(Action::Wipe { at, peers: peers.clone() });
            this.actions.push(Action::Start { at: end, peers });
        });
    }
}
