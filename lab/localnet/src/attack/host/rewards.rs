//! The requests that only attacks on the rewards make.

use synod_attacks::script::{BlocksFound, Rewards, Stake, Step};
use synod_node::api::types::{BlockRef, ChainQuery, NodeStatus, TreeQuery};
use synod_peer::Behaviour;

use super::{AttackProgress, Host};
use crate::attack::report::AttackCosts;
use crate::error::LocalnetError;

/// The result of an attack on the rewards, with the costs that only real nodes can measure.
pub(crate) struct Played {
    pub(crate) rewards: Rewards,
    pub(crate) costs: AttackCosts,
}

impl Host<'_> {
    /// Runs an attack on the rewards, until it ends or `stop` completes.
    pub(crate) async fn rewards(
        mut self,
        stop: impl Future<Output = ()>,
        on_progress: &mut dyn FnMut(AttackProgress<'_>),
    ) -> Result<Played, LocalnetError> {
        let Step::Rewarded(rewards) = self.play(stop, on_progress).await? else {
            unreachable!("`{}` must be an attack on the rewards", self.attack.strategy.name)
        };
        // A staker's costs are not reported, so skip them: the report then works even if the
        // staker's node is down.
        let is_pool = self.attacker.as_ref().is_some_and(|it| it.own_node().is_some());
        Ok(Played {
            rewards: rewards.map_err(|timeout| self.timed_out(timeout))?,
            costs: if is_pool { self.costs().await? } else { AttackCosts::default() },
        })
    }

    /// Restarts the attacker's nodes with a behaviour. Costs are counted from the moment at which
    /// the nodes become Byzantine.
    pub(super) async fn turn(&mut self, behaviour: Behaviour) -> Result<(), LocalnetError> {
        let attacker = self.attacker.as_mut().expect("an attacker that turns has nodes");
        attacker.turn(self.network, behaviour).await?;
        if behaviour != Behaviour::Honest {
            self.before = self.resources().await?;
        }
        Ok(())
    }

    pub(super) async fn count_found(&mut self, above: u64) -> Result<BlocksFound, LocalnetError> {
        let node = self.attackers()[0];
        let client = self.client(node);
        let tree = client.tree(TreeQuery { depth: Some(TREE_DEPTH) }).await;
        for known in tree.map_err(|error| self.error(node, error))? {
            let is_stored = matches!(known.status, NodeStatus::Body | NodeStatus::Valid);
            if known.height.0 > above && is_stored && !self.found.contains_key(&known.id) {
                let block = client.block(BlockRef::Id(known.id)).await;
                let block = block.map_err(|error| self.error(node, error))?;
                self.found.insert(known.id, self.is_own(&block.summary));
            }
        }
        Ok(BlocksFound::count(self.found.values().copied()))
    }

    pub(super) async fn owners(&self, above: u64) -> Result<Vec<bool>, LocalnetError> {
        let node = self.network.merchant_peer;
        let mut owners = Vec::new();
        let mut before = None;
        loop {
            let page =
                self.client(node).chain(ChainQuery { before, limit: Some(PAGE_BLOCKS) }).await;
            let page = page.map_err(|error| self.error(node, error))?;
            let counted = page.iter().take_while(|block| block.height.0 > above);
            owners.extend(counted.map(|block| self.is_own(block)));
            before = page.last().map(|block| block.height.0);
            if before.is_none_or(|lowest| lowest <= above + 1) {
                owners.reverse();
                return Ok(owners);
            }
        }
    }

    pub(super) async fn stake_at(&self, node: usize) -> Result<Stake, LocalnetError> {
        let mut stake = Stake::default();
        if let Some(info) = self.network.stake_reported_by(node, self.attackers()[0]).await? {
            stake.locked = info.locked;
            stake.total = info.total;
            stake.slashed_at = info.lost_at.map(|height| height.0);
        }
        Ok(stake)
    }
}

/// The number of heights of the block tree to request: enough for the attacker's lead and for one
/// second's new blocks.
const TREE_DEPTH: u32 = 200;
/// The number of blocks per request.
const PAGE_BLOCKS: u32 = 200;
