//! The backend that runs an attack's [script](synod_attacks::script) on real nodes.

mod forfeit;
mod power;
mod rewards;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Instant;

use futures::future::{FutureExt as _, try_join_all};
use synod_attacks::script::{
    Answer, Attack, Branch, NodeState, PaymentStatus, Payments, Play, Request, Spend, Standing,
    Step, TimelineEntry, Timeout, Votes,
};
use synod_ledger::{Amount, BlockId, Tx, TxId, U256};
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::{
    BlockSummary, CertifiedBlock, ChainQuery, MempoolQuery, TransactionStatus,
};
use synod_peer::observation::short_id;

pub(super) use self::rewards::Played;
use crate::attack::attacked_network::{
    AttackedNetwork, ConflictingPayments, JOIN_TIMEOUT, POLL, set_cut, set_faults, wait_until, work,
};
use crate::attack::attacker::{Attacker, AttackerResources};
use crate::attack::attacker_node::NAME;
use crate::attack::far_side::FarSide;
use crate::attack::journal::Journal;
use crate::attack::report::{AttackCosts, DoubleSpendEvidence, DoubleSpendReport, DoubleSpendRun};
use crate::error::LocalnetError;
use crate::query::status;

/// The maximum number of double spends to request from a node.
const CONFLICTS_MAX: u32 = 10_000;
/// The maximum number of blocks to request from a node, from its tip downwards.
const BRANCH_DEPTH_MAX: u32 = 200;

/// A progress notification from an attack.
#[derive(Clone, Copy, Debug)]
pub enum AttackProgress<'a> {
    /// A double spend is about to begin. The report has no tries yet.
    Begun(&'a DoubleSpendReport),
    /// The number of blocks so far, in an attack that ends after a given number of blocks.
    Blocks(u64),
    /// A new entry of the timeline.
    Event(&'a TimelineEntry),
    /// A completed try of a double spend.
    Run(&'a DoubleSpendRun),
    /// A description of a preparatory step.
    Step(&'a str),
}

/// Runs one attempt of an attack on real nodes, by answering its script's requests.
pub(super) struct Host<'a> {
    network: &'a mut AttackedNetwork,
    attack: &'a Attack,
    attacker: Option<&'a mut Attacker>,
    far_side: &'a mut FarSide,
    journal: Option<&'a mut Journal>,
    pair: Option<ConflictingPayments>,
    /// Maps each block that the attacker's node has seen to whether the attacker made it.
    found: BTreeMap<BlockId, bool>,
    /// The attacker's resources when its steps began.
    before: AttackerResources,
    /// The number of hashes that the attacker computed during its steps. Its honest mining
    /// afterwards does not count.
    hashes: u64,
}

impl<'a> Host<'a> {
    pub(super) fn new(
        network: &'a mut AttackedNetwork,
        attack: &'a Attack,
        attacker: Option<&'a mut Attacker>,
        far_side: &'a mut FarSide,
        journal: Option<&'a mut Journal>,
    ) -> Self {
        Self {
            network,
            attack,
            attacker,
            far_side,
            journal,
            pair: None,
            found: BTreeMap::new(),
            before: AttackerResources::default(),
            hashes: 0,
        }
    }

    /// Answers the script's requests, and returns the script's last step. If `stop` completes
    /// before the script has reported its first event, returns `Interrupted`. If `stop` completes
    /// later, the attack ends early with its results so far.
    async fn play(
        &mut self,
        stop: impl Future<Output = ()>,
        on_progress: &mut dyn FnMut(AttackProgress<'_>),
    ) -> Result<Step, LocalnetError> {
        let mut play = Play::new(self.attack, self.attackers(), self.network.full_peers.clone());
        let mut stop = pin!(stop.fuse());
        let started_at = Instant::now();
        let mut has_begun = false;
        let mut answer = Answer::Done;
        loop {
            let request = match play.resume(started_at.elapsed(), answer) {
                Step::Request(request) => request,
                last => return Ok(last),
            };
            match &request {
                Request::Progress(blocks) => on_progress(AttackProgress::Blocks(*blocks)),
                Request::Tell(text) => {
                    has_begun = true;
                    if let Some(journal) = &mut self.journal {
                        journal.step.split = play.split();
                    }
                    let entry = TimelineEntry::new(play.elapsed(), text.clone());
                    on_progress(AttackProgress::Event(&entry));
                }
                _ => {}
            }
            if has_begun && stop.as_mut().now_or_never().is_some() {
                play.call_off();
            }
            answer = tokio::select! {
                answer = self.execute(request) => answer?,
                () = &mut stop, if !has_begun => return Err(LocalnetError::Interrupted),
            };
        }
    }

    fn timed_out(&self, timeout: Timeout) -> LocalnetError {
        let limit = timeout.limit(&self.attack.params);
        LocalnetError::TimedOut { what: timeout.to_string(), limit, log: Vec::new() }
    }

    /// Runs a double spend. There are no partial results, so the caller cancels by dropping the
    /// future.
    pub(super) async fn double_spend(
        mut self,
        number: u64,
        on_progress: &mut dyn FnMut(AttackProgress<'_>),
    ) -> Result<DoubleSpendRun, LocalnetError> {
        let Step::Ended(ended) = self.play(std::future::pending(), on_progress).await? else {
            unreachable!("`{}` must be a double spend", self.attack.strategy.name)
        };
        let ended = ended.map_err(|timeout| self.timed_out(timeout))?;
        if let Some(journal) = &self.journal {
            journal.end(&ended);
        }
        let mut run = DoubleSpendRun::new(number, self.attack, ended);
        let evidence = self.network.full_peers.iter().map(|peer| self.evidence(*peer));
        run.evidence = try_join_all(evidence).await?.concat();
        if !run.halted.is_empty() {
            run.violation =
                status::status(&self.network.network).await.violation().map(|it| it.proof);
        }
        run.costs = AttackCosts { blocks: run.costs.blocks, ..self.costs().await? };
        run.balance.slashed = run.costs.stake;
        Ok(run)
    }

    /// The attacker's costs, without blocks and energy. Slashing and sending the branch come after
    /// the attack's steps, so stake and messages are measured here, at the end.
    async fn costs(&self) -> Result<AttackCosts, LocalnetError> {
        let after = self.resources().await?;
        Ok(AttackCosts {
            hashes: self.hashes,
            stake: Amount(self.before.stake.0.saturating_sub(after.stake.0)),
            messages: after.sent.messages.saturating_sub(self.before.sent.messages),
            bytes: after.sent.bytes.saturating_sub(self.before.sent.bytes),
            ..AttackCosts::default()
        })
    }

    async fn execute(&mut self, request: Request) -> Result<Answer, LocalnetError> {
        match request {
            Request::Begin => return self.begin().await.map(Answer::Payments),
            Request::CompareBranches(one, other) => {
                return self.compare_branches(one, other).await.map(Answer::Branches);
            }
            Request::Connect => {
                if let Some(client) = self.attacker.as_deref().and_then(Attacker::own_node) {
                    self.network.wait_until_connected(NAME, client).await?;
                }
            }
            Request::CountBlocks(above) => return self.attacker_blocks(above).await,
            Request::CountForfeit(above) => return self.forfeit(above).await.map(Answer::Forfeit),
            Request::CountFound(above) => return self.count_found(above).await.map(Answer::Found),
            Request::CountOwnBlocks(node, other) => {
                let (own, others) =
                    tokio::try_join!(self.last_blocks(node), self.last_blocks(other))?;
                return Ok(Answer::Count(branch(&own, &others).blocks));
            }
            Request::HasSeenConflict => {
                let evidence = self.evidence(self.network.merchant_peer).await?;
                return Ok(Answer::Flag(!evidence.is_empty()));
            }
            Request::ListOwners(above) => return self.owners(above).await.map(Answer::Owners),
            Request::Look(nodes) => {
                let states = nodes.into_iter().map(|node| self.look(node));
                return try_join_all(states).await.map(Answer::Sights);
            }
            Request::LookAtStake(nodes) => {
                let stakes = nodes.into_iter().map(|node| self.stake_at(node));
                return try_join_all(stakes).await.map(Answer::Stakes);
            }
            Request::Partition(groups) => self.partition(&groups).await?,
            Request::PauseMining(is_paused) => {
                for node in self.attackers() {
                    let set = set_faults(self.client(node), |faults| faults.resting = is_paused);
                    set.await.map_err(|error| self.error(node, error))?;
                }
            }
            Request::Progress(_) => {}
            Request::ReadPower => return Ok(Answer::Powers(self.powers().await)),
            Request::Rejoin => {
                let is_attached = self.network.network.is_attached();
                self.far_side.rejoin(&mut self.network.network, is_attached).await?;
            }
            Request::Settle => {
                self.hashes = self.resources().await?.hashes.saturating_sub(self.before.hashes);
            }
            Request::Split(far) => {
                let far = self.network.indices(&far);
                let colluders = &self.network.indices(&self.attack.needs.colluders);
                self.far_side.split(&mut self.network.network, far, colluders).await?;
            }
            Request::Submit(submissions) => {
                let each = submissions.into_iter().map(|(node, spend)| self.submit(node, spend));
                return try_join_all(each).await.map(Answer::Accepted);
            }
            Request::Tell(text) => {
                if let Some(journal) = &self.journal {
                    journal.tell(text);
                }
            }
            Request::Turn(behaviour) => self.turn(behaviour).await?,
            Request::Wait => tokio::time::sleep(POLL / 2).await,
        }
        Ok(Answer::Done)
    }

    async fn begin(&mut self) -> Result<Payments, LocalnetError> {
        let order = self.attack.order();
        let pair = self.network.conflicting_payments(order, self.attack.params.wait_max()).await?;
        let payments = Payments::new([pair.payment.id(), pair.rival.id()], order.amount);
        if let Some(journal) = &mut self.journal {
            journal.step.set_payments(payments);
        }
        self.pair = Some(pair);
        self.before = self.resources().await?;
        Ok(payments)
    }

    /// The numbers of the attacker's nodes. An additional node is numbered after the network's
    /// nodes.
    fn attackers(&self) -> Vec<usize> {
        self.attacker
            .as_deref()
            .map_or_else(Vec::new, |attacker| attacker.nodes(self.attack.target.names.len()))
    }

    fn client(&self, node: usize) -> Client {
        match self.attacker.as_deref().and_then(Attacker::own_node) {
            Some(client) if node == self.attack.target.names.len() => client.clone(),
            Some(_) | None => self.network.client(node),
        }
    }

    fn error(&self, node: usize, error: ClientError) -> LocalnetError {
        let name = self.attack.target.names.get(node).map_or(NAME, String::as_str);
        LocalnetError::api(name, error)
    }

    fn tx(&self, spend: Spend) -> &Tx {
        let pair = self.pair.as_ref().expect("steps begin with their transactions");
        if spend == Spend::Payment { &pair.payment } else { &pair.rival }
    }

    async fn resources(&self) -> Result<AttackerResources, LocalnetError> {
        match &self.attacker {
            Some(attacker) => attacker.resources(self.network).await,
            None => Ok(AttackerResources::default()),
        }
    }

    async fn look(&self, node: usize) -> Result<NodeState, LocalnetError> {
        let client = self.client(node);
        let status = client.status().await.map_err(|error| self.error(node, error))?;
        let mut state = NodeState {
            node,
            tip: status.tip,
            height: status.height.0,
            weight: work(&status),
            conflict: status
                .violation
                .map(|it| it.blocks.iter().map(|block| self.votes(block)).collect()),
            ..NodeState::default()
        };
        let Some(pair) = &self.pair else { return Ok(state) };
        let standings = tokio::try_join!(
            standing(&client, pair.payment.id()),
            standing(&client, pair.rival.id())
        );
        match standings {
            Ok(standings) => (state.payment, state.rival) = standings,
            Err(ClientError::Api(error)) if error.is(ErrorCode::Unsettled) => {
                state.is_unsettled = true;
            }
            Err(error) => return Err(self.error(node, error)),
        }
        Ok(state)
    }

    fn votes(&self, block: &CertifiedBlock) -> Votes {
        let validators = self.network.genesis().engine.validators();
        let index = |name: &String| validators.iter().position(|it| it.name == *name);
        Votes::new(block.view, block.votes.iter().filter_map(|it| index(&it.validator)).collect())
    }

    /// Submits a transaction to a node, and retries while the node reorganises. Returns false if
    /// the node already has the conflicting transaction.
    async fn submit(&self, node: usize, spend: Spend) -> Result<bool, LocalnetError> {
        let mut is_accepted = false;
        wait_until("a node to reorganise", JOIN_TIMEOUT, async || {
            match self.client(node).submit(self.tx(spend)).await {
                Ok(_) => is_accepted = true,
                Err(ClientError::Api(error)) if error.is(ErrorCode::Unsettled) => return Ok(false),
                Err(ClientError::Api(error))
                    if error.is(ErrorCode::TxConflict) || error.is(ErrorCode::TxMissingCoin) => {}
                Err(error) => return Err(self.error(node, error)),
            }
            Ok(true)
        })
        .await?;
        Ok(is_accepted)
    }

    /// Disconnects each node from the honest nodes of the other groups. The attacker's nodes are
    /// disconnected first, so that no private block or transaction leaks in the meantime.
    async fn partition(&self, groups: &[Vec<usize>]) -> Result<(), LocalnetError> {
        let honest = &self.network.full_peers;
        let cut = async |node: &usize| {
            let apart = groups.iter().filter(|group| !group.contains(node)).flatten();
            let apart = apart.filter(|peer| honest.contains(peer));
            let ids = apart.map(|peer| self.network.peer_id(*peer)).collect();
            let set = set_faults(self.client(*node), |faults| set_cut(faults, ids));
            set.await.map_err(|error| self.error(*node, error))
        };
        try_join_all(self.attackers().iter().map(&cut)).await?;
        try_join_all(honest.iter().map(&cut)).await.map(drop)
    }

    async fn last_blocks(&self, node: usize) -> Result<Vec<BlockSummary>, LocalnetError> {
        let query = ChainQuery { before: None, limit: Some(BRANCH_DEPTH_MAX) };
        self.client(node).chain(query).await.map_err(|error| self.error(node, error))
    }

    /// Compares a node's branch with the merchant's. The journal gets the tips of a race, so that
    /// the page shows the blocks that the next step counts.
    async fn compare_branches(
        &mut self,
        node: usize,
        merchant: usize,
    ) -> Result<[Branch; 2], LocalnetError> {
        let (own, merchants) =
            tokio::try_join!(self.last_blocks(node), self.last_blocks(merchant))?;
        if self.attackers().contains(&node)
            && let (Some(public), Some(secret)) = (merchants.first(), own.first())
            && let Some(journal) = &mut self.journal
        {
            journal.step.tips = Some([public, secret].map(|tip| short_id(tip.id.0)));
        }
        Ok([branch(&own, &merchants), branch(&merchants, &own)])
    }

    async fn attacker_blocks(&self, above: u64) -> Result<Answer, LocalnetError> {
        let Some(&node) = self.attackers().first() else { return Ok(Answer::Count(0)) };
        let is_counted = |block: &&BlockSummary| block.height.0 > above && self.is_own(block);
        Ok(Answer::Count(self.last_blocks(node).await?.iter().filter(is_counted).count() as u64))
    }

    /// Whether a block pays the attacker.
    fn is_own(&self, block: &BlockSummary) -> bool {
        let attacker = self.attacker.as_deref().zip(block.miner);
        attacker.is_some_and(|(attacker, miner)| attacker.payees().contains(&miner))
    }

    /// A node's evidence of the double spend, if it has seen both transactions.
    async fn evidence(&self, peer: usize) -> Result<Vec<DoubleSpendEvidence>, LocalnetError> {
        let ids = [Spend::Payment, Spend::Conflicting].map(|spend| self.tx(spend).id());
        let pool = self.client(peer).mempool(MempoolQuery { limit: Some(CONFLICTS_MAX) }).await;
        let conflicts = pool.map_err(|error| self.error(peer, error))?.conflicts.into_iter();
        let ours = conflicts.filter(|it| ids.contains(&it.kept) && ids.contains(&it.seen));
        let name = self.network.name(peer);
        let evidence = ours.map(|it| DoubleSpendEvidence {
            peer: name.to_owned(),
            kept: it.kept,
            seen: it.seen,
        });
        Ok(evidence.collect())
    }
}

/// The blocks of `own` that `others` lacks. Both lists start at their tips.
fn branch(own: &[BlockSummary], others: &[BlockSummary]) -> Branch {
    let others: BTreeSet<BlockId> = others.iter().map(|block| block.id).collect();
    let work = |block: &BlockSummary| {
        let target = U256::from_str_radix(block.seal.target.as_ref()?, 16).ok()?;
        Some(U256::MAX / target.saturating_add(U256::from(1)))
    };
    let blocks = own.iter().take_while(|block| !others.contains(&block.id));
    Branch::of(blocks.map(|block| work(block).unwrap_or_default()))
}

async fn standing(client: &Client, id: TxId) -> Result<Standing, ClientError> {
    let mut standing = Standing::default();
    let info = match client.transaction(id).await {
        Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => {
            return Ok(standing);
        }
        info => info?,
    };
    standing.status = match info.status {
        TransactionStatus::Confirmed => PaymentStatus::Confirmed,
        TransactionStatus::Conflicted => PaymentStatus::Conflicted,
        TransactionStatus::Pending => PaymentStatus::Pending,
        TransactionStatus::Unknown => return Ok(standing),
    };
    standing.height = info.height.map_or(0, |height| height.0);
    standing.confirmations = info.confirmations;
    standing.is_final = info.is_final;
    Ok(standing)
}
