//! Transactions and UTXOs: transactions, balances, the mempool, submissions.

use serde::{Deserialize, Serialize};
use synod_ledger::{
    Address, Amount, BlockId, ChainId, Height, OutPoint, Output, OutputKind, Payment, PublicKey,
    Signature, Tx, TxId, TxInput, merkle,
};
use synod_machine::{Bytes, wire};
use utoipa::{IntoParams, ToSchema};

use super::chain::CoinbaseInfo;
use super::outcome::{ConflictingTransaction, TransactionOutcome, TransactionStatus};
use super::{ErrorBody, ErrorDetail};

/// The inputs and outputs of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PaymentInfo {
    /// The inputs.
    pub inputs: Vec<InputInfo>,
    /// The outputs.
    pub outputs: Vec<OutputInfo>,
}

impl PaymentInfo {
    /// Converts it to a transaction, so that clients can compute its id and leaf themselves.
    pub fn to_tx(&self, chain: ChainId) -> Tx {
        let inputs = self.inputs.iter().map(|input| TxInput {
            coin: OutPoint { tx: input.coin.tx, index: input.coin.index },
            key: input.key,
            signature: input.signature,
        });
        let inputs = inputs.collect();
        Tx::from(Payment { chain, inputs, outputs: to_outputs(&self.outputs) })
    }
}

pub(super) fn to_outputs(outputs: &[OutputInfo]) -> Vec<Output> {
    outputs
        .iter()
        .map(|output| Output { amount: output.amount, to: output.to, kind: output.kind })
        .collect()
}

/// A reference to an output of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct CoinRef {
    /// The transaction.
    #[schema(value_type = String)]
    pub tx: TxId,
    /// The output's index, from 0.
    pub index: u32,
}

/// An input: a UTXO and the authorisation to spend it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct InputInfo {
    /// The UTXO.
    pub coin: CoinRef,
    /// The key whose address owns the UTXO.
    #[schema(value_type = String)]
    pub key: PublicKey,
    /// The signature of the transaction's id under `key`.
    #[schema(value_type = String)]
    pub signature: Signature,
    /// The UTXO's owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub address: Option<Address>,
    /// The UTXO's amount in base units, if this node knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub amount: Option<Amount>,
}

/// An output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OutputInfo {
    /// The amount, in base units.
    #[schema(value_type = u64)]
    pub amount: Amount,
    /// The receiver.
    #[schema(value_type = String)]
    pub to: Address,
    /// `stake` for locked stake, `unbonding` while it is being unlocked. Left out for ordinary
    /// UTXOs.
    #[serde(default, skip_serializing_if = "is_plain")]
    #[schema(value_type = Option<String>)]
    pub kind: OutputKind,
}

/// Whether an output is an ordinary one.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_plain(kind: &OutputKind) -> bool {
    *kind == OutputKind::Plain
}

/// The answer of `GET /v1/transactions/{id}`: a transaction, which may be a coinbase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransactionInfo {
    /// Its id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Its status.
    pub status: TransactionStatus,
    /// What became of it: its status, with final and reversed transactions told apart.
    pub outcome: TransactionOutcome,
    /// The number of blocks from the transaction's block to the tip, both included, or 0 if it is
    /// not confirmed.
    pub confirmations: u64,
    /// Whether its block is certified by validators and therefore final.
    #[serde(default)]
    pub is_final: bool,
    /// Present while it is pending although this validator has committed it. Its block only waits
    /// for the certificate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub decided: bool,
    /// Matching replies of f + 1 validators, if this node submitted the transaction. Its block may
    /// arrive later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replies: Option<RepliesInfo>,
    /// The block that confirms it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub block: Option<BlockId>,
    /// That block's height.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// Its position in that block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// The Merkle proof that it is in that block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<ProofInfo>,
    /// Its content, unless it is a coinbase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payment: Option<PaymentInfo>,
    /// Its content, if it is a coinbase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coinbase: Option<CoinbaseInfo>,
    /// The fee in base units, if this node knows the spent outputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub fee: Option<Amount>,
    /// Its encoded length.
    pub bytes: u64,
    /// Blocks that confirmed it until this node's chain left them, the highest last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub taken_back: Vec<AbandonedBlock>,
    /// If it is conflicted: all pending or confirmed transactions that spend one of its
    /// UTXOs. One that pays the same comes first. Lists leave them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<ConflictingTransaction>,
    /// If it is conflicted: the first of `conflicts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts_with: Option<ConflictingTransaction>,
    /// If it is conflicted without `conflicts`: the conflicted transaction whose output it spends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub conflicted_parent: Option<TxId>,
}

impl PaymentInfo {
    /// The outputs that do not return to a payer as change.
    pub fn paid(&self) -> impl Iterator<Item = &OutputInfo> {
        let payers = Vec::from_iter(self.inputs.iter().map(|input| input.key.address()));
        self.outputs.iter().filter(move |output| !output.is_change(&payers))
    }

    /// Whether it takes the place of `original`, and pays the same. Its first input must be one of
    /// the original's, so that it cannot stand for two payments that might both have been made.
    pub fn is_bump_of(&self, original: &Self) -> bool {
        let spends = |first: &InputInfo| original.inputs.iter().any(|it| it.coin == first.coin);
        let pays_the_same = if original.paid().next().is_some() {
            self.paid().eq(original.paid())
        } else {
            // All outputs return to the payer, so take the last one for the change.
            let [own, original] = [self, original].map(|it| it.outputs.split_last().map(|it| it.1));
            own == original && self.paid().next().is_none()
        };
        self.inputs.first().is_some_and(spends) && pays_the_same
    }
}

impl OutputInfo {
    /// Whether it returns plain coins to one of the transaction's payers.
    pub fn is_change(&self, payers: &[Address]) -> bool {
        self.kind == OutputKind::Plain && payers.contains(&self.to)
    }
}

/// A block that was on a node's main chain and no longer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct AbandonedBlock {
    /// The height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The block.
    #[schema(value_type = String)]
    pub block: BlockId,
}

/// Matching replies of f + 1 validators that they have executed a transaction. At least one of them
/// is honest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepliesInfo {
    /// The block that contains the transaction.
    #[schema(value_type = String)]
    pub block: BlockId,
    /// That block's height.
    #[schema(value_type = u64)]
    pub height: Height,
    /// The validators' names in the genesis.
    pub validators: Vec<String>,
}

/// A Merkle proof: `leaf` is number `index` of `leaves` under the block's root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProofInfo {
    /// The leaf's position.
    pub index: u64,
    /// The number of leaves.
    pub leaves: u64,
    /// The hashes beside the path, from the leaf up.
    #[schema(value_type = Vec<String>)]
    pub siblings: Vec<Bytes<32>>,
    /// The leaf: the digest of the transaction with its signatures.
    #[schema(value_type = String)]
    pub leaf: Bytes<32>,
}

impl ProofInfo {
    /// Whether the proof leads from the leaf to `root`.
    pub fn proves(&self, root: &Bytes<32>) -> bool {
        let proof = merkle::Proof {
            index: self.index,
            leaves: self.leaves,
            siblings: self.siblings.clone(),
        };
        proof.verify(&self.leaf, root)
    }
}

/// The first page of [`CoinPage`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressQuery {
    /// See [`CoinPage::coins`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coins: Option<u32>,
}

/// The query of `GET /v1/addresses/{address}`: which UTXOs to list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct CoinPage {
    /// The number of UTXOs to list (default 100, at most 10,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coins: Option<u32>,
    /// The number of larger UTXOs to leave out, which were on earlier pages. Pages with the same
    /// `tip` fit together, apart from pending transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip: Option<u64>,
    /// If true, lists and counts only the UTXOs that are mature and that no pending transaction
    /// spends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spendable: Option<bool>,
}

impl From<AddressQuery> for CoinPage {
    fn from(AddressQuery { coins }: AddressQuery) -> Self {
        Self { coins, ..Self::default() }
    }
}

/// The answer of `GET /v1/addresses/{address}`: balance and UTXOs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AddressInfo {
    /// The address.
    #[schema(value_type = String)]
    pub address: Address,
    /// The sum of its confirmed UTXOs, including immature ones, in base units.
    #[schema(value_type = u64)]
    pub balance: Amount,
    /// The part of `balance` that is mature and that no pending transaction spends.
    #[schema(value_type = u64)]
    pub spendable: Amount,
    /// The part of `balance` that is not yet mature, including locked and unlocking stake.
    #[schema(value_type = u64)]
    pub immature: Amount,
    /// The sum of the unspent outputs that pending transactions pay to this address, including
    /// change. When all pending transactions are confirmed, the balance is `balance - pending_out +
    /// pending_in`.
    #[schema(value_type = u64)]
    pub pending_in: Amount,
    /// The part of `balance` that pending transactions spend.
    #[schema(value_type = u64)]
    pub pending_out: Amount,
    /// The height of the block after which all this was so.
    #[serde(default)]
    #[schema(value_type = u64)]
    pub height: Height,
    /// That block: the last one of the node's main chain.
    #[serde(default)]
    #[schema(value_type = String)]
    pub tip: BlockId,
    /// Its UTXOs, confirmed and pending, largest first.
    pub coins: Vec<CoinInfo>,
    /// The total number of its UTXOs, of which `coins` may list a part.
    pub coins_total: u64,
    /// Its stake. Left out on chains that never had proof of stake.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stake: Option<StakeInfo>,
}

/// An address's stake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StakeInfo {
    /// The locked stake, in base units.
    #[schema(value_type = u64)]
    pub locked: Amount,
    /// The stake that has been locked long enough to win the next block, in base units.
    #[schema(value_type = u64)]
    pub counting: Amount,
    /// The stake that is being unlocked, in base units. It can still be slashed.
    #[schema(value_type = u64)]
    pub unlocking: Amount,
    /// The locked stake of all addresses, in base units.
    #[schema(value_type = u64)]
    pub total: Amount,
    /// The height at which the address was last slashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub lost_at: Option<Height>,
}

/// An unspent transaction output (UTXO).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CoinInfo {
    /// The transaction that created it.
    #[schema(value_type = String)]
    pub tx: TxId,
    /// The output's index, from 0.
    pub index: u32,
    /// The amount, in base units.
    #[schema(value_type = u64)]
    pub amount: Amount,
    /// The height of its block. Left out for pending UTXOs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// Whether it is an output of a coinbase.
    pub coinbase: bool,
    /// Whether the next block may contain a transaction that spends it. Never true for stake.
    pub mature: bool,
    /// `stake` for locked stake, `unbonding` while it is being unlocked. Left out for ordinary
    /// UTXOs.
    #[serde(default, skip_serializing_if = "is_plain")]
    #[schema(value_type = Option<String>)]
    pub kind: OutputKind,
    /// Whether it is the output of an unconfirmed transaction.
    pub pending: bool,
    /// Whether a pending transaction spends it.
    pub spent_by_pending: bool,
}

/// The first page of [`MempoolPage`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MempoolQuery {
    /// See [`MempoolPage::limit`].
    pub limit: Option<u32>,
}

/// The query of `GET /v1/mempool`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct MempoolPage {
    /// The number of entries and of conflicts to list (default 100, at most 10,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// The number of entries to leave out, which were on earlier pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip: Option<u32>,
    /// The number of conflicts to leave out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip_conflicts: Option<u32>,
    /// Add the inputs and outputs of each entry. The limit is then at most 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<bool>,
}

/// The answer of `GET /v1/mempool`: the unconfirmed transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MempoolInfo {
    /// The number of transactions.
    pub payments: u64,
    /// Their encoded size in bytes.
    pub bytes: u64,
    /// The lowest accepted fee, in base units.
    #[schema(value_type = u64)]
    pub fee_min: Amount,
    /// The transactions with the highest fee rates, highest first.
    pub entries: Vec<MempoolEntry>,
    /// Observed double spends, each once, up to the limit.
    pub conflicts: Vec<ConflictInfo>,
    /// The total number of observed double spends.
    pub conflicts_total: u64,
}

/// An unconfirmed transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MempoolEntry {
    /// Its id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Its fee, in base units.
    #[schema(value_type = u64)]
    pub fee: Amount,
    /// Its encoded length.
    pub bytes: u64,
    /// The number of inputs.
    pub inputs: u64,
    /// The number of outputs.
    pub outputs: u64,
    /// Whether this node acknowledged it. Such transactions are on disk and never evicted.
    pub pinned: bool,
    /// Its inputs and outputs, if the query has `content=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payment: Option<PaymentInfo>,
}

/// A double spend: two transactions that spend one UTXO.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConflictInfo {
    /// The UTXO.
    pub coin: CoinRef,
    /// The transaction that came first, or that a block has confirmed.
    #[schema(value_type = String)]
    pub kept: TxId,
    /// The transaction that was refused, or removed from the mempool.
    #[schema(value_type = String)]
    pub seen: TxId,
}

/// The query of `POST /v1/transactions`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct SubmitQuery {
    /// If true, and a transaction that is already pending spends one of the UTXOs, the node only
    /// answers `tx_conflict`: it replaces nothing, and records no double spend. This is for a
    /// wallet whose list of UTXOs may be out of date. Simultaneous requests can both pass.
    pub if_unspent: Option<bool>,
}

/// The body of `POST /v1/transactions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SubmitRequest {
    /// The transaction's wire encoding in hexadecimal.
    pub transaction: String,
}

impl SubmitRequest {
    /// The request that submits `tx`.
    #[inline] // A client calls this for each transaction.
    pub fn new(tx: &Tx) -> Self {
        Self { transaction: const_hex::encode(wire::encode(tx)) }
    }
}

/// The answer for an acknowledged transaction, which is on this node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Submitted {
    /// The transaction's id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Whether this node had the transaction already. A caller that has just made a transaction and
    /// reads `true` has made the same one as another caller, and nothing more will be paid.
    #[serde(default)]
    pub known: bool,
}

/// The answer of `POST /v1/transactions/check`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckedPayment {
    /// The transaction's id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// Whether this node would accept it.
    pub accepted: bool,
    /// Its fee in base units, if it can be computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub fee: Option<Amount>,
    /// The lowest fee of a transaction on this chain.
    #[schema(value_type = u64)]
    pub fee_min: Amount,
    /// Why this node would not accept it, as in the error of `POST /v1/transactions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorDetail>,
    /// The pending transactions that it would replace: first those that spend one of its UTXOs, and
    /// then their descendants.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub replaces: Vec<TxId>,
}

/// The answer of `GET /v1/transactions/{id}/raw`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RawTransaction {
    /// The transaction's wire encoding in hexadecimal.
    pub transaction: String,
}

/// The query of `GET /v1/addresses/{address}/transactions`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct HistoryQuery {
    /// The number of transactions (default 100, at most 1,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// Where to go on: `next` of the page before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
}

/// The answer of `GET /v1/addresses/{address}/transactions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryPage {
    /// The address.
    #[schema(value_type = String)]
    pub address: Address,
    /// The height of the chain when the list was made.
    #[schema(value_type = u64)]
    pub height: Height,
    /// Its last block.
    #[schema(value_type = String)]
    pub tip: BlockId,
    /// The transactions, newest first. The first page begins with all pending ones, whatever its
    /// limit is.
    pub transactions: Vec<HistoryEntry>,
    /// Where the next page begins, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Present if the list is partial: the node has pruned blocks up to this height, and their
    /// transactions are missing. Ask a node that runs without `prune`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub pruned_up_to: Option<Height>,
}

/// A transaction as an address sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryEntry {
    /// The transaction's id.
    #[schema(value_type = String)]
    pub id: TxId,
    /// What the address received, less what it spent, in base units. Negative if it paid.
    pub amount: i64,
    /// The transaction's fee in base units, if the address has paid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub fee: Option<Amount>,
    /// The other side: who was paid, or who paid. Empty for a block's reward, and if the address
    /// paid itself.
    #[schema(value_type = Vec<String>)]
    pub others: Vec<Address>,
    /// Whether it is the reward of a block.
    pub coinbase: bool,
    /// The height of its block; left out while it is pending.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// The time of its block, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_unix_ms: Option<u64>,
}

/// The body of `POST /v1/transactions/batch`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BatchRequest {
    /// The transactions' wire encodings in hexadecimal, parents before children (at most 1,000).
    pub transactions: Vec<String>,
}

/// The result of one transaction of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum BatchOutcome {
    /// It is on this node's disk.
    Accepted(Submitted),
    /// It was refused.
    Refused(ErrorBody),
}
