//! What the steps of a strategy can see and do, and the steps that several strategies share.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use synod_ledger::U256;
use synod_text::counted;

use super::play::Mailbox;
use super::share::Meter;
use super::words::{branch, time};
use super::{
    Answer, Attack, Branch, Forfeit, NodeState, Params, PaymentStatus, Payments, Request, Spend,
    Split, TimelineEntry, Timeout,
};
use crate::merchant::{DeliveryBook, MerchantEvent, PaymentObservation};

/// How the steps of a double spend have ended. Which transaction is confirmed may still be open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Completed,
    /// Each transaction is final at an honest node, so the nodes will never agree.
    Forked,
    GaveUp,
    /// The attacker had to stop before it paid, and begins again with other UTXOs.
    NotStarted,
    /// The validators have not decided although they should have. They may never do so, and get
    /// only this long to agree.
    Stalled {
        wait: Duration,
    },
}

impl End {
    pub(super) const fn completed_if(is_completed: bool) -> Self {
        if is_completed { Self::Completed } else { Self::GaveUp }
    }
}

/// One try, as its steps see it.
pub(super) struct Stage {
    pub(super) attack: Attack,
    /// The nodes that make the attacker's blocks. The first answers for all.
    pub(super) attackers: Vec<usize>,
    /// All other full nodes.
    pub(super) honest: Vec<usize>,
    pub(super) merchant: usize,
    pub(super) watched: Vec<usize>,
    pub(super) payments: Payments,
    pub(super) timeline: Vec<TimelineEntry>,
    /// Set once the merchant has delivered.
    pub(super) merchant_wait: Option<Duration>,
    pub(super) reorganisation: u64,
    /// If the attacker has given up a branch: how many blocks it would have replaced then.
    pub(super) abandoned_depth: Option<u64>,
    pub(super) blocks: u64,
    pub(super) culprits: Vec<usize>,
    /// The time limit of [`wait_for`](Self::wait_for).
    pub(super) wait_max: Duration,
    pub(super) meter: RefCell<Meter>,
    book: DeliveryBook,
    /// The height at which the steps began.
    first_height: u64,
    /// The same for the first false start.
    earliest_height: Option<u64>,
    mailbox: Rc<RefCell<Mailbox>>,
}

pub(super) const WRONG_ANSWER: &str = "the host must give the answer that the request names";

impl Stage {
    pub(super) fn new(
        attack: Attack,
        attackers: Vec<usize>,
        watched: Vec<usize>,
        mailbox: Rc<RefCell<Mailbox>>,
    ) -> Self {
        let peers = 0..attack.target.names.len();
        Self {
            honest: peers.filter(|peer| !attackers.contains(peer)).collect(),
            merchant: attack.target.merchant,
            book: DeliveryBook::new(attack.params.confirmations),
            wait_max: attack.params.wait_max(),
            attack,
            attackers,
            watched,
            payments: Payments::default(),
            timeline: Vec::new(),
            merchant_wait: None,
            reorganisation: 0,
            abandoned_depth: None,
            blocks: 0,
            culprits: Vec::new(),
            meter: RefCell::default(),
            first_height: 0,
            earliest_height: None,
            mailbox,
        }
    }

    pub(super) async fn ask(&self, request: Request) -> Answer {
        self.mailbox.borrow_mut().answer = None;
        self.mailbox.borrow_mut().request = Some(request);
        poll_fn(|_| self.mailbox.borrow_mut().answer.take().map_or(Poll::Pending, Poll::Ready))
            .await
    }

    /// The time since the try began, with all its false starts.
    pub(super) fn now(&self) -> Duration {
        self.mailbox.borrow().now
    }

    /// The time since the steps began.
    pub(super) fn elapsed(&self) -> Duration {
        self.mailbox.borrow().elapsed()
    }

    pub(super) fn is_called_off(&self) -> bool {
        self.mailbox.borrow().is_called_off
    }

    pub(super) fn is_out_of_time(&self) -> bool {
        self.is_called_off() || self.elapsed() > self.attack.params.limit
    }

    /// Tells that the attacker is out of time after `limit`, and what it still lacks.
    pub(super) async fn give_up_after(&mut self, limit: Duration, lack: &str) {
        let text = if self.is_called_off() {
            format!("the attack is called off: {lack}")
        } else {
            format!("the attacker gives up after {}: {lack}", time(limit))
        };
        self.tell(text).await;
    }

    /// The honest nodes other than the merchant's.
    pub(super) fn others(&self) -> Vec<usize> {
        self.honest.iter().copied().filter(|peer| *peer != self.merchant).collect()
    }

    /// The node at which the chain of those is observed.
    pub(super) fn witness(&self) -> usize {
        self.honest.iter().copied().find(|peer| *peer != self.merchant).unwrap_or(self.merchant)
    }

    pub(super) async fn wait(&self) {
        self.read_meter_if_due().await;
        self.ask(Request::Wait).await;
    }

    /// Waits for this long, or until the attack is called off.
    pub(super) async fn sleep(&self, duration: Duration) {
        let since = self.now();
        while self.now() - since < duration && !self.is_called_off() {
            self.wait().await;
        }
    }

    pub(super) async fn tell(&mut self, what: impl Into<String>) {
        let what = what.into();
        let split = self.mailbox.borrow().split.clone();
        self.timeline
            .push(TimelineEntry { split, ..TimelineEntry::new(self.elapsed(), what.clone()) });
        self.ask(Request::Tell(what)).await;
    }

    /// Changes the picture of both sides, which goes with the next step that is told.
    pub(super) fn show(&self, change: impl FnOnce(&mut Split)) {
        change(self.mailbox.borrow_mut().split.get_or_insert_default());
    }

    pub(super) async fn look_at(&self, nodes: &[usize]) -> Vec<NodeState> {
        let Answer::Sights(states) = self.ask(Request::Look(nodes.to_vec())).await else {
            panic!("{WRONG_ANSWER}")
        };
        states
    }

    pub(super) async fn look(&self, node: usize) -> NodeState {
        self.look_at(&[node]).await.pop().expect(WRONG_ANSWER)
    }

    pub(super) async fn look_at_attacker(&self) -> NodeState {
        self.look(self.attackers[0]).await
    }

    /// Submits transactions at once, and returns whether each was accepted.
    pub(super) async fn submit_each(&self, submissions: Vec<(usize, Spend)>) -> Vec<bool> {
        let Answer::Accepted(accepted) = self.ask(Request::Submit(submissions)).await else {
            panic!("{WRONG_ANSWER}")
        };
        accepted
    }

    pub(super) async fn submit(&self, nodes: &[usize], spend: Spend) {
        self.submit_each(nodes.iter().map(|node| (*node, spend)).collect()).await;
    }

    pub(super) async fn pay_merchant(&mut self) {
        self.submit(&[self.merchant], Spend::Payment).await;
        self.tell("the attacker sends the payment to the merchant's node").await;
    }

    pub(super) async fn partition(&self, groups: &[&[usize]]) {
        self.ask(Request::Partition(groups.iter().map(|group| group.to_vec()).collect())).await;
    }

    /// Cuts the attacker's nodes off, so that their blocks are secret.
    pub(super) async fn hide_attacker(&self) {
        self.partition(&[&self.attackers, &self.honest]).await;
    }

    pub(super) async fn heal(&self) {
        self.partition(&[]).await;
    }

    /// Pauses or resumes the attacker's mining, and with it the measurement of its share.
    pub(super) async fn pause_mining(&self, is_paused: bool) {
        self.ask(Request::PauseMining(is_paused)).await;
        if is_paused {
            self.stop_meter().await;
        } else {
            self.run_meter().await;
        }
    }

    /// The number of blocks that the merchant's node would drop to follow `other`.
    pub(super) async fn depth_to(&self, other: usize) -> u64 {
        self.count(Request::CountOwnBlocks(self.merchant, other)).await
    }

    /// The branch of `other` since it has forked from the merchant's node, and the merchant's.
    pub(super) async fn branches(&self, other: usize) -> [Branch; 2] {
        let request = Request::CompareBranches(other, self.merchant);
        let Answer::Branches(branches) = self.ask(request).await else { panic!("{WRONG_ANSWER}") };
        branches
    }

    /// The same in words.
    pub(super) async fn compare_branches(&self, other: usize) -> String {
        let [other, merchants] = self.branches(other).await.map(branch);
        format!("{other} against the merchant's {merchants}")
    }

    /// Notes how many blocks the attacker has found.
    pub(super) async fn count_blocks(&mut self) {
        if !self.attackers.is_empty() {
            self.blocks = self.count(Request::CountBlocks(self.first_height)).await;
        }
    }

    /// The attacker's blocks of this try that the chain has left, with those of false starts.
    pub(super) async fn forfeit(&self) -> Forfeit {
        if self.attackers.is_empty() {
            return Forfeit::default();
        }
        match self.ask(Request::CountForfeit(self.earliest_height.unwrap_or_default())).await {
            Answer::Forfeit(forfeit) => forfeit,
            // The backend of another program may not know this request.
            _ => Forfeit::default(),
        }
    }

    async fn count(&self, request: Request) -> u64 {
        let Answer::Count(count) = self.ask(request).await else { panic!("{WRONG_ANSWER}") };
        count
    }

    /// Waits until what these nodes see meets a condition, and returns it.
    pub(super) async fn wait_for(
        &self,
        awaited: &'static str,
        nodes: &[usize],
        is_met: impl Fn(&[NodeState]) -> bool,
    ) -> Result<Vec<NodeState>, Timeout> {
        let since = self.now();
        loop {
            let states = self.look_at(nodes).await;
            if is_met(&states) {
                return Ok(states);
            }
            if self.now() - since > self.wait_max {
                return Err(Timeout { awaited });
            }
            self.wait().await;
        }
    }

    pub(super) async fn wait_for_common_tip(&self, nodes: &[usize]) -> Result<(), Timeout> {
        self.wait_for("all nodes to have the same tip", nodes, has_one_tip).await.map(drop)
    }

    /// Ends all partitions, and waits until the attacker mines on the honest chain.
    pub(super) async fn join(&self) -> Result<(), Timeout> {
        self.heal().await;
        self.ask(Request::Connect).await;
        self.wait_for_common_tip(&[&self.watched[..], &self.attackers].concat()).await?;
        // Earlier, it could extend its secret branch and change the outcome.
        self.ask(Request::PauseMining(false)).await;
        Ok(())
    }

    /// Begins the steps, with new payments.
    pub(super) async fn begin(&mut self) {
        let Answer::Payments(payments) = self.ask(Request::Begin).await else {
            panic!("{WRONG_ANSWER}")
        };
        self.payments = payments;
        self.run_meter().await;
        self.first_height = self.look(self.merchant).await.height;
        self.earliest_height.get_or_insert(self.first_height);
        let now = self.now();
        self.mailbox.borrow_mut().began_at = now;
        self.timeline.clear();
    }

    /// Lets the merchant look at its node, and tells what it does.
    pub(super) async fn poll_merchant(&mut self) -> NodeState {
        let state = self.look(self.merchant).await;
        let Payments { payment: id, rival, price: amount } = self.payments;
        let is_lost =
            matches!(state.payment.status, PaymentStatus::Conflicted | PaymentStatus::Unknown);
        if state.is_unsettled || is_lost && self.book.ids().next().is_none() {
            return state;
        }
        let confirmations = state.payment.confirmations;
        let mut events =
            self.book.observe(PaymentObservation { id, amount, confirmations, is_lost });
        if let Answer::Flag(true) = self.ask(Request::HasSeenConflict).await {
            events.extend(self.book.add_conflict(id, rival));
        }
        for event in events {
            let text = match event {
                MerchantEvent::Delivered { confirmations, .. } => {
                    self.merchant_wait = Some(self.elapsed());
                    format!("the merchant delivers at {}", counted(confirmations, "confirmation"))
                }
                MerchantEvent::Seen { .. } => "the merchant sees the payment".to_owned(),
                MerchantEvent::Shaken { .. } => "the payment has lost its confirmations".to_owned(),
                MerchantEvent::Undone { .. } => "the payment is reversed".to_owned(),
                MerchantEvent::Warned { .. } => "the merchant sees the double spend".to_owned(),
            };
            self.tell(text).await;
        }
        state
    }

    /// Returns false if the merchant's node confirms the conflicting transaction first, or after
    /// the time limit. The node `other` is on the side of the conflicting transaction.
    pub(super) async fn wait_for_delivery(&mut self, other: usize) -> bool {
        loop {
            let NodeState { payment, rival, .. } = self.poll_merchant().await;
            if self.merchant_wait.is_some() {
                return true;
            }
            let is_lost = rival.is_confirmed() || payment.status == PaymentStatus::Conflicted;
            if is_lost && !payment.is_confirmed() {
                self.tell("the merchant's node confirms the conflicting transaction first").await;
                return false;
            }
            if self.is_out_of_time() {
                let Params { confirmations, limit, .. } = self.attack.params;
                let lack = format!(
                    "the merchant waits for {}, and has {}",
                    counted(confirmations, "confirmation"),
                    payment.confirmations
                );
                self.give_up_after(limit, &lack).await;
                self.abandoned_depth = Some(self.depth_to(other).await).filter(|depth| *depth > 0);
                return false;
            }
            self.wait().await;
        }
    }

    /// Waits until `node` has the conflicting transaction on a heavier chain than the merchant's.
    /// Returns false if the attacker gives up.
    pub(super) async fn wait_for_heavier_branch(&mut self, node: usize) -> bool {
        self.wait_for_branch(node, |other, merchant| other.weight > merchant.weight).await
    }

    /// The same, until the state of `node` and that of the merchant's node meet a condition.
    pub(super) async fn wait_for_branch(
        &mut self,
        node: usize,
        wins: impl Fn(&NodeState, &NodeState) -> bool,
    ) -> bool {
        loop {
            let other = self.look(node).await;
            let merchant = self.poll_merchant().await;
            if other.rival.is_confirmed() && wins(&other, &merchant) {
                self.reorganisation = self.depth_to(node).await;
                return true;
            }
            let behind = merchant.height.saturating_sub(other.height);
            if behind >= self.attack.params.give_up {
                let behind = counted(behind, "block");
                let branches = self.compare_branches(node).await;
                self.tell(format!("the attacker gives up, {behind} behind: {branches}")).await;
                break;
            }
            if self.is_out_of_time() {
                // One side may have the votes for a checkpoint, which outweighs any length.
                let lack = if other.height > merchant.height && other.weight < merchant.weight {
                    "its branch is longer, but lighter"
                } else {
                    "its branch has not won"
                };
                let lack = format!("{lack}, with {}", self.compare_branches(node).await);
                self.give_up_after(self.attack.params.limit, &lack).await;
                break;
            }
            self.wait().await;
        }
        // The branch can still win when the partition ends, and then the fork is no longer seen.
        self.abandoned_depth = Some(self.depth_to(node).await);
        false
    }

    pub(super) async fn publish_branch(&mut self) {
        let [secret, public] = self.branches(self.attackers[0]).await;
        self.reorganisation = public.blocks;
        self.count_blocks().await;
        self.heal().await;
        // The others may have found a block since the attacker last looked.
        let is_outdone = public.work > U256::ZERO && secret.work <= public.work;
        let effect = match public.blocks {
            0 => "on top of the public chain".to_owned(),
            _ if is_outdone => format!("too late to replace {}", branch(public)),
            _ => format!("to replace {}", branch(public)),
        };
        self.tell(format!("the attacker publishes {} {effect}", branch(secret))).await;
        if secret.blocks <= public.blocks && !is_outdone {
            self.tell("the heavier branch wins, not the longer: blocks differ in difficulty").await;
        }
    }

    /// Waits until the watched nodes agree on which transaction is confirmed, and returns what they
    /// see.
    pub(super) async fn settle(&mut self) -> Result<Vec<NodeState>, Timeout> {
        self.join().await?;
        let is_decided = |NodeState { payment, rival, .. }: &NodeState| {
            // In a simulated run, one of its own transactions may have spent the UTXO.
            payment.is_confirmed() != rival.is_confirmed()
                || [payment, rival].iter().all(|it| it.status == PaymentStatus::Conflicted)
        };
        let agree = |states: &[NodeState]| {
            let is_paid = |state: &NodeState| state.payment.is_confirmed();
            has_one_tip(states)
                && states.iter().all(|it| is_decided(it) && is_paid(it) == is_paid(&states[0]))
        };
        let awaited = "all nodes to confirm the same one of the two transactions";
        let states = self.wait_for(awaited, &self.watched, agree).await?;
        if !self.attack.forks_final_blocks() {
            self.poll_merchant().await;
        }
        Ok(states)
    }
}

pub(super) fn has_one_tip(states: &[NodeState]) -> bool {
    states.iter().all(|state| state.tip == states[0].tip)
}
