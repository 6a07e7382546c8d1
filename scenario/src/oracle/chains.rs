//! Checks of a node's blocks, tip and UTXOs.

use std::time::Duration;

use synod_ledger::{Block, BlockId, BlockNode, BlockStatus, BlockTree, Coin, Engine, OutPoint};
use synod_machine::PeerId;
use synod_peer::{Peer, Record};
use synod_sim::World;

use super::coins::{Digest, ModelCoin};
use super::headers::Wide;
use super::{CheckResult, Oracle, Oracles, Scope, Verdict, has_body};
use crate::Trial;
use crate::config::Action;
use crate::trial::body;

impl Oracles {
    /// Checks the blocks that a node has accepted or refused since the last check.
    pub(super) fn check_blocks(
        &mut self,
        world: &World<Trial>,
        peer: PeerId,
        host: &Peer,
    ) -> CheckResult {
        let describe = |id: BlockId| format!("block {:?} at node {}", id.0, peer.0);
        for node in self.blocks_in_scope(peer, host) {
            let id = node.id();
            let status = node.status();
            self.check_certificate(peer, node)?;
            let is_valid = match status {
                BlockStatus::Valid => true,
                // The reference ledger no longer checks all that made it invalid.
                BlockStatus::Invalid if self.plan.chain.is_past(node.header()) => continue,
                BlockStatus::Invalid => false,
                BlockStatus::Body | BlockStatus::Header => continue,
            };
            if self.peers[peer.0 as usize].checked_blocks.contains(&id)
                || id == self.plan.chain.id()
            {
                continue;
            }
            // A block may have left the memory, but not be on the disk yet. It is checked later,
            // and so are its descendants.
            let Some(block) = body(world.net(), peer, id) else { continue };
            if is_valid && self.model.find(&block.header().parent).is_none() {
                continue;
            }
            let was_known = self.model.find(&id).is_some();
            let result = self.model.add_block(&block);
            match (is_valid, result) {
                (true, Ok(index)) => {
                    if !has_same_content(&block, &self.model.at(index).block) {
                        return Err(Verdict::Unsafe(
                            Oracle::Block,
                            format!("{} has different content than at another node", describe(id)),
                        ));
                    }
                    let certificate = self.model.check_certificate(block.shared_header());
                    certificate.map_err(|(oracle, reason)| {
                        Verdict::Unsafe(oracle, format!("{}: {reason}", describe(id)))
                    })?;
                }
                (true, Err((oracle, reason))) => {
                    return Err(Verdict::Unsafe(oracle, format!("{}: {reason}", describe(id))));
                }
                // Another node has accepted this block. If the nodes do not agree in the end,
                // `check_final` reports it.
                (false, Ok(_)) if was_known => {}
                (false, Ok(_)) => {
                    return Err(Verdict::Unsafe(
                        Oracle::Block,
                        format!("{} was refused although it is valid", describe(id)),
                    ));
                }
                (false, Err(_)) => {}
            }
            self.peers[peer.0 as usize].checked_blocks.insert(id);
        }
        Ok(())
    }

    /// Checks the certificate of a header that a node knows, whether or not the node has the
    /// block's body.
    fn check_certificate(&mut self, peer: PeerId, node: &BlockNode) -> CheckResult {
        let id = node.id();
        if id == self.plan.chain.id()
            || !self.peers[peer.0 as usize].checked_certificates.insert(id)
        {
            return Ok(());
        }
        let certificate = self.model.check_certificate(node.shared_header());
        certificate.map_err(|(oracle, reason)| {
            Verdict::Unsafe(oracle, format!("block {:?} at node {}: {reason}", id.0, peer.0))
        })
    }

    /// Checks that all blocks of a node's chain have been checked. Call this when the network is
    /// idle: a block that has not been checked by then is neither in the node's memory nor on its
    /// disk.
    pub(super) fn check_bodies(&self, peer: PeerId, host: &Peer) -> CheckResult {
        let replica = host.replica();
        let checked = &self.peers[peer.0 as usize].checked_blocks;
        let is_lost = |id: &BlockId| *id != self.plan.chain.id() && !checked.contains(id);
        match replica.tree().ancestry(&replica.tip()).map(|header| header.id()).find(is_lost) {
            Some(id) => {
                let reason = format!("block {:?} of the chain of node {} is missing", id.0, peer.0);
                Err(Verdict::Unsafe(Oracle::Durability, reason))
            }
            None => Ok(()),
        }
    }

    /// Checks that no header's time is further ahead of the node's own clock than the rule allows.
    pub(super) fn check_clock(
        &self,
        world: &World<Trial>,
        peer: PeerId,
        host: &Peer,
    ) -> CheckResult {
        let sets_own_clock = |action: &Action| {
            matches!(action, Action::Clock { .. }) && action.peers().contains(&peer)
        };
        if self.plan.actions.iter().any(sets_own_clock) {
            // The clock may have been further ahead when the node accepted the header.
            return Ok(());
        }
        let sets_any_clock = |action: &Action| matches!(action, Action::Clock { .. });
        let chain = &self.plan.chain;
        // A node accepts the time on which a quorum agreed, and the clocks of that quorum may be
        // wrong.
        if chain.about().is_final() && self.plan.actions.iter().any(sets_any_clock) {
            return Ok(());
        }
        let ahead_max = match &chain.genesis().engine {
            Engine::Other(params) => (params.params.get("early_max_ms"))
                .and_then(|millis| millis.as_u64().filter(|_| !chain.about().is_final()))
                .map_or(FUTURE_MIN, Duration::from_millis),
            Engine::Pbft(_) => FUTURE_MIN,
            Engine::Pos(params) => Duration::from_millis(params.future_max_ms),
            Engine::Pow(_) => FUTURE_MIN.max(chain.block_time() * FUTURE_BLOCKS),
        };
        let latest = world.net().clock(peer) + ahead_max;
        let mut blocks = self.blocks_in_scope(peer, host);
        match blocks.find(|it| it.header().time > latest && self.model.is_sealed_now(it.header())) {
            Some(node) => {
                let reason = format!(
                    "block {:?} at node {} has the time {}, at most {latest} is allowed",
                    node.id().0,
                    peer.0,
                    node.header().time
                );
                Err(Verdict::Unsafe(Oracle::Header, reason))
            }
            None => Ok(()),
        }
    }

    /// Checks that a node's tip is the end of the heaviest chain whose blocks it has, and that the
    /// node did not replace its previous tip by one with less or equal work. Neither holds if the
    /// engine chooses the head.
    pub(super) fn check_tip(
        &mut self,
        world: &World<Trial>,
        peer: PeerId,
        host: &Peer,
    ) -> CheckResult {
        let replica = host.replica();
        if !replica.is_settled() || self.plan.chain.chooses_head() {
            return Ok(());
        }
        let tree = replica.tree();
        let tip = replica.tip();
        if tree.get(&tip).is_some_and(|node| self.plan.chain.is_past(node.header())) {
            return Ok(()); // No rule chooses among the branches of a past era.
        }
        let tip_work = self.work_of(tree, tip);
        for node in self.blocks_in_scope(peer, host).filter(|node| has_body(node.status())) {
            let work = self.work_of(tree, node.id());
            let keeps_final = || tree.is_on_chain(&tree.last_final().id(), &node.id());
            if work > tip_work && is_complete(tree, node) && keeps_final() {
                let id = node.id().0;
                let peer = peer.0;
                let reason = format!(
                    "node {peer} stays on {:?} with work {tip_work}, but has {id:?} with work \
                     {work}",
                    tip.0
                );
                return Err(Verdict::Unsafe(Oracle::ForkChoice, reason));
            }
        }
        if !is_on_disk(world, peer, tip) && tip != self.plan.chain.id() {
            return Ok(());
        }
        let previous = self.peers[peer.0 as usize].tip.replace((tip, tip_work));
        let Some((previous_tip, previous_work)) = previous else { return Ok(()) };
        if tip_work < previous_work {
            let reason = format!(
                "node {} went from {:?} to {:?}, which has less work",
                peer.0, previous_tip.0, tip.0
            );
            return Err(Verdict::Unsafe(Oracle::Durability, reason));
        }
        if tip_work == previous_work && previous_tip != tip {
            let reason = format!(
                "node {} went from {:?} to {:?}, which has equal work",
                peer.0, previous_tip.0, tip.0
            );
            return Err(Verdict::Unsafe(Oracle::ForkChoice, reason));
        }
        Ok(())
    }

    /// Checks that a node's UTXOs and their sum are the result of the blocks of its chain.
    pub(super) fn check_coins(&mut self, peer: PeerId, host: &Peer) -> CheckResult {
        let state = host.replica().state();
        // A tip that is not on the disk yet has not been checked.
        let Some(index) = self.model.find(&state.tip()) else { return Ok(()) };
        self.record_confirmed(index);
        let model = self.model.at(index);
        let wrong =
            |reason| Err(Verdict::Unsafe(Oracle::Coins, format!("node {}: {reason}", peer.0)));
        if state.supply().0 != model.supply || state.height().0 != model.height {
            return wrong(format!(
                "the supply is {} at height {}, which is wrong",
                state.supply(),
                state.height()
            ));
        }
        let count = self.model.coins.count(index);
        if state.coin_count() != count {
            return wrong(format!("it has {} UTXOs, expected {count}", state.coin_count()));
        }
        let previous = std::mem::replace(&mut self.peers[peer.0 as usize].coins_checked_at, index);
        let coins: Vec<(OutPoint, Option<Coin>)> = if self.scope == Scope::Recent {
            let changed = self.model.coins.changed_between(previous, index).into_iter();
            changed.filter(|at| state.is_loaded(at)).map(|at| (at, state.coin(&at))).collect()
        } else {
            // Replicas that connected the same block share the result.
            let checked = self.checked_state.replace((index, state.clone()));
            if checked.is_some_and(|(at, checked)| at == index && checked.shares_coins(state)) {
                return Ok(());
            }
            let mut digest = Digest::default();
            state.unsorted_coins().for_each(|(at, coin)| digest.add(*at, ModelCoin::of(coin)));
            if digest == self.model.coins.digest(index) {
                return Ok(());
            }
            // Only to name the difference.
            let all = state.coins();
            if all.len() != count || !all.is_sorted_by(|one, next| one.0 < next.0) {
                return wrong(format!("it does not list {count} different UTXOs in order"));
            }
            all.into_iter().map(|(at, coin)| (at, Some(coin))).collect()
        };
        for (outpoint, coin) in coins {
            let got = coin.as_ref().map(ModelCoin::of);
            let expected = self.model.coins.coin(index, outpoint);
            if got != expected {
                return wrong(format!("it has {got:?} as {outpoint}, expected {expected:?}"));
            }
        }
        Ok(())
    }

    /// Records the blocks that are deep enough below a tip for their transactions to count as
    /// confirmed.
    fn record_confirmed(&mut self, tip: usize) {
        let blocks_above = self.plan.confirmations.saturating_sub(1);
        let Some(height) = self.model.at(tip).height.checked_sub(blocks_above) else { return };
        for index in self.model.coins.chain_of(self.model.coins.ancestor(tip, height)) {
            if !self.confirmed.insert(index) {
                return; // The older blocks have been recorded, too.
            }
        }
    }

    /// The total work of the chain that ends with a block.
    fn work_of(&mut self, tree: &BlockTree, id: BlockId) -> Wide {
        let mut missing = Vec::new();
        let mut current = id;
        let mut work = loop {
            if let Some(work) = self.total_work.get(&current) {
                break *work;
            }
            let header = tree
                .get(&current)
                .expect("the tree contains the ancestors of its blocks")
                .shared_header();
            missing.push((current, self.model.weight(header)));
            current = header.parent;
        };
        for (id, block_work) in missing.into_iter().rev() {
            work += block_work;
            self.total_work.insert(id, work);
        }
        work
    }
}

/// Whether two blocks with the same id have the same content. Their certificates may have different
/// votes.
fn has_same_content(block: &Block, expected: &Block) -> bool {
    block.id() == expected.id()
        && block.coinbase() == expected.coinbase()
        && block.payments() == expected.payments()
        && block.evidence() == expected.evidence()
}

/// Whether a node has the bodies of all blocks of the chain that ends at `end`.
fn is_complete(tree: &BlockTree, end: &BlockNode) -> bool {
    let mut node = end;
    while node.height().0 > 0 {
        if !has_body(node.status()) {
            return false;
        }
        node =
            tree.get(&node.header().parent).expect("the tree contains the ancestors of its blocks");
    }
    true
}

/// Whether a block's header is on a node's disk and marked as valid.
fn is_on_disk(world: &World<Trial>, peer: PeerId, id: BlockId) -> bool {
    match world.net().disk(peer).get(&synod_consensus::Record::header_key(id)) {
        Some(Record::Replica(synod_consensus::Record::Header(stored))) => {
            stored.status == BlockStatus::Valid
        }
        Some(Record::Discovery(_) | Record::Replica(_) | Record::Neighbours(_)) | None => false,
    }
}

/// A header's time may be ahead of the clock by this many block times, or by [`FUTURE_MIN`] if that
/// is longer. See `PowRule::future_max`.
const FUTURE_BLOCKS: u32 = 10;
const FUTURE_MIN: Duration = Duration::from_secs(10);
