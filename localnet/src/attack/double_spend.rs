//! Double spends on a running network: the attacker pays a merchant, and later replaces this
//! payment by a conflicting one to itself, after the merchant has delivered the goods.

mod strategies;

use std::path::Path;
use std::time::Instant;

use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_peer::observation::short_id;

use super::attacked_network::{AttackedNetwork, ConflictingPayments, POLL, work};
use super::attacker::{Attacker, AttackerResources};
use super::journal::{AttackStep, journal_path};
use super::params::{DoubleSpendParams, Strategy};
use super::report::{
    AttackCosts, DoubleSpendEvidence, DoubleSpendOutcome, DoubleSpendReport, DoubleSpendRun,
    PairStatus, PaymentStatus, Timeline,
};
use crate::error::LocalnetError;
use crate::merchant::{Merchant, MerchantEvent};
use crate::settings::{Transport, peer_name};

/// An attack in progress.
struct Attack<'a> {
    target: &'a AttackedNetwork,
    attacker: Option<&'a Attacker>,
    pair: ConflictingPayments,
    params: &'a DoubleSpendParams,
    merchant: Merchant,
    timeline: Timeline,
    /// The last step in the journal.
    step: AttackStep,
    started_at: Instant,
    /// The network's height when the attack started.
    start_height: u64,
    /// The depth of the reorganisation that reverts the payment, in blocks.
    reorganisation: u64,
    /// The number of blocks that the attacker has found since the start.
    blocks: u64,
}

/// Repeats the attack [`DoubleSpendParams::tries`] times, or until `stop` completes. Calls `on_run`
/// after each attack. The report does not include an attack that was stopped or exceeded its time
/// limit.
///
/// # Errors
/// If no attack was completed, or if an attack failed for a reason other than `stop` or its time
/// limit.
pub async fn double_spend(
    mut target: AttackedNetwork,
    program: &Path,
    strategy: Strategy,
    mut params: DoubleSpendParams,
    stop: impl Future<Output = ()>,
    mut on_run: impl FnMut(&DoubleSpendRun),
) -> Result<DoubleSpendReport, LocalnetError> {
    let settings = &target.network.manifest().settings;
    let makers = settings.consensus.makers();
    let refusal = match makers {
        Makers::Stakers if strategy != Strategy::Majority => Some(
            "proof of stake supports only `--strategy majority`; for other strategies, use `synod \
             up --consensus pow`",
        ),
        Makers::Miners | Makers::Stakers => None,
        _ => Some(
            "a double spend needs proof of work or proof of stake; with validators, use `synod \
             attack equivocation` or `synod up --adversary`",
        ),
    };
    if let Some(message) = refusal {
        return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
    }
    if settings.transport == Transport::Quic && strategy.mines(params.share) {
        return Err(LocalnetError::FaultsNeedTcp);
    }
    if strategy == Strategy::Vector76 && params.confirmations == 0 {
        let message = "vector76 needs a merchant that waits for a block; use `--confirmations 1` \
                       or more"
            .to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    target.check_honest()?;
    let _lock = target.lock()?;
    // As with the steps, an error only concerns the page.
    let _ = std::fs::write(journal_path(target.network.dir()), "");
    let mut corrupted_peers = Vec::new();
    if makers == Makers::Stakers {
        (corrupted_peers, params.share) = target.peers_with_stake(params.share).await?;
        target.exclude(&corrupted_peers);
        target.check_connected(&corrupted_peers).await?;
        target.check_connected(&target.full_peers).await?;
    }
    let mut runs = Vec::new();
    let running = run_all(&target, program, &corrupted_peers, strategy, &params, |run| {
        on_run(&run);
        runs.push(run);
    });
    let outcome = tokio::select! {
        outcome = running => outcome,
        () = stop => Err(LocalnetError::Interrupted),
    };
    // Restore the network, even after an error.
    let healed = target.heal().await;
    match outcome {
        Err(LocalnetError::Interrupted | LocalnetError::TimedOut { .. }) if !runs.is_empty() => {}
        other => other?,
    }
    healed?;
    let corrupted_peers = corrupted_peers.into_iter().map(peer_name).collect();
    Ok(DoubleSpendReport::of(&target, corrupted_peers, strategy, params, runs))
}

async fn run_all(
    target: &AttackedNetwork,
    program: &Path,
    corrupted_peers: &[usize],
    strategy: Strategy,
    params: &DoubleSpendParams,
    mut on_run: impl FnMut(DoubleSpendRun),
) -> Result<(), LocalnetError> {
    let attacker = match strategy.mines(params.share) {
        true if !corrupted_peers.is_empty() => Some(Attacker::with_stakes(target, corrupted_peers)),
        true => Some(Attacker::with_work(target, program, params.share).await?),
        false => None,
    };
    for number in 1..=params.tries {
        let started_at = Instant::now();
        loop {
            let pair = target.conflicting_payments(params.limit).await?;
            let run = run_once(
                target,
                attacker.as_ref(),
                corrupted_peers,
                pair,
                strategy,
                params,
                number,
            )
            .await?;
            if let Some(run) = run {
                on_run(run);
                break;
            }
            if started_at.elapsed() > params.limit {
                let what =
                    "starting the private branch before the other peers find a block".to_owned();
                return Err(LocalnetError::TimedOut { what, limit: params.limit, log: Vec::new() });
            }
        }
    }
    Ok(())
}

/// Runs one attack. Returns `None` if the attacker had to stop before it paid the merchant.
async fn run_once(
    target: &AttackedNetwork,
    attacker: Option<&Attacker>,
    corrupted_peers: &[usize],
    pair: ConflictingPayments,
    strategy: Strategy,
    params: &DoubleSpendParams,
    number: u64,
) -> Result<Option<DoubleSpendRun>, LocalnetError> {
    if let Some(attacker) = attacker {
        attacker.join(target, params.limit).await?;
    }
    target.wait_for_common_tip(&[], params.limit).await?;
    let before = resources(target, attacker).await?;
    let merchant = Merchant::open(
        target.client(target.merchant_peer),
        target.name(target.merchant_peer),
        target.merchant(),
        params.confirmations,
    );
    let step = AttackStep {
        strategy: strategy.name().to_owned(),
        share: params.share,
        confirmations: params.confirmations,
        merchant: target.merchant_peer,
        attackers: corrupted_peers.to_vec(),
        payment: short_id(pair.payment.id().0),
        rival: short_id(pair.rival.id().0),
        text: String::new(),
        is_undone: None,
    };
    let mut attack = Attack {
        step,
        target,
        attacker,
        pair,
        params,
        merchant: merchant.await?,
        timeline: Timeline::start(),
        started_at: Instant::now(),
        start_height: target.status(target.merchant_peer).await?.height.0,
        reorganisation: 0,
        blocks: 0,
    };
    let end = match strategy {
        Strategy::Eclipse => attack.eclipse().await?,
        Strategy::Finney => attack.finney().await?,
        Strategy::Majority => attack.majority().await?,
        Strategy::Partition => attack.partition().await?,
        Strategy::Race => attack.race().await?,
        Strategy::Vector76 => attack.vector76().await?,
    };
    // Measure before the payments settle: the attacker's nodes mine honestly while the network
    // settles.
    let hashes = resources(target, attacker).await?.hashes.saturating_sub(before.hashes);
    if end == End::NotStarted {
        return Ok(None);
    }
    let pair_statuses = attack.settle().await?;
    let evidence = target.evidence(&attack.pair).await?;
    // Measure the stake and the messages only after the partition has ended and the branch is
    // published.
    let after = resources(target, attacker).await?;
    let costs = AttackCosts {
        hashes,
        joules: hashes as f64 * params.joules_per_hash,
        blocks: attack.blocks,
        stake: Amount(before.stake.0.saturating_sub(after.stake.0)),
        messages: after.sent.messages.saturating_sub(before.sent.messages),
        bytes: after.sent.bytes.saturating_sub(before.sent.bytes),
    };
    Ok(Some(attack.into_run(number, end, costs, pair_statuses, evidence)))
}

/// How the attacker's part of an attack ended. Which payment is confirmed may still be open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The attacker gave up.
    GaveUp,
    /// The attacker completed its strategy.
    Completed,
    /// The attacker had to stop before it paid the merchant.
    NotStarted,
}

impl End {
    const fn completed(is_completed: bool) -> Self {
        if is_completed { Self::Completed } else { Self::GaveUp }
    }
}

/// The attacker's resources; zero if it has no nodes.
async fn resources(
    target: &AttackedNetwork,
    attacker: Option<&Attacker>,
) -> Result<AttackerResources, LocalnetError> {
    match attacker {
        Some(attacker) => attacker.resources(target).await,
        None => Ok(AttackerResources::default()),
    }
}

impl Attack<'_> {
    fn record(&mut self, what: impl Into<String>) {
        self.step.text = what.into();
        self.step.write(self.target.network.dir());
        self.timeline.record(&self.step.text);
    }

    /// Updates the number of blocks that the attacker has found since the start.
    async fn count_blocks(&mut self) -> Result<(), LocalnetError> {
        if let Some(attacker) = self.attacker {
            self.blocks = self
                .target
                .count_blocks_paying(attacker.client(), self.start_height, attacker.payees())
                .await?;
        }
        Ok(())
    }

    /// Whether the attack has reached its time limit.
    fn is_out_of_time(&self) -> bool {
        self.started_at.elapsed() > self.params.limit
    }

    fn attacker(&self) -> &Attacker {
        self.attacker.expect("a strategy that mines has an attacker")
    }

    /// The full peers other than the merchant's.
    fn others(&self) -> Vec<usize> {
        self.target
            .full_peers
            .iter()
            .copied()
            .filter(|index| *index != self.target.merchant_peer)
            .collect()
    }

    /// The peer at which the chain of all peers other than the merchant's is observed.
    fn witness(&self) -> usize {
        self.others().first().copied().unwrap_or(self.target.merchant_peer)
    }

    /// Adds the merchant's new events to the timeline.
    async fn poll_merchant(&mut self) -> Result<(), LocalnetError> {
        let payment = self.pair.payment.id();
        for event in self.merchant.poll().await? {
            match event {
                MerchantEvent::Seen { id, .. } if id == payment => {
                    self.record("the merchant sees the payment")
                }
                MerchantEvent::Delivered { id, confirmations, .. } if id == payment => {
                    self.record(format!("the merchant delivers at {confirmations} confirmations"));
                }
                MerchantEvent::Warned { id, .. } if id == payment => {
                    self.record("the merchant sees the double spend")
                }
                MerchantEvent::Undone { id, .. } if id == payment => {
                    self.record("the payment is reverted")
                }
                MerchantEvent::Shaken { id } if id == payment => {
                    self.record("the payment has lost its confirmations")
                }
                MerchantEvent::Delivered { .. }
                | MerchantEvent::Seen { .. }
                | MerchantEvent::Shaken { .. }
                | MerchantEvent::Undone { .. }
                | MerchantEvent::Warned { .. } => {}
            }
        }
        Ok(())
    }

    /// Waits until the merchant delivers. Returns false if the conflicting payment is confirmed at
    /// the merchant's peer, or after the time limit.
    async fn wait_delivered(&mut self) -> Result<bool, LocalnetError> {
        let id = self.pair.payment.id();
        loop {
            self.poll_merchant().await?;
            if self.merchant.book.is_delivered(&id) {
                return Ok(true);
            }
            if self.is_out_of_time() || self.is_lost_at_merchant().await? {
                return Ok(false);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn is_lost_at_merchant(&self) -> Result<bool, LocalnetError> {
        let pair_statuses = self.target.pair_statuses(&self.pair).await?;
        let name = self.target.name(self.target.merchant_peer);
        let status = pair_statuses.iter().find(|status| status.peer == name);
        Ok(status.is_some_and(|status| {
            status.payment != PaymentStatus::Confirmed && status.rival == PaymentStatus::Confirmed
        }))
    }

    /// Waits until the attacker's private branch has more work than the chain of the merchant's
    /// peer. Returns false if the attacker gave up.
    async fn mine_private_chain(&mut self) -> Result<bool, LocalnetError> {
        let merchant = self.target.merchant_peer;
        loop {
            self.poll_merchant().await?;
            let secret = self.attacker().status().await?;
            let public = self.target.status(merchant).await?;
            if work(&secret) > work(&public)
                && self.attacker().has_confirmed(&self.pair.rival).await?
            {
                return Ok(true);
            }
            let behind = public.height.0.saturating_sub(secret.height.0);
            if behind >= self.params.give_up || self.is_out_of_time() {
                self.record(format!("the attacker gives up, {behind} blocks behind"));
                return Ok(false);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until `far_peer` has confirmed the conflicting payment and its chain has more work
    /// than that of the merchant's peer. Returns false if the attacker gave up.
    async fn wait_for_more_work(&mut self, far_peer: usize) -> Result<bool, LocalnetError> {
        let rival = self.pair.rival.id();
        loop {
            self.poll_merchant().await?;
            let near = self.target.status(self.target.merchant_peer).await?;
            let far = self.target.status(far_peer).await?;
            let confirmed = self
                .target
                .client(far_peer)
                .transaction(rival)
                .await
                .is_ok_and(|info| info.confirmations > 0);
            if confirmed && work(&far) > work(&near) {
                self.reorganisation = self
                    .target
                    .reorganisation_depth(self.target.merchant_peer, &self.target.client(far_peer))
                    .await?;
                return Ok(true);
            }
            let behind = near.height.0.saturating_sub(far.height.0);
            if behind >= self.params.give_up || self.is_out_of_time() {
                self.record(format!("the attacker gives up, {behind} blocks behind"));
                return Ok(false);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Publishes the private branch. The merchant's peer has the blocks that confirmed the payment;
    /// the others may not have received them yet.
    async fn publish_branch(&mut self) -> Result<(), LocalnetError> {
        let merchant = self.target.merchant_peer;
        self.reorganisation =
            self.target.reorganisation_depth(merchant, self.attacker().client()).await?;
        self.count_blocks().await?;
        self.attacker().reconnect().await?;
        let published = self.blocks;
        let replaced = self.reorganisation;
        self.record(format!("the attacker publishes {published} blocks, which replace {replaced}"));
        Ok(())
    }

    /// Ends all partitions and waits until all peers have confirmed the same one of the two
    /// payments. Returns their statuses. The attack is over by then, so this has a time limit of
    /// its own.
    async fn settle(&mut self) -> Result<Vec<PairStatus>, LocalnetError> {
        self.target.cut(|_| Vec::new()).await?;
        if let Some(attacker) = self.attacker {
            attacker.join(self.target, self.params.limit).await?;
        }
        let started_at = Instant::now();
        loop {
            self.target.wait_for_common_tip(&[], self.params.limit).await?;
            self.poll_merchant().await?;
            let pair_statuses = self.target.pair_statuses(&self.pair).await?;
            let first = pair_statuses.first().cloned();
            let is_settled = pair_statuses.iter().all(|status| {
                let confirmed = [status.payment, status.rival]
                    .iter()
                    .filter(|of| **of == PaymentStatus::Confirmed)
                    .count();
                let agrees = first.as_ref().is_some_and(|first| {
                    (first.payment == PaymentStatus::Confirmed)
                        == (status.payment == PaymentStatus::Confirmed)
                });
                confirmed == 1 && agrees
            });
            if is_settled {
                return Ok(pair_statuses);
            }
            if started_at.elapsed() > self.params.limit {
                let what =
                    "waiting for all peers to confirm the same one of the two payments".to_owned();
                return Err(LocalnetError::TimedOut {
                    what,
                    limit: self.params.limit,
                    log: Vec::new(),
                });
            }
            tokio::time::sleep(POLL).await;
        }
    }

    fn into_run(
        self,
        number: u64,
        end: End,
        costs: AttackCosts,
        pair_statuses: Vec<PairStatus>,
        evidence: Vec<DoubleSpendEvidence>,
    ) -> DoubleSpendRun {
        let id = self.pair.payment.id();
        let is_delivered = self.merchant.book.is_delivered(&id);
        let is_undone = pair_statuses.iter().all(|status| status.rival == PaymentStatus::Confirmed);
        let outcome = match (is_delivered, is_undone) {
            (false, _) => DoubleSpendOutcome::Undelivered,
            (true, true) => DoubleSpendOutcome::Undone,
            (true, false) if end == End::GaveUp => DoubleSpendOutcome::GaveUp,
            (true, false) => DoubleSpendOutcome::Kept,
        };
        let text = match outcome {
            DoubleSpendOutcome::GaveUp | DoubleSpendOutcome::Kept => {
                "the attack has failed: the merchant keeps the payment"
            }
            DoubleSpendOutcome::Undelivered => {
                "the attack has failed: the merchant has not delivered"
            }
            DoubleSpendOutcome::Undone => {
                "the attack has succeeded: the merchant has neither the goods nor the payment"
            }
        };
        let is_undone = Some(outcome == DoubleSpendOutcome::Undone);
        AttackStep { text: text.to_owned(), is_undone, ..self.step }
            .write(self.target.network.dir());
        DoubleSpendRun {
            number,
            payment: id,
            rival: self.pair.rival.id(),
            outcome,
            reorganisation: self.reorganisation,
            costs,
            pair_statuses,
            evidence,
            timeline: self.timeline.entries,
        }
    }
}
