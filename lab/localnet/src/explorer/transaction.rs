//! A transaction: its inputs and outputs, its status at each node, and conflicting transactions.

use std::collections::BTreeSet;

use futures::future::join_all;
use futures::{FutureExt as _, TryFutureExt as _};
use serde::Serialize;
use synod_ledger::{Address, OutputKind, TxId};
use synod_machine::Bytes;
use synod_node::api::types::{
    BlockRef, CoinRef, ConflictedQuery, InputInfo, OutputInfo, ProofInfo, Spenders,
    TransactionInfo, TransactionOutcome, TransactionStatus,
};

use crate::explorer::Explorer;
use crate::explorer::block::Fork;
use crate::explorer::poll::{Groups, Reason};
use crate::explorer::rows::{BlockName, Owner, PAGE_ROWS, Page, Payers, TransactionRow, Units};
use crate::query::reach::ReachablePeer;
use crate::query::transaction_proof::Verified;
use crate::query::transaction_report::{Sighting, is_unknown, outcome_among};

/// The numbers of inputs and of outputs on earlier pages.
#[derive(Clone, Copy, Default)]
pub(super) struct Skip {
    pub(super) inputs: u32,
    pub(super) outputs: u32,
}

#[derive(Default, Serialize)]
pub(super) struct TransactionView {
    transaction: Option<Transaction>,
    rivals: Vec<Rival>,
    rivals_total: usize,
    has_more_rivals: bool,
    losses: Vec<Loss>,
}

/// What a receiver of a reversed transaction has lost.
#[derive(Clone, Serialize)]
struct Loss {
    tx: TxId,
    #[serde(flatten)]
    owner: Owner,
    amount: Units,
    paid: Units,
}

#[derive(Serialize)]
struct Rival {
    #[serde(flatten)]
    transaction: Transaction,
    shared: Vec<Input>,
}

#[derive(Serialize)]
struct Transaction {
    #[serde(flatten)]
    row: TransactionRow,
    bytes: u64,
    inputs: Page<Input>,
    outputs: Page<Output>,
    groups: Groups<Verdict>,
    was_confirmed_at: Vec<String>,
    fork: Option<Fork>,
    #[serde(skip)]
    losses: Vec<Loss>,
    #[serde(skip)]
    all_inputs: Vec<InputInfo>,
}

#[derive(Serialize)]
struct Input {
    #[serde(flatten)]
    owner: Owner,
    utxo: CoinRef,
    amount: Option<Units>,
}

#[derive(Serialize)]
struct Output {
    #[serde(flatten)]
    owner: Owner,
    index: u32,
    amount: Units,
    kind: OutputKind,
    is_change: bool,
    spent_by: Groups<Spending>,
    unspent_at: Vec<String>,
}

#[derive(PartialEq, Serialize)]
struct Spending {
    id: TxId,
    is_pending: bool,
}

/// What a node says of a transaction.
#[derive(Serialize)]
struct Verdict {
    status: TransactionOutcome,
    block: Option<BlockName>,
    confirmations: u64,
    rivals: BTreeSet<TxId>,
    conflicted_parent: Option<TxId>,
    taken_back: BTreeSet<BlockName>,
    merkle: Option<MerklePath>,
}

#[derive(Serialize)]
struct MerklePath {
    #[serde(flatten)]
    proof: ProofInfo,
    root: Bytes<32>,
}

/// A node, and the transaction if the node knows it.
type Lookup<'a> = (&'a ReachablePeer, Option<Verified>);

impl Explorer {
    pub(super) async fn transaction(&self, id: TxId, skip: Skip) -> TransactionView {
        let losers = self.poll.ask_each(self.poll.full(), |peer| {
            let query = ConflictedQuery { address: None, rival_of: Some(id), limit: None };
            peer.client.conflicted(query).err_into().boxed()
        });
        let (transaction, losers) = tokio::join!(self.describe_transaction(id, skip), losers);
        let Some(transaction) = transaction else { return TransactionView::default() };
        // List first the conflicting transactions that are confirmed or pending at some node.
        let verdicts = transaction.groups.0.iter().map(|group| &group.answer);
        let mut ids = Vec::from_iter(verdicts.flat_map(|verdict| &verdict.rivals).copied());
        ids.extend(losers.iter().flat_map(|(_, list)| &list.transactions).map(|loser| loser.id));
        let mut seen = BTreeSet::from([id]);
        ids.retain(|id| seen.insert(*id));
        let mut requests = Vec::new();
        for id in ids.iter().take(RIVALS_MAX) {
            requests.push(self.describe_transaction(*id, Skip::default()));
        }
        let mut rivals = Vec::new();
        for rival in join_all(requests).await.into_iter().flatten() {
            let is_shared = |it: &&InputInfo| rival.spends(it);
            let shared = transaction.all_inputs.iter().filter(is_shared).take(PAGE_ROWS as usize);
            let shared = shared.map(|input| self.input(input)).collect();
            rivals.push(Rival { transaction: rival, shared });
        }
        let mut all = vec![&transaction];
        all.extend(rivals.iter().map(|rival| &rival.transaction));
        TransactionView {
            losses: all.iter().flat_map(|it| it.losses.clone()).collect(),
            transaction: Some(transaction),
            rivals,
            rivals_total: ids.len(),
            has_more_rivals: losers.iter().any(|(_, list)| list.is_partial),
        }
    }

    /// What each receiver has lost of a transaction that `peer` has reversed: the amount that it
    /// paid, minus the amount that all transactions pay to which it has lost there.
    async fn losses(
        &self,
        peer: &ReachablePeer,
        loser: &TransactionInfo,
        receivers: BTreeSet<Address>,
    ) -> Option<Vec<Loss>> {
        let inputs = &loser.payment.as_ref()?.inputs;
        let mut winners = Vec::new();
        for conflict in &loser.conflicts {
            let request = peer.client.transaction(conflict.id).err_into().boxed();
            winners.push(self.poll.ask(peer, request).await?);
        }
        let mut losses = Vec::new();
        for address in receivers {
            let paid = pays(loser, address);
            let lost = paid - winners.iter().map(|winner| pays(winner, address)).sum::<i128>();
            if lost > 0 && inputs.iter().all(|input| input.key.address() != address) {
                let owner = self.names.owner(address);
                losses.push(Loss { tx: loser.id, owner, amount: Units(lost), paid: Units(paid) });
            }
        }
        Some(losses)
    }

    /// Describes a transaction from the answers of all full nodes. `None` if no node knows it.
    async fn describe_transaction(&self, id: TxId, skip: Skip) -> Option<Transaction> {
        let lookups = self.poll.ask_each(self.poll.full(), |peer| look_up(peer, id).boxed()).await;
        let info = fullest(&lookups)?;
        let (groups, spenders) =
            tokio::join!(self.verdicts(info, &lookups), self.spenders(id, &lookups));
        let mut was_confirmed_at = Vec::new();
        let mut reversal = None;
        let mut stale = None;
        for (peer, known) in &lookups {
            if let Some(known) = known
                && known.info.outcome == TransactionOutcome::Reversed
            {
                was_confirmed_at.push(peer.name.clone());
                reversal.get_or_insert((*peer, &known.info));
                stale = stale.max(known.info.taken_back.last());
            }
        }
        let fork = match stale {
            Some(stale) => Fork::of(stale.block, &self.headers(BlockRef::Id(stale.block)).await),
            None => None,
        };
        let (inputs, outputs) = match &info.payment {
            Some(payment) => (payment.inputs.clone(), &payment.outputs),
            None => (Vec::new(), &info.coinbase.as_ref()?.outputs),
        };
        let payers = Payers::of(&inputs, outputs);
        let input_rows = inputs.iter().skip(skip.inputs as usize).map(|input| self.input(input));
        let output_rows = (outputs.iter().zip(0..).skip(skip.outputs as usize))
            .map(|(output, index)| self.output(output, index, &payers, &spenders));
        let mut row = self.names.transaction_row(id, &inputs, outputs);
        row.fee = info.fee.map(Units::from).or(row.fee);
        let losses = match reversal {
            Some((peer, loser)) => self.losses(peer, loser, row.receivers()).await,
            None => None,
        };
        Some(Transaction {
            row,
            bytes: info.bytes,
            inputs: Page::new(input_rows, skip.inputs, inputs.len() as u64),
            outputs: Page::new(output_rows, skip.outputs, outputs.len() as u64),
            groups,
            was_confirmed_at,
            fork,
            losses: losses.unwrap_or_default(),
            all_inputs: inputs,
        })
    }

    /// The transaction's status at each node, as `tx show` would report it with that node as the
    /// witness.
    async fn verdicts(&self, info: &TransactionInfo, lookups: &[Lookup<'_>]) -> Groups<Verdict> {
        let sightings = Vec::from_iter(
            (lookups.iter())
                .filter_map(|(peer, known)| Some(Sighting::of(&peer.name, &known.as_ref()?.info))),
        );
        let mut requests = Vec::new();
        for lookup in lookups {
            let verdict = Verdict::of(lookup, info, &sightings);
            requests.push(self.poll.ask(lookup.0, verdict.boxed()));
        }
        let mut groups = Groups::new();
        for (verdict, (peer, _)) in join_all(requests).await.into_iter().zip(lookups) {
            if let Some(verdict) = verdict {
                groups.merge(peer, verdict, Verdict::absorb);
            }
        }
        groups
    }

    /// Finds the spenders of the transaction's outputs, at each node where it is confirmed or
    /// pending.
    async fn spenders<'a>(
        &self,
        id: TxId,
        lookups: &[Lookup<'a>],
    ) -> Vec<(&'a ReachablePeer, Spenders)> {
        let mut peers = Vec::new();
        for (peer, known) in lookups {
            if known.as_ref().is_some_and(|it| it.info.status != TransactionStatus::Conflicted) {
                peers.push(*peer);
            }
        }
        let answers = self.poll.ask_each(peers, |peer| peer.client.spenders(id).err_into().boxed());
        let mut answers = answers.await;
        for (peer, spenders) in &mut answers {
            // Pruned blocks below the transaction's block cannot have spent its outputs, so ignore
            // them.
            let lookup = lookups.iter().find(|(it, _)| it.name == peer.name);
            let height = lookup.and_then(|(_, known)| known.as_ref()?.info.height);
            spenders.pruned_up_to.take_if(|pruned| height.is_none_or(|height| height > *pruned));
            if spenders.pruned_up_to.is_some() {
                self.poll.note(&peer.name, Reason::Pruned);
            }
        }
        answers
    }

    fn input(&self, input: &InputInfo) -> Input {
        let owner = self.names.owner(input.key.address());
        Input { owner, utxo: input.coin, amount: input.amount.map(Units::from) }
    }

    fn output(
        &self,
        output: &OutputInfo,
        index: u32,
        payers: &Payers,
        spenders: &[(&ReachablePeer, Spenders)],
    ) -> Output {
        let mut spent_by = Groups::new();
        let mut unspent_at = Vec::new();
        for (peer, answer) in spenders {
            if let Some(spender) = answer.spenders.iter().find(|it| it.output == index) {
                let is_pending = spender.height.is_none();
                spent_by.add(peer, Spending { id: spender.tx, is_pending });
            } else if answer.pruned_up_to.is_none() {
                unspent_at.push(peer.name.clone());
            }
        }
        Output {
            owner: self.names.owner(output.to),
            index,
            amount: output.amount.into(),
            kind: output.kind,
            is_change: payers.is_change(output),
            spent_by,
            unspent_at,
        }
    }
}

/// The maximum number of conflicting transactions that an answer describes. Each costs requests to
/// every node.
const RIVALS_MAX: usize = 3;

async fn look_up(peer: &ReachablePeer, id: TxId) -> Result<Option<Verified>, Reason> {
    match peer.verified_transaction(id).await {
        Err(error) if is_unknown(&error) => Ok(None),
        known => Ok(Some(known?)),
    }
}

/// Among the nodes' descriptions of a transaction, the one that gives the most input amounts.
fn fullest<'a>(lookups: &'a [Lookup<'_>]) -> Option<&'a TransactionInfo> {
    lookups.iter().filter_map(|(_, known)| Some(&known.as_ref()?.info)).max_by_key(|info| {
        let inputs = info.payment.iter().flat_map(|payment| &payment.inputs);
        inputs.filter(|input| input.amount.is_some()).count()
    })
}

impl Transaction {
    fn spends(&self, input: &InputInfo) -> bool {
        self.all_inputs.iter().any(|own| own.coin == input.coin)
    }
}

/// The sum that a transaction pays to an address.
fn pays(info: &TransactionInfo, address: Address) -> i128 {
    let outputs = info.payment.iter().flat_map(|payment| &payment.outputs);
    outputs.filter(|output| output.to == address).map(|output| i128::from(output.amount.0)).sum()
}

impl Verdict {
    const UNKNOWN: Self = Self {
        status: TransactionOutcome::Unknown,
        block: None,
        confirmations: 0,
        rivals: BTreeSet::new(),
        conflicted_parent: None,
        taken_back: BTreeSet::new(),
        merkle: None,
    };

    /// Determines a transaction's status at one node. `content` is the transaction as any node
    /// describes it, and is used if this node has not seen it.
    async fn of(
        (peer, known): &Lookup<'_>,
        content: &TransactionInfo,
        sightings: &[Sighting],
    ) -> Result<Self, Reason> {
        let info = match (known, &content.payment) {
            (Some(known), _) => known.info.clone(),
            (None, Some(payment)) => {
                peer.client.transaction_status(&payment.to_tx(peer.status.chain.id)).await?
            }
            (None, None) => return Ok(Self::UNKNOWN),
        };
        let root = known.as_ref().and_then(|known| known.root);
        let taken_back = info.taken_back.iter();
        Ok(Self {
            status: outcome_among(&info, sightings),
            block: info.block.zip(info.height).map(|(id, height)| BlockName { height, id }),
            confirmations: info.confirmations,
            rivals: info.conflicts.iter().map(|conflict| conflict.id).collect(),
            conflicted_parent: info.conflicted_parent,
            taken_back: taken_back
                .map(|it| BlockName { height: it.height, id: it.block })
                .collect::<BTreeSet<_>>(),
            merkle: info.proof.zip(root).map(|(proof, root)| MerklePath { proof, root }),
        })
    }

    /// Merges `other` into this answer if the two agree, and returns whether they do. Nodes agree
    /// even if one is some blocks ahead, or once followed another branch.
    fn absorb(&mut self, other: &Self) -> bool {
        let agrees =
            self.status == other.status && self.block == other.block && self.rivals == other.rivals;
        if agrees {
            self.confirmations = self.confirmations.min(other.confirmations);
            self.conflicted_parent = self.conflicted_parent.or(other.conflicted_parent);
            self.taken_back.extend(&other.taken_back);
        }
        agrees
    }
}
