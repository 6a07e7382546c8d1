//! Checks that the nodes which will run can make the blocks of the new era.

use synod_collections::Collect;
use synod_consensus::engine::Makers;
use synod_ledger::Address;

use super::plan::Plan;
use super::{SwitchError, quorum};
use crate::control::faults;

impl Plan {
    /// The validators of the new era, or the nodes with a hash rate or a stake.
    pub(super) fn find_makers(&self) -> Vec<usize> {
        let mut makers = self.new.makers();
        match self.chain.about().makers() {
            Makers::Miners if !self.new.is_play() => makers.retain(|index| {
                self.configs[index].mining.as_ref().is_some_and(|mining| mining.hash_rate > 0)
            }),
            Makers::Stakers => return self.find_stakers(),
            _ => {}
        }
        makers
    }

    /// Refuses an era in which the running nodes can make no block. Returns a warning if they
    /// cannot make all progress, or not yet.
    pub(super) fn check_liveness(&self) -> Result<Option<String>, SwitchError> {
        let active = self.active();
        if self.are_enough(&active) {
            let is_split = self.is_running && !self.sides().iter().any(|it| self.are_enough(it));
            let warning = "no side of the partition has a quorum; `synod fault heal` ends it";
            return Ok(is_split.then(|| warning.to_owned()));
        }
        let (reason, remedy) = self.explain_stall(&active);
        let has_maker = self.makers.iter().any(|index| active.contains(index));
        if self.is_scheduled || has_maker && !self.chain.about().is_final() {
            return Ok(Some(reason));
        }
        Err(SwitchError::NoMaker { reason, remedy })
    }

    /// Corrects a refusal if stores have ruled out `planned` nodes, which no restart would help.
    pub(super) fn blame_stores(&self, error: SwitchError, mut planned: Vec<usize>) -> SwitchError {
        planned.retain(|index| self.makers.contains(index) && !self.starting.contains(index));
        if planned.is_empty() {
            return error;
        }
        let names = self.new.nodes.list(&planned);
        SwitchError::NoMaker {
            reason: format!("the stores of {names} cannot be read, or lack pruned blocks"),
            remedy: "choose other nodes with `--validators`, or another engine".to_owned(),
        }
    }

    /// The nodes that will run, without those that are paused again.
    pub(super) fn active(&self) -> Vec<usize> {
        self.starting.iter().copied().filter(|index| !self.nodes[index].is_paused()).collect()
    }

    /// The active full nodes, grouped by who can reach whom.
    pub(super) fn sides(&self) -> Vec<Vec<usize>> {
        let full = self.active().into_iter().filter(|index| !self.configs[index].light);
        let faults = full.map(|index| (index, self.nodes[&index].folder.faults.clone()));
        faults::sides(&self.new.nodes, &faults.collect_map())
    }

    fn are_enough(&self, nodes: &[usize]) -> bool {
        if self.new.validators.is_empty() {
            return self.makers.iter().any(|index| nodes.contains(index));
        }
        let voters = nodes.iter().filter_map(|index| self.new.validators.id_of(*index));
        quorum::can_begin(&self.chain, &Vec::from_iter(voters), self.first_height)
    }

    /// Why these nodes are not enough, and what to do.
    fn explain_stall(&self, active: &[usize]) -> (String, String) {
        let mut down = self.makers.clone();
        down.retain(|index| !active.contains(index));
        let names = self.new.nodes.list(&down);
        let restart = format!("first run `synod fault restart {names}`");
        match self.chain.about().makers() {
            Makers::Miners if down.is_empty() => (
                "no node has a hash rate".to_owned(),
                "add `--hash-rate 2k` to the switch".to_owned(),
            ),
            Makers::Stakers if down.is_empty() => (
                "no node has a stake".to_owned(),
                "`synod switch pos --validators all` gives each node a new stake; a node that \
                 mints for another wallet first needs `synod node set NODE --miner miner-NODE`"
                    .to_owned(),
            ),
            Makers::Validators => (
                format!("the running validators are no quorum without {names}"),
                format!("{restart}, or choose others with `synod switch --validators NODES`"),
            ),
            makers => (format!("none of the {} is running", makers.name()), restart),
        }
    }

    /// The nodes that have a stake or get one. Until a store has told, any node may have one.
    fn find_stakers(&self) -> Vec<usize> {
        let new_stakes = &self.chain.genesis().era().expect("an era was added").stakes;
        let has_stake = |owner: Address| match &self.stakes {
            _ if new_stakes.iter().any(|stake| stake.address == owner) => true,
            Some(stakes) => stakes.iter().any(|(staker, _)| *staker == owner),
            None => self.inherits_stakes(),
        };
        let stakers = self.new.nodes.iter().filter(|(_, node)| has_stake(node.miner));
        stakers.map(|(index, _)| index).collect()
    }
}
