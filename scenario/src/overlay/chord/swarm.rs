//! Swarm tests of Chord. Each seed generates a small ring with faults: crashes, partitions, message
//! loss, leaving nodes, and in some rings churn. After all faults have ended, the nodes must form
//! one consistent ring that still has every entry whose storage it acknowledged.

use std::panic::catch_unwind;
use std::time::Duration;

use synod_dht::chord::LookupStyle;
use synod_dht::overlay::{Entry, Id, Quorum};
use synod_machine::{PeerId, Rng};
use synod_sim::Direction;
use synod_sim::model::{ChurnEvent, Distribution, Span};

use super::super::churn::{PeerChurn, churn_events};
use super::{OverlayVerdict, RequestResult, Ring, RingConfig, owner};
use crate::run::reason_of;

/// Runs the ring of a seed and checks it. The verdict depends only on the seed.
pub fn run_seed(seed: u64) -> OverlayVerdict {
    let run = || SeedRun::draw(seed).run().err().unwrap_or(OverlayVerdict::Pass);
    catch_unwind(run).unwrap_or_else(|panic| OverlayVerdict::Broken(reason_of(&*panic)))
}

/// The run of a seed.
struct SeedRun {
    seed: u64,
    rng: Rng,
    ring: Ring,
    peers: u32,
    written: Vec<Write>,
    /// Peers that have left the ring.
    left: Vec<PeerId>,
}

struct Write {
    key: Id,
    entry: Entry,
    /// The number of the request.
    number: usize,
}

/// The number of rounds within which a ring must recover. Peers join again within one round. After
/// a split, a node contacts one lost node every fourth round, and it may need several attempts to
/// reach the other ring.
const RECOVERY_ROUNDS: u32 = 80;
const ROUND: Duration = Duration::from_secs(5);
/// The duration of churn, which is twenty rounds.
const CHURN_TIME: Duration = Duration::from_secs(100);
const REPLICAS: u8 = 3;
const LOOKUPS_PER_CHECK: usize = 20;

impl SeedRun {
    fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed, 0, "chord swarm");
        let peers = 2 + rng.below(23) as u32;
        let mut config = RingConfig::new(seed, peers);
        config.codec = true;
        config.doubling = Duration::from_millis(rng.below(5_000));
        config.params.round = ROUND;
        config.params.repair = ROUND * 2;
        config.params.fingers_per_round = 1 + rng.below(4) as u16;
        config.params.successors = 3 + rng.below(6) as usize;
        config.params.shortcut = rng.below(4) > 0;
        config.params.replicas = REPLICAS;
        let delay_min = 1 + rng.below(20);
        let delay_max = 21 + rng.below(80);
        // Delays are bounded, so that no request times out without faults.
        config.links.jitter =
            Some(Distribution::Uniform { least: Span::ZERO, most: Span::from_millis(delay_min) });
        config.links.delay = Some(Distribution::Uniform {
            least: Span::from_millis(delay_min),
            most: Span::from_millis(delay_max),
        });
        config.links.duplicate = rng.below(3) as f64 * 0.01;
        config.links.reorder = rng.below(3) as f64 * 0.1;
        let ring = Ring::build(config, ROUND * RECOVERY_ROUNDS);
        Self { seed, rng, ring, peers, written: Vec::new(), left: Vec::new() }
    }

    fn run(mut self) -> Result<(), OverlayVerdict> {
        self.check_ring("before the faults")?;
        self.write(10);
        self.ring.run_for(ROUND);
        for _ in 0..2 + self.rng.below(5) {
            self.inject_fault();
            self.write(3);
            let pause = ROUND * self.rng.below(12) as u32;
            self.ring.run_for(pause);
        }
        self.run_churn();
        self.heal();
        self.ring.run_for(ROUND * RECOVERY_ROUNDS);
        self.check_ring("after the faults")?;
        self.read_back()
    }

    fn random_peer(&mut self) -> PeerId {
        PeerId(self.rng.below(u64::from(self.peers)) as u32)
    }

    fn write(&mut self, count: u64) {
        for _ in 0..count {
            let key = Id::random(&mut self.rng);
            let entry =
                Entry { publisher: Id::random(&mut self.rng), version: 1, value: vec![7; 20] };
            let quorum = Quorum::new(1 + self.rng.below(2) as u8, REPLICAS)
                .expect("1 and 2 of 3 are valid quorums");
            if let Some(number) = self.ring.put(key, entry.clone(), quorum) {
                self.written.push(Write { key, entry, number });
            }
        }
    }

    /// Injects a random fault. Crashed peers keep their disks.
    fn inject_fault(&mut self) {
        let peer = self.random_peer();
        let restarted_peer = self.random_peer();
        match self.rng.below(6) {
            0 => {
                self.left.push(peer);
                self.ring.leave(peer);
            }
            1 => {
                let group: Vec<PeerId> =
                    (0..self.peers).map(PeerId).filter(|_| self.rng.below(2) == 0).collect();
                self.ring.net_mut().cut(&group, Direction::Both, None);
            }
            2 => self.ring.net_mut().heal_all(),
            3 => self.ring.net_mut().omit(peer, 0.2, 0.2),
            4 => {
                // About a third of all peers crash at once.
                for peer in (0..self.peers).map(PeerId) {
                    if self.rng.below(3) == 0 {
                        self.ring.crash(peer);
                    }
                }
            }
            _ => {
                self.ring.crash(peer);
                self.ring.start(restarted_peer, Duration::ZERO);
            }
        }
    }

    /// Crashes and restarts peers for a while, and stores entries meanwhile. The peers keep their
    /// disks.
    fn run_churn(&mut self) {
        let mut now = Duration::ZERO;
        for (index, PeerChurn { at, peer, event }) in
            churn_events(self.seed, self.peers, CHURN_TIME).into_iter().enumerate()
        {
            self.ring.run_for(at - now);
            now = at;
            match event {
                ChurnEvent::Down => self.ring.crash(peer),
                ChurnEvent::Up => self.ring.start(peer, Duration::ZERO),
            }
            if index % 8 == 0 {
                self.write(1);
            }
        }
    }

    /// Ends all faults and has all peers join again.
    fn heal(&mut self) {
        self.ring.net_mut().heal_all();
        for peer in (0..self.peers).map(PeerId) {
            self.ring.net_mut().omit(peer, 0.0, 0.0);
            // Peers that have left the ring return as well.
            let is_member = self.ring.net().protocol(peer).is_some_and(synod_dht::Chord::is_member);
            if !is_member || self.left.contains(&peer) {
                self.ring.crash(peer);
                self.ring.start(peer, Duration::from_millis(self.rng.below(1_000)));
            }
        }
        // A peer that restarted during a partition knows only its own side. A host would know more
        // addresses, so each peer joins again through random members.
        self.ring.run_for(ROUND * 2);
        for peer in (0..self.peers).map(PeerId) {
            self.ring.introduce(peer);
        }
    }

    fn check_ring(&mut self, when: &str) -> Result<(), OverlayVerdict> {
        if let Some(inconsistency) = self.ring.inconsistency() {
            return Err(OverlayVerdict::Diverged(format!("{when}: {inconsistency}")));
        }
        let live = self.ring.live();
        for index in 0..LOOKUPS_PER_CHECK {
            let key = Id::random(&mut self.rng);
            let style =
                if index % 2 == 0 { LookupStyle::Iterative } else { LookupStyle::Recursive };
            let number = self.ring.lookup(key, style).expect("at least one node is online");
            self.ring.run_for(ROUND);
            let Some(answer) = self.ring.answer(number) else {
                return Err(OverlayVerdict::NoProgress(format!(
                    "{when}: a lookup of {key:?} did not complete"
                )));
            };
            let expected = RequestResult::Owner(Ok(owner(&live, key)));
            if answer.what != expected {
                return Err(OverlayVerdict::Unsafe(format!(
                    "{when}: expected {expected:?} for {key:?}, got {:?}",
                    answer.what
                )));
            }
        }
        Ok(())
    }

    /// Checks that all acknowledged entries can be read.
    fn read_back(&mut self) -> Result<(), OverlayVerdict> {
        for Write { key, entry, number } in std::mem::take(&mut self.written) {
            // The peer that executed the write may have crashed before the write completed.
            let was_stored = self
                .ring
                .answer(number)
                .is_some_and(|answer| matches!(answer.what, RequestResult::Taken(Ok(_))));
            if !was_stored {
                continue;
            }
            let quorum = Quorum::new(1, REPLICAS).expect("1 of 3 is a valid quorum");
            let number = self.ring.get(key, quorum).expect("at least one node is online");
            self.ring.run_for(ROUND);
            let Some(answer) = self.ring.answer(number) else {
                return Err(OverlayVerdict::NoProgress(format!(
                    "a read of {key:?} did not complete"
                )));
            };
            if answer.what != RequestResult::Entries(Ok(vec![entry])) {
                return Err(OverlayVerdict::Unsafe(format!(
                    "a read of the entry stored under {key:?} returned {:?}",
                    answer.what
                )));
            }
        }
        Ok(())
    }
}
