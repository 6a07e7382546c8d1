//! What an engine counts and reports during a run.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;

use synod_consensus::Chain;
use synod_consensus::engine::{BlockId, EngineEvent, Oracle, PeerId, Time};

use crate::log::RunLog;

pub(crate) struct EngineLog {
    /// The sums over all nodes.
    pub(crate) counts: BTreeMap<&'static str, u64>,
    /// The number of rounds that each honest validator has begun.
    rounds: BTreeMap<PeerId, usize>,
    /// When the greatest of these numbers grew.
    round_starts: Vec<Time>,
    /// The number of rounds in earlier eras, from which each validator counts on.
    earlier_rounds: usize,
    /// When each validator has decided a block, if that was before it had a certificate.
    pub(crate) decided: BTreeMap<(BlockId, PeerId), Time>,
    /// In a traced run, the step in which each node has first decided or connected a block.
    pub(crate) commit_steps: BTreeMap<(BlockId, PeerId), u64>,
    /// The mutex is never locked. It keeps a [`Trial`](crate::Trial) `Sync` although an oracle need
    /// not be.
    oracle: Option<Mutex<Box<dyn Oracle>>>,
    /// The first violation that the engine's oracle has found, or a check of a validator's start.
    pub(crate) violation: Option<String>,
    /// The first conflicting commits that an honest validator has reported.
    pub(crate) conflict: Option<String>,
}

impl EngineLog {
    pub(super) fn new(chain: &Chain) -> Self {
        Self {
            counts: BTreeMap::new(),
            rounds: BTreeMap::new(),
            round_starts: Vec::new(),
            earlier_rounds: 0,
            decided: BTreeMap::new(),
            commit_steps: BTreeMap::new(),
            oracle: chain.engine().oracle().map(Mutex::new),
            violation: None,
            conflict: None,
        }
    }

    /// The next engine has its own rounds and lemmas.
    pub(super) fn on_switch(&mut self, chain: &Chain) {
        self.oracle = Self::new(chain).oracle;
        self.rounds.clear();
        self.earlier_rounds = self.round_starts.len();
    }

    /// See [`RunLog::rounds`].
    pub(crate) fn rounds_in(&self, window: Range<Time>) -> Option<u64> {
        let starts = self.round_starts.iter().filter(|at| window.contains(at));
        (!self.round_starts.is_empty()).then(|| starts.count() as u64)
    }

    pub(super) fn on_event(
        &mut self,
        now: Time,
        peer: PeerId,
        event: EngineEvent,
        is_honest: bool,
    ) {
        match (event, &mut self.oracle) {
            (EngineEvent::Count(name), _) => {
                *self.counts.entry(name).or_default() += 1;
                if is_honest && name == RunLog::ROUNDS {
                    self.on_round(now, peer);
                }
            }
            (EngineEvent::Fact(by, fact), Some(oracle))
                if is_honest && self.violation.is_none() =>
            {
                let oracle = oracle.get_mut().expect("only a lock can poison a mutex");
                self.violation = oracle.on_fact(by, &*fact).err();
            }
            (EngineEvent::Conflict(sentence), _) if is_honest => {
                self.conflict.get_or_insert_with(|| format!("node {}: {sentence}", peer.0));
            }
            _ => {}
        }
    }

    fn on_round(&mut self, now: Time, peer: PeerId) {
        let rounds = self.rounds.entry(peer).or_insert(self.earlier_rounds);
        *rounds += 1;
        if *rounds > self.round_starts.len() {
            self.round_starts.push(now);
        }
    }
}
