//! Checks that the nodes which will run can make the blocks of the new era.

use synod_consensus::engine::Makers;
use synod_ledger::Address;

use crate::description::NodeId;
use crate::error::SwitchError;
use crate::query::liveness::{self, Outlook, Stall};
use crate::query::quorum::NextBlock;
use crate::switch::plan::Plan;

impl Plan {
    /// The validators of the new era, or the nodes with a hash rate or a stake.
    pub(super) fn find_makers(&self) -> Vec<NodeId> {
        match self.chain.about().makers() {
            Makers::Miners => liveness::miners(&self.new, &self.configs),
            Makers::Stakers => self.find_stakers(),
            _ => self.new.makers(),
        }
    }

    /// Refuses an era in which the running nodes can make no block. Returns a warning instead if
    /// liveness is only partial or delayed.
    pub(super) fn check_liveness(&self) -> Result<Option<String>, SwitchError> {
        let active = self.active();
        let outlook = Outlook {
            chain: &self.chain,
            description: &self.new,
            makers: &self.makers,
            sides: &if self.is_running { self.sides() } else { vec![active.clone()] },
            next_block: NextBlock::FirstOfEra(self.first_height),
        };
        let Some(stall) = outlook.stall() else { return Ok(None) };
        let remedy = match stall {
            Stall::NoHashRate => "add `--hash-rate 2k` to the switch".to_owned(),
            Stall::NoStake => "`synod switch pos --validators all` gives each node a new stake; a \
                               node that mints for another wallet first needs `synod node set \
                               NODE --miner miner-NODE`"
                .to_owned(),
            Stall::MakersDown(..)
            | Stall::ValidatorsDown(_)
            | Stall::LeadersDown(_)
            | Stall::ValidatorsLost
            | Stall::Partition
            | Stall::TipAhead(_) => stall.remedy(),
        };
        let has_maker = self.makers.iter().any(|index| active.contains(index));
        let makes_blocks = has_maker && !self.chain.about().is_final();
        let has_quorum = matches!(stall, Stall::Partition | Stall::LeadersDown(_));
        if has_quorum || self.is_scheduled || makes_blocks {
            return Ok(Some(format!("{stall}; {remedy}")));
        }
        Err(SwitchError::NoMaker { reason: stall.to_string(), remedy })
    }

    /// Replaces `error` if block makers among `planned` cannot start because of their stores.
    /// Restarting those nodes would not help.
    pub(super) fn blame_stores(&self, error: SwitchError, mut planned: Vec<NodeId>) -> SwitchError {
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

    /// The nodes that will run, except for those that will be paused again.
    pub(super) fn active(&self) -> Vec<NodeId> {
        self.starting.iter().copied().filter(|index| !self.nodes[index].is_paused()).collect()
    }

    /// The active full nodes, grouped by who can reach whom.
    pub(super) fn sides(&self) -> Vec<Vec<NodeId>> {
        liveness::sides(&self.new, &self.nodes, &self.active())
    }

    /// The nodes that have a stake or get one. Until the stakes are read from a store, assumes that
    /// every node inherits one, if the era inherits stakes.
    fn find_stakers(&self) -> Vec<NodeId> {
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
