//! Checks of transactions: nodes keep what they acknowledged, and confirmed transactions stay
//! confirmed.

use std::collections::{BTreeMap, BTreeSet};

use synod_ledger::{Block, Mempool, Tx, TxId};
use synod_machine::PeerId;
use synod_peer::Peer;
use synod_sim::World;

use super::{CheckResult, Oracle, Oracles, Verdict};
use crate::Trial;
use crate::config::Action;
use crate::trial::FullPeers;

/// A node forgets an accepted transaction when the block that confirms it, or conflicts with it,
/// lies this deep below the tip.
const FINAL_DEPTH: u64 = 100;

impl Oracles {
    /// Checks that each transaction that a node acknowledged is in its mempool or in its chain, or
    /// can no longer be confirmed.
    pub(super) fn check_acknowledged(
        &self,
        world: &World<Trial>,
        peer: PeerId,
        host: &Peer,
    ) -> CheckResult {
        let pool = host.replica().mempool();
        let tip = host.replica().tip();
        let Some(tip) = self.model.find(&tip) else { return Ok(()) };
        let may_be_forgotten =
            |id| has_left_final_blocks(world) && host.replica().tx_status(id).is_none();
        for id in self.payments_in_scope(world) {
            let acknowledged = &world.experiment().acknowledged()[id];
            if acknowledged.by != peer
                || self.was_wiped_since(peer, acknowledged.at)
                || pool.contains(id)
            {
                continue;
            }
            if !self.model.has(tip, id)
                && !may_be_forgotten(id)
                && self.is_acceptable(world, pool, tip, &acknowledged.tx)
            {
                let reason = format!(
                    "node {} acknowledged transaction {:?} at {}, but has it neither in its chain \
                     nor in its mempool",
                    peer.0, id.0, acknowledged.at
                );
                return Err(Verdict::Unsafe(Oracle::Promise, reason));
            }
        }
        Ok(())
    }

    /// Whether a transaction is in the chains of all online nodes that are not faulty.
    pub(super) fn is_everywhere(&self, world: &World<Trial>, tx: &Tx) -> bool {
        let peers = world.net().peers().filter(|peer| !self.is_faulty(*peer));
        let mut hosts = peers.filter_map(|peer| world.net().full_peer(peer));
        hosts.all(|host| {
            let tip = self.model.find(&host.replica().tip());
            tip.is_some_and(|tip| self.model.has(tip, &tx.id()))
        })
    }

    /// Whether no node acknowledged a transaction, or the node that did can no longer confirm it:
    /// the transaction is not in the node's chain, and one of its UTXOs does not exist there.
    pub(super) fn cannot_be_confirmed(&self, world: &World<Trial>, tx: &Tx) -> bool {
        let id = tx.id();
        let Some(acknowledged) = world.experiment().acknowledged().get(&id) else { return true };
        let Some(replica) = world.net().full_peer(acknowledged.by).map(Peer::replica) else {
            return false;
        };
        let Some(tip) = self.model.find(&replica.tip()) else { return false };
        let exists =
            |input: &synod_ledger::TxInput| self.model.coins.coin(tip, input.coin).is_some();
        !self.model.has(tip, &id) && !tx.inputs.iter().all(exists)
    }

    /// Checks that transactions that were confirmed at any node are confirmed or pending at the
    /// end. A conflicting transaction may have replaced a confirmed one, but only in a
    /// reorganisation that was at least as deep as the number of confirmations.
    /// [`Oracle::ForkChoice`] checks that the nodes were right to reorganise.
    pub(super) fn check_finality(&self, world: &World<Trial>) -> CheckResult {
        let net = world.net();
        let peers = net.peers().filter(|peer| !self.is_faulty(*peer));
        let hosts: Vec<&Peer> = peers.filter_map(|peer| net.full_peer(peer)).collect();
        let Some(tip) = hosts.first().and_then(|host| self.model.find(&host.replica().tip()))
        else {
            return Ok(());
        };
        let main_chain: BTreeSet<usize> = self.model.coins.chain_of(tip).collect();
        let abandoned = self.confirmed.difference(&main_chain);
        let (decided, abandoned): (Vec<&Block>, Vec<&Block>) = abandoned
            .map(|index| &self.model.at(*index).block)
            .partition(|block| self.model.is_final_at_once(block.header()));
        // A switch may drop a decided block that was on no honest disk, and has its own check.
        if let Some(block) = decided.iter().find(|it| !self.plan.chain.is_past(it.header())) {
            let id = block.id().0;
            let reason = format!("block {id:?} was decided, but is not in the chain at the end");
            return Err(Verdict::Unsafe(Oracle::Finality, reason));
        }
        if self.plan.actions.iter().any(|action| matches!(action, Action::Wipe { .. })) {
            return Ok(()); // The nodes that had the transaction may have lost their disks.
        }
        if !world.experiment().faults().twins().is_empty() {
            return Ok(()); // The node that took it may be a twin, which promises nothing.
        }
        let abandoned = abandoned.into_iter().flat_map(Block::payments);
        let abandoned: BTreeMap<TxId, &Tx> = abandoned.map(|tx| (tx.id(), tx)).collect();
        // After a deep reorganisation, a mempool may have no room for all transactions that return.
        // Their nodes have forgotten them by then.
        let room = self.plan.limits.mempool.payments_max;
        let lost_max =
            if has_left_final_blocks(world) { abandoned.len().saturating_sub(room) } else { 0 };
        let is_lost = |(id, tx): &(&TxId, &&Tx)| {
            let is_pending = || hosts.iter().any(|host| host.replica().mempool().contains(id));
            // A mempool that contains a conflicting transaction cannot accept this one.
            let all_can_accept = || {
                hosts
                    .iter()
                    .all(|host| self.is_acceptable(world, host.replica().mempool(), tip, tx))
            };
            !self.model.has(tip, id) && !is_pending() && all_can_accept()
        };
        match abandoned.iter().filter(is_lost).nth(lost_max) {
            Some((id, _)) => {
                let depth = self.plan.confirmations;
                let reason = format!(
                    "transaction {:?} had {depth} confirmations, but is lost at the end",
                    id.0
                );
                Err(Verdict::Unsafe(Oracle::Finality, reason))
            }
            None => Ok(()),
        }
    }

    /// Whether the mempool of a node whose chain ends with `tip` can accept a transaction.
    fn is_acceptable(&self, world: &World<Trial>, pool: &Mempool, tip: usize, tx: &Tx) -> bool {
        let mut ancestors = BTreeSet::new();
        let limits = &self.plan.limits.mempool;
        let has_room =
            pool.len() < limits.payments_max && pool.bytes() + tx.len() <= limits.bytes_max;
        has_room
            && self.has_coins(world, pool, tip, tx, &mut ancestors)
            && ancestors.len() <= limits.ancestors_max
    }

    /// Whether all UTXOs that a transaction spends are available. Adds the unconfirmed transactions
    /// on which it depends to `ancestors`.
    fn has_coins(
        &self,
        world: &World<Trial>,
        pool: &Mempool,
        tip: usize,
        tx: &Tx,
        ancestors: &mut BTreeSet<TxId>,
    ) -> bool {
        let id = tx.id();
        let height = self.model.at(tip).height;
        tx.inputs.iter().all(|input| {
            // Of two conflicting transactions, the mempool keeps the first.
            if pool.spender(&input.coin).is_some_and(|spender| spender != id) {
                return false;
            }
            if let Some(coin) = self.model.coins.coin(tip, input.coin) {
                let maturity = self.plan.chain.genesis().ledger.maturity;
                return !coin.is_reward || height + 1 >= coin.height + maturity;
            }
            let parent_id = input.coin.tx;
            if self.model.has(tip, &parent_id) {
                return false; // The UTXO existed and has been spent.
            }
            ancestors.insert(parent_id);
            let acknowledged =
                world.experiment().acknowledged().get(&parent_id).map(|payment| &payment.tx);
            match pool.get(&parent_id).or(acknowledged) {
                Some(parent) => self.has_coins(world, pool, tip, parent, ancestors),
                None => false,
            }
        })
    }
}

/// Whether a reorganisation was deeper than [`FINAL_DEPTH`].
fn has_left_final_blocks(world: &World<Trial>) -> bool {
    let deepest = world.experiment().observed().reorganisations.last_key_value();
    deepest.is_some_and(|(depth, _)| *depth > FINAL_DEPTH)
}
