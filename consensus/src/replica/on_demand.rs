//! Blocks on demand ([`Genesis::is_on_demand`](synod_ledger::Genesis::is_on_demand)):
//! blocks are made only on request.
//!
//! The host drafts a block ([`Replica::draft`]) and adds it ([`OnDemandCommand::AddBlock`]).
//! Validators make theirs by votes as on every chain, but a transaction can wait at its peer until
//! the host lets it go ([`OnDemandCommand::HoldPayments`]).
//!
//! The chain's time moves by its blocks, one second each, and the host can set it forward
//! ([`OnDemandCommand::SetTime`]). Timers follow the host's clock as always.

use alloc::vec::Vec;

use synod_ledger::{
    Address, Amount, Block, BlockId, CoinView as _, Coinbase, Header, Height, Output, Seal, Tx,
};
use synod_machine::{Out, Time};

use super::Replica;
use crate::interface::{Event, GossipItem, OnDemandCommand};
use crate::record::Record;
use crate::store::next_time;

/// What a new block contains.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The parent: the tip, or an earlier block where another branch begins.
    pub parent: BlockId,
    /// The transactions, each after those that it depends on.
    pub payments: Vec<Tx>,
    /// Who gets the reward. It lacks the fees of transactions whose UTXOs are not at hand.
    pub to: Address,
}

/// Why a block cannot be drafted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DraftError {
    /// A transaction is invalid.
    #[error("the block of height {height} would be invalid, because one of its transactions is")]
    Invalid {
        /// The new block's height.
        height: Height,
    },
    /// The chain has timed blocks.
    #[error("this chain has timed blocks, and makes none on demand")]
    NotOnDemand,
    /// The peer does not know the parent, or the parent belongs to a past era.
    #[error("this node does not know the parent")]
    Parent,
    /// This node's wallet has signed another block, and would lose its stake.
    #[error(
        "this node's wallet has signed another block of height {height} or of the same second, \
         and would lose its stake"
    )]
    Signed {
        /// The new block's height.
        height: Height,
    },
    /// The peer has no key with a stake.
    #[error("this node has no stake")]
    Stake,
    /// Validators vote on each block.
    #[error("the validators of this chain make blocks from transactions only")]
    Votes,
    /// No block meets the target, which a devnet should have at its easiest.
    #[error("the genesis has too difficult a target for blocks on demand")]
    Work,
}

impl Replica {
    /// Makes a block that [`OnDemandCommand::AddBlock`] can add.
    pub fn draft(&self, draft: &Draft) -> Result<Block, DraftError> {
        let chain = self.chain();
        if !chain.genesis().is_on_demand() {
            return Err(DraftError::NotOnDemand);
        }
        let parent = self.tree().get(&draft.parent).ok_or(DraftError::Parent)?.header();
        if chain.is_past(parent) {
            return Err(DraftError::Parent);
        }
        let rules = chain.rules();
        let height = parent.height.next();
        let fees = draft.payments.iter().filter_map(|tx| self.fee_among(tx, &draft.payments));
        let reward =
            fees.fold(rules.subsidy(height), |sum, fee| Amount(sum.0.saturating_add(fee.0)));
        let outputs =
            (reward > Amount::ZERO).then(|| Output::plain(reward, draft.to)).into_iter().collect();
        // Two empty children of one parent would otherwise be the same block.
        let extra = self.extra.wrapping_add(self.tree().children(&draft.parent).count() as u64);
        let coinbase = Coinbase { chain: rules.chain, height, extra, outputs };
        let root = Block::root_of(&coinbase, &draft.payments);
        let time = next_time(parent, self.store.on_demand_time);
        let header = Header {
            chain: parent.chain,
            parent: parent.id(),
            height,
            time,
            root,
            seal: Seal::Genesis,
        };
        let header = self.seal_draft(header, &coinbase, &draft.payments)?;
        Ok(Block::new(header, coinbase, draft.payments.clone()))
    }

    /// The fee of one of a block's transactions, if the amounts that it spends are known.
    fn fee_among(&self, tx: &Tx, payments: &[Tx]) -> Option<Amount> {
        if let Some(fee) = self.mempool().fee(&tx.id()) {
            return Some(fee);
        }
        let coins = self.mempool().coin_view(self.state());
        let mut spent = Amount::ZERO;
        for input in &tx.inputs {
            let known = coins.coin(&input.coin).map(|coin| coin.output);
            let in_block = || {
                let parent = payments.iter().find(|it| it.id() == input.coin.tx)?;
                parent.outputs.get(input.coin.index as usize).copied()
            };
            spent = spent.checked_add(known.or_else(in_block)?.amount)?;
        }
        spent.checked_sub(Amount::checked_sum(tx.outputs.iter().map(|output| output.amount))?)
    }

    /// The time of the next block, at the earliest. Only meaningful on a devnet.
    pub fn on_demand_time(&self) -> Time {
        next_time(self.store.tip().header(), self.store.on_demand_time)
    }

    pub(crate) fn on_demand_command(
        &mut self,
        now: Time,
        command: OnDemandCommand,
        out: &mut Out<Self>,
    ) {
        if !self.chain().genesis().is_on_demand() {
            return;
        }
        match command {
            OnDemandCommand::AddBlock(block) => {
                // The host sees in the tree whether the block was valid.
                if self.accept_block(now, block.clone(), None, out) == Ok(true) {
                    out.emit(Event::Publish(GossipItem::Block(block)));
                }
            }
            OnDemandCommand::HoldPayments(_) if !self.chain().about().is_final() => {}
            OnDemandCommand::HoldPayments(is_holding) => {
                for tx in self.pool.hold(is_holding) {
                    self.spread(now, tx, None, out);
                }
            }
            OnDemandCommand::SetTime(time) => {
                self.store.on_demand_time = time;
                out.persist(Record::on_demand_time_key(), Record::OnDemandTime(time));
            }
        }
    }
}

#[cfg(test)]
mod tests;
