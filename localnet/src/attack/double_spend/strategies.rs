//! The strategies of a double-spending attacker.

use std::time::Duration;

use synod_node::api::client::ClientError;

use super::super::attacked_network::{POLL, is_temporary, wait_until, work};
use super::{Attack, End};
use crate::error::LocalnetError;

/// The time after which a miner's block template contains a submitted payment. Miners renew their
/// templates every half second (`REFRESH_INTERVAL` in `synod_consensus`).
const TEMPLATE_DELAY: Duration = Duration::from_millis(700);

impl Attack<'_> {
    pub(super) async fn majority(&mut self) -> Result<End, LocalnetError> {
        self.attacker().isolate(self.target, &[]).await?;
        self.record("the attacker mines a private branch");
        self.attacker().submit(&self.pair.rival).await?;
        self.target.submit(self.target.merchant_peer, &self.pair.payment).await?;
        self.record("the attacker sends the payment to the merchant's peer");
        if !self.wait_delivered().await? || !self.mine_private_chain().await? {
            self.count_blocks().await?;
            return Ok(End::GaveUp);
        }
        self.publish_branch().await?;
        Ok(End::Completed)
    }

    pub(super) async fn finney(&mut self) -> Result<End, LocalnetError> {
        self.attacker().isolate(self.target, &[]).await?;
        self.attacker().submit(&self.pair.rival).await?;
        self.record("the attacker mines a private block with the conflicting payment");
        loop {
            let secret = self.attacker().status().await?;
            let public = self.target.status(self.witness()).await?;
            if work(&secret) > work(&public)
                && self.attacker().has_confirmed(&self.pair.rival).await?
            {
                break;
            }
            // The others found a block first. To mine on it, the attacker would have to reconnect,
            // which would reveal the conflicting payment. The next try therefore uses another coin.
            if work(&public) > work(&secret) || self.is_out_of_time() {
                return Ok(End::NotStarted);
            }
            tokio::time::sleep(POLL).await;
        }
        self.target.submit(self.target.merchant_peer, &self.pair.payment).await?;
        self.record("the attacker sends the payment to the merchant's peer");
        if !self.wait_delivered().await? {
            self.count_blocks().await?;
            return Ok(End::GaveUp);
        }
        self.publish_branch().await?;
        Ok(End::Completed)
    }

    pub(super) async fn race(&mut self) -> Result<End, LocalnetError> {
        let others = self.others();
        let to_merchant = self.target.submit(self.target.merchant_peer, &self.pair.payment);
        let to_others = self.target.submit_everywhere(&others, &self.pair.rival);
        let to_attacker = async {
            match self.attacker {
                Some(attacker) => attacker.submit(&self.pair.rival).await,
                None => Ok(()),
            }
        };
        let (merchant_result, accepted, attacker_result) =
            tokio::join!(to_merchant, to_others, to_attacker);
        let accepted = accepted?;
        match attacker_result {
            // The payment to the merchant reached the attacker's own node first.
            Err(LocalnetError::Api { source: ClientError::Api(error), .. })
                if is_temporary(&error) => {}
            result => result?,
        }
        self.record(format!(
            "the attacker sends the payment to the merchant's peer and the conflicting one to \
             {accepted} others"
        ));
        match merchant_result {
            Ok(()) => {}
            // The conflicting payment reached the merchant's peer first.
            Err(LocalnetError::Api { source: ClientError::Api(error), .. })
                if is_temporary(&error) =>
            {
                self.record("the merchant's peer already has the conflicting payment");
                return Ok(End::GaveUp);
            }
            Err(error) => return Err(error),
        }
        let is_completed = self.wait_delivered().await?;
        self.count_blocks().await?;
        Ok(End::completed(is_completed))
    }

    pub(super) async fn partition(&mut self) -> Result<End, LocalnetError> {
        // The merchant's side has half of the peers, rounded down: the merchant's own and the first
        // of the others.
        let near_others = self.target.full_peers.len() / 2 - 1;
        let others = self.others();
        let is_near = |index: usize| {
            index == self.target.merchant_peer
                || others.iter().position(|other| *other == index) < Some(near_others)
        };
        let sides: Vec<(usize, bool)> =
            self.target.full_peers.iter().map(|&index| (index, is_near(index))).collect();
        let opposite_side = |index: usize| {
            let opposite = sides.iter().filter(|(_, near)| *near != is_near(index));
            opposite.map(|(other, _)| self.target.peer_id(*other)).collect()
        };
        self.target.cut(opposite_side).await?;
        let far: Vec<usize> =
            sides.iter().filter(|(_, near)| !near).map(|(index, _)| *index).collect();
        if let Some(attacker) = self.attacker {
            attacker.isolate(self.target, &far).await?;
        }
        let near_count = self.target.full_peers.len() - far.len();
        self.record(format!(
            "the network is partitioned: {near_count} peers on the merchant's side, {} on the \
             other",
            far.len()
        ));
        self.target.submit(self.target.merchant_peer, &self.pair.payment).await?;
        self.target.submit_everywhere(&far, &self.pair.rival).await?;
        let is_completed = self.wait_delivered().await? && self.wait_for_more_work(far[0]).await?;
        self.count_blocks().await?;
        self.target.cut(|_| Vec::new()).await?;
        if let Some(attacker) = self.attacker {
            attacker.reconnect().await?;
        }
        self.record("the partition ends");
        Ok(End::completed(is_completed))
    }

    pub(super) async fn eclipse(&mut self) -> Result<End, LocalnetError> {
        let target = self.target;
        let merchant = self.target.merchant_peer;
        self.isolate_merchant().await?;
        self.attacker().isolate(target, &[merchant]).await?;
        self.record("all of the merchant's connections lead to the attacker");
        target.submit(merchant, &self.pair.payment).await?;
        target.submit_everywhere(&self.others(), &self.pair.rival).await?;
        let is_completed =
            self.wait_delivered().await? && self.wait_for_more_work(self.witness()).await?;
        self.count_blocks().await?;
        target.cut(|_| Vec::new()).await?;
        self.attacker().reconnect().await?;
        self.record("the merchant's peer is connected to the others again");
        Ok(End::completed(is_completed))
    }

    /// Partitions the merchant's peer from all other honest peers.
    async fn isolate_merchant(&self) -> Result<(), LocalnetError> {
        let target = self.target;
        let merchant = self.target.merchant_peer;
        let others: Vec<String> =
            self.others().into_iter().map(|index| target.peer_id(index)).collect();
        target
            .cut(
                |index| {
                    if index == merchant { others.clone() } else { vec![target.peer_id(merchant)] }
                },
            )
            .await
    }

    /// The attack needs a link to the merchant's peer that is faster than gossip, and loopback has
    /// no such link. Instead, the merchant's peer is partitioned from the others once the attacker
    /// has its blocks, until the merchant has delivered. The peer receives the others' blocks of
    /// this time, usually a single one, afterwards.
    pub(super) async fn vector76(&mut self) -> Result<End, LocalnetError> {
        let target = self.target;
        let merchant = self.target.merchant_peer;
        self.attacker().pause_mining(true).await?;
        self.attacker().isolate(target, &[]).await?;
        let start_height = self.attacker().status().await?.height.0;
        let height = start_height + self.params.confirmations;
        self.attacker().submit(&self.pair.payment).await?;
        tokio::time::sleep(TEMPLATE_DELAY).await;
        let is_late = target.status(self.witness()).await?.height.0 > start_height;
        target.submit_everywhere(&target.full_peers, &self.pair.rival).await?;
        if is_late {
            // The attacker would mine on an outdated block. It cannot receive the others' new block
            // without revealing the payment.
            self.abandon().await?;
            return Ok(End::NotStarted);
        }
        self.attacker().pause_mining(false).await?;
        self.record(
            "the attacker mines private blocks with the payment, all others mine with the \
             conflicting one",
        );
        let is_sent =
            self.mine_private_branch(height).await? && self.send_to_merchant(height).await?;
        self.count_blocks().await?;
        if !is_sent {
            self.record(
                "the attacker publishes nothing, because the others found their blocks first",
            );
            self.abandon().await?;
            return Ok(End::GaveUp);
        }
        let is_completed = self.wait_delivered().await?;
        let depth = target.reorganisation_depth(merchant, &target.client(self.witness())).await?;
        self.attacker().isolate(target, &[]).await?;
        target.cut(|_| Vec::new()).await?;
        self.record(
            "the merchant's peer is connected to the others again, and the next block decides",
        );
        target.wait_for_common_tip(&[], self.params.limit).await?;
        let rival = target.client(merchant).transaction(self.pair.rival.id()).await;
        if rival.is_ok_and(|info| info.confirmations > 0) {
            self.reorganisation = depth;
        }
        Ok(End::completed(is_completed))
    }

    /// Waits until the attacker's private branch reaches `height`, and pauses its mining. When the
    /// others are one block below `height`, partitions the merchant's peer from them. Returns false
    /// if the others reached `height` first, if the branch became too long, or after the time
    /// limit.
    async fn mine_private_branch(&mut self, height: u64) -> Result<bool, LocalnetError> {
        let target = self.target;
        let mut is_paused = false;
        let is_in_time = loop {
            let secret = self.attacker().status().await?;
            let public = target.status(self.witness()).await?;
            if secret.height.0 >= height && !is_paused {
                self.attacker().pause_mining(true).await?;
                is_paused = true;
                // Request the height again: the miner may have found another block before it
                // paused.
                continue;
            }
            if public.height.0 >= height || self.is_out_of_time() {
                break false;
            }
            // With a block too many, the branch would have more work than the others', and all
            // peers would follow it.
            if is_paused && secret.height.0 > height {
                break false;
            }
            if is_paused
                && public.height.0 + 1 == height
                && self.attacker().has_confirmed(&self.pair.payment).await?
            {
                break true;
            }
            tokio::time::sleep(POLL / 2).await;
        };
        if is_in_time {
            self.isolate_merchant().await?;
            self.record(
                "the attacker has its blocks, and the merchant's peer is isolated from the others",
            );
        }
        Ok(is_in_time)
    }

    /// Abandons the private branch: pauses the attacker's mining, reconnects the merchant's peer to
    /// the others, and waits until the others have more work than the attacker and have confirmed
    /// the conflicting payment.
    async fn abandon(&mut self) -> Result<(), LocalnetError> {
        self.attacker().pause_mining(true).await?;
        self.target.cut(|_| Vec::new()).await?;
        let attacker = self.attacker();
        let witness = self.target.client(self.witness());
        let index = self.witness();
        let rival = self.pair.rival.id();
        wait_until(
            "the others to have more blocks than the attacker",
            self.params.limit,
            async || {
                let secret = attacker.status().await?;
                let public = self.target.status(index).await?;
                let confirmed =
                    witness.transaction(rival).await.is_ok_and(|info| info.confirmations > 0);
                Ok(confirmed && work(&public) > work(&secret))
            },
        )
        .await
    }

    /// Waits until the others have a block at `height`, then sends the attacker's blocks to the
    /// merchant's peer. Returns false if the merchant's peer has found a block at `height` itself,
    /// or after the time limit.
    async fn send_to_merchant(&mut self, height: u64) -> Result<bool, LocalnetError> {
        let target = self.target;
        let merchant = self.target.merchant_peer;
        loop {
            let merchant_status = target.status(merchant).await?;
            let public = target.status(self.witness()).await?;
            if merchant_status.height.0 >= height || self.is_out_of_time() {
                return Ok(false);
            }
            if public.height.0 >= height {
                break;
            }
            tokio::time::sleep(POLL / 2).await;
        }
        self.attacker().isolate(target, &[merchant]).await?;
        self.record(
            "the others have found their block, and the attacker sends its own to the merchant's \
             peer",
        );
        Ok(true)
    }
}
