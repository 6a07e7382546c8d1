//! What an engine counts and reports during a run.

use std::collections::BTreeMap;
use std::sync::Mutex;

use synod_consensus::Chain;
use synod_consensus::engine::{BlockId, EngineEvent, Oracle, PeerId, Time};

pub(crate) struct EngineLog {
    /// The sums over all peers.
    pub(crate) counts: BTreeMap<&'static str, u64>,
    /// When each validator has decided a block, if that was before it had a certificate.
    pub(crate) decided: BTreeMap<(BlockId, PeerId), Time>,
    /// In a traced run, the step in which each peer has first decided or connected a block.
    pub(crate) commit_steps: BTreeMap<(BlockId, PeerId), u64>,
    /// The mutex is never locked. It keeps a [`Trial`](super::Trial) `Sync` although an oracle need
    /// not be.
    oracle: Option<Mutex<Box<dyn Oracle>>>,
    /// The first violation that the engine's oracle has found.
    pub(crate) violation: Option<String>,
}

impl EngineLog {
    pub(super) fn new(chain: &Chain) -> Self {
        Self {
            counts: BTreeMap::new(),
            decided: BTreeMap::new(),
            commit_steps: BTreeMap::new(),
            oracle: chain.other().and_then(|rule| rule.engine().oracle()).map(Mutex::new),
            violation: None,
        }
    }

    pub(super) fn on_event(&mut self, event: EngineEvent, is_honest: bool) {
        match (event, &mut self.oracle) {
            (EngineEvent::Count(name), _) => *self.counts.entry(name).or_default() += 1,
            (EngineEvent::Fact(by, fact), Some(oracle))
                if is_honest && self.violation.is_none() =>
            {
                let oracle = oracle.get_mut().expect("only a lock can poison a mutex");
                self.violation = oracle.on_fact(by, &*fact).err();
            }
            _ => {}
        }
    }
}
