//! Checks that the nodes which will run can make the blocks of the new era.

use synod_collections::Collect;
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_node::api::types::AddressQuery;

use super::SwitchError;
use super::plan::Plan;
use crate::control::faults;
use crate::nodes::network::Network;

impl Plan {
    /// The validators of the new era, or the nodes with a hash rate or a stake.
    pub(super) async fn find_makers(&self, network: &Network) -> Vec<usize> {
        let mut makers = self.new.makers();
        match self.chain.about().makers() {
            Makers::Miners if !self.new.is_play() => makers.retain(|index| {
                self.configs[index].mining.as_ref().is_some_and(|mining| mining.hash_rate > 0)
            }),
            Makers::Stakers => return self.find_stakers(network).await,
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
        self.chain.stakes().sum(voters) >= self.chain.quorum_stake()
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
                "no node is known to have a stake".to_owned(),
                "`synod switch pos --validators all` gives each node a new stake".to_owned(),
            ),
            Makers::Validators => (
                format!("the running validators are no quorum without {names}"),
                format!("{restart}, or choose others with `synod switch --validators NODES`"),
            ),
            makers => (format!("none of the {} is running", makers.name()), restart),
        }
    }

    /// Stakes change with transactions, so a running node is asked. Without one, the stakes count
    /// that were created, and the wallets whose keys nodes have got.
    async fn find_stakers(&self, network: &Network) -> Vec<usize> {
        let genesis = self.chain.genesis();
        let new_stakes = &genesis.era().expect("an era was added").stakes;
        let ever_created = genesis.created_stakes();
        let can_ask = self.is_running && self.old.genesis().stake_rules().is_some();
        let witness = if can_ask { network.witness().await.ok() } else { None };
        let mut stakers = Vec::new();
        for (index, node) in self.new.nodes.iter() {
            let mut has_stake = ever_created.contains_key(&node.miner)
                || node.miner_wallet.is_some() && self.nodes[&index].folder.has_stake_key;
            if let Some(witness) = &witness
                && new_stakes.iter().all(|stake| stake.address != node.miner)
                && let Ok(info) = witness.client.address(node.miner, AddressQuery::default()).await
                && let Some(stake) = info.stake
            {
                has_stake = stake.locked > Amount::ZERO;
            }
            stakers.extend(has_stake.then_some(index));
        }
        stakers
    }
}
