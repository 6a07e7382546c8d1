//! Transactions, which spend unspent outputs (UTXOs) and create new ones. [`Tx`] is a
//! shared, immutable transaction.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::num::NonZeroUsize;
use core::ops::Deref;
use core::sync::atomic::{AtomicBool, Ordering};

use once_cell::race::OnceNonZeroUsize;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use spin::Once;
use synod_machine::{Bytes, Wire, wire};

use crate::bundling::PAYMENT_NAME;
use crate::check::check_signatures_batched;
use crate::{Address, Amount, ChainId, PublicKey, Signature, TxId, digest};

/// The longest encoding of a transaction, in bytes. Bitcoin Core relays transactions up to about
/// the same size, 100,000 virtual bytes (`MAX_STANDARD_TX_WEIGHT`).
pub const TX_BYTES_MAX: usize = 100 * 1024;

/// The identifier of a transaction output, and thereby of the UTXO that it creates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OutPoint {
    /// The id of the transaction that created the output.
    pub tx: TxId,
    /// The index of the output in that transaction, from zero.
    pub index: u32,
}

impl Hash for OutPoint {
    /// Hashes only eight bytes of the transaction id. They are enough because the id is a hash
    /// itself.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut first = [0; 8];
        first.copy_from_slice(&self.tx.0.0[..8]);
        state.write_u64(u64::from_le_bytes(first));
        state.write_u32(self.index);
    }
}

impl fmt::Display for OutPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.tx, self.index)
    }
}

/// A transaction output: an amount and its owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    /// The amount.
    pub amount: Amount,
    /// The owner's address.
    pub to: Address,
    /// Whether the output is freely spendable, staked or unbonding.
    pub kind: OutputKind,
}

/// Whether an output is freely spendable, staked or unbonding. Only proof-of-stake chains have
/// staked and unbonding ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OutputKind {
    /// Freely spendable.
    #[default]
    Plain,
    /// Locked as stake, with which the owner can produce blocks. It can only be staked again or
    /// start to unbond.
    Stake,
    /// Unlocked stake. It becomes spendable after the unbonding period and can be slashed until
    /// then.
    Unbonding,
}

impl Output {
    /// Creates a freely spendable output.
    pub const fn plain(amount: Amount, to: Address) -> Self {
        Self { amount, to, kind: OutputKind::Plain }
    }

    /// Creates an output that is locked as stake.
    pub const fn stake(amount: Amount, to: Address) -> Self {
        Self { amount, to, kind: OutputKind::Stake }
    }

    /// Creates an output that starts to unbond.
    pub const fn unbonding(amount: Amount, to: Address) -> Self {
        Self { amount, to, kind: OutputKind::Unbonding }
    }
}

/// A transaction input: a UTXO to spend, with its owner's signature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxInput {
    /// The UTXO to spend.
    pub coin: OutPoint,
    /// The owner's public key. It must belong to the address that owns the UTXO.
    pub key: PublicKey,
    /// The signature of the transaction's id under `key`.
    pub signature: Signature,
}

/// A transaction that transfers coins: any but the coinbase. The difference between the sums of the
/// inputs and the outputs is the fee.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payment {
    /// The chain on which the transaction is valid.
    pub chain: ChainId,
    /// The UTXOs that the transaction spends.
    pub inputs: Vec<TxInput>,
    /// The outputs that the transaction creates.
    pub outputs: Vec<Output>,
}

impl Payment {
    /// Computes the transaction's id: the digest of all fields except the signatures. The owner of
    /// each spent output signs the 32 bytes of the id. [`Tx::id`] computes the id only once.
    pub fn digest(&self) -> TxId {
        TxId(digest("payment", &(self.chain, Unsigned(&self.inputs), &self.outputs)))
    }
}

/// Serialises inputs without their signatures.
struct Unsigned<'a>(&'a [TxInput]);

impl Serialize for Unsigned<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(|input| (&input.coin, &input.key)))
    }
}

/// A shared, immutable transaction. A clone only increments a reference count. On the wire it is a
/// [`Tx`].
///
/// Its hashes and its encoded length are computed at most once, and valid signatures are verified
/// only once, for all clones together.
#[derive(Clone)]
pub struct Tx(Arc<Shared>);

struct Shared {
    payment: Payment,
    id: Once<TxId>,
    leaf: Once<Bytes<32>>,
    /// The address of the first input's key.
    payer: Once<Address>,
    len: OnceNonZeroUsize,
    signatures_verified: AtomicBool,
}

impl Tx {
    /// Verifies signatures in batches, on any thread, and marks the valid transactions. The others
    /// are verified again when they are offered to a mempool or a chain, which gives the error.
    #[doc(hidden)]
    pub fn check_signatures_ahead(payments: &[Self]) {
        // One invalid transaction should not spoil the work, and a flood of them must stay cheap.
        const INVALID_MAX: usize = 4;
        let mut rest = payments;
        for _ in 0..INVALID_MAX {
            let Err((invalid, _)) = check_signatures_batched(rest) else { return };
            rest = &rest[invalid + 1..];
        }
    }

    /// Returns the transaction's id: the digest of all fields except the signatures.
    #[inline]
    pub fn id(&self) -> TxId {
        *self.0.id.call_once(|| self.0.payment.digest())
    }

    /// Returns the Merkle leaf: the digest of all fields, including the signatures.
    #[inline]
    pub fn leaf(&self) -> Bytes<32> {
        *self.0.leaf.call_once(|| digest("payment leaf", &self.0.payment))
    }

    /// Returns the hash of all fields, including the signatures. It tells apart transactions that
    /// have the same id but different signatures. It equals the Merkle leaf.
    #[inline]
    pub fn fingerprint(&self) -> Bytes<32> {
        self.leaf()
    }

    /// Returns the length of the encoding, in bytes.
    #[expect(clippy::len_without_is_empty, reason = "an encoding is never empty")]
    #[inline]
    pub fn len(&self) -> usize {
        let compute = || {
            NonZeroUsize::new(wire::encoded_len(&self.0.payment))
                .expect("an encoding is never empty")
        };
        self.0.len.get_or_init(compute).get()
    }

    /// Returns the outputs that the transaction creates, in order, each with its outpoint.
    pub fn created_outputs(&self) -> impl Iterator<Item = (OutPoint, Output)> + '_ {
        let tx = self.id();
        (0..)
            .zip(&self.0.payment.outputs)
            .map(move |(index, output)| (OutPoint { tx, index }, *output))
    }

    /// Returns the address of an input's key. Most transactions have only one key.
    pub(crate) fn address_of(&self, input: &TxInput) -> Address {
        if self.inputs.first().is_some_and(|first| first.key == input.key) {
            *self.0.payer.call_once(|| input.key.address())
        } else {
            input.key.address()
        }
    }

    /// Takes over what `other` has computed and verified, if it is the same transaction.
    pub(crate) fn learn_from(&self, other: &Self) {
        if self != other {
            return;
        }
        copy_if_known(&other.0.id, &self.0.id);
        copy_if_known(&other.0.leaf, &self.0.leaf);
        copy_if_known(&other.0.payer, &self.0.payer);
        if other.has_verified_signatures() {
            self.mark_signatures_verified();
        }
    }

    /// Returns whether all signatures are known to be valid because this or another clone has
    /// verified them.
    pub(crate) fn has_verified_signatures(&self) -> bool {
        self.0.signatures_verified.load(Ordering::Relaxed)
    }

    /// Records that all signatures are valid.
    pub(crate) fn mark_signatures_verified(&self) {
        self.0.signatures_verified.store(true, Ordering::Relaxed);
    }
}

fn copy_if_known<T: Copy>(from: &Once<T>, to: &Once<T>) {
    if let Some(value) = from.get() {
        to.call_once(|| *value);
    }
}

impl From<Payment> for Tx {
    fn from(payment: Payment) -> Self {
        Self(Arc::new(Shared {
            payment,
            id: Once::new(),
            leaf: Once::new(),
            payer: Once::new(),
            len: OnceNonZeroUsize::new(),
            signatures_verified: AtomicBool::new(false),
        }))
    }
}

impl Deref for Tx {
    type Target = Payment;

    fn deref(&self) -> &Payment {
        &self.0.payment
    }
}

impl PartialEq for Tx {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.payment == other.0.payment
    }
}

impl Eq for Tx {}

impl fmt::Debug for Tx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tx({:?})", self.id().0)
    }
}

impl Serialize for Tx {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(PAYMENT_NAME, &self.0.payment)
    }
}

impl<'de> Deserialize<'de> for Tx {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Payment::deserialize(deserializer).map(Self::from)
    }
}

impl Wire for Tx {
    const BYTES_MAX: usize = TX_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "tx"
    }

    fn encoded_len(&self) -> usize {
        self.len()
    }
}
