//! Blocks: a header, a coinbase, transactions and evidence of double signing.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::num::NonZeroUsize;

use once_cell::race::{OnceBox, OnceNonZeroUsize};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_machine::{Bytes, Wire, wire};

use crate::connect_cache::ConnectCache;
use crate::{
    BlockError, BlockId, Certificate, Coinbase, ConnectedBlock, Evidence, Genesis, Header, Height,
    OTHER_VALIDATORS_MAX, Payload, Rules, Seal, SharedHeader, Signatures, State, Tx, Undo, digest,
    merkle,
};

/// The longest encoding of a block, in bytes. The genesis of a chain can set a lower limit.
pub const BLOCK_BYTES_MAX: usize = 4 << 20;

/// A shared, immutable block. A clone only increments a reference count.
///
/// All clones share the cached length, payload, Merkle root and fingerprint, and the cached result
/// of connecting the block.
#[derive(Clone)]
pub struct Block(Arc<Shared>);

struct Shared {
    parts: Parts,
    len: OnceNonZeroUsize,
    payload: OnceBox<Payload>,
    root: OnceBox<Bytes<32>>,
    fingerprint: OnceBox<Bytes<32>>,
    /// The result of connecting the block with [`Signatures::Check`].
    checked: ConnectCache,
    /// The result of connecting the block with [`Signatures::Trust`].
    trusted: ConnectCache,
}

/// The content of a block, as it is encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Block")]
struct Parts {
    header: SharedHeader,
    coinbase: Coinbase,
    /// Blocks that differ only in their certificates share them.
    payments: Arc<Vec<Tx>>,
    evidence: Vec<Evidence>,
}

impl Block {
    /// Creates a block without evidence. Checks nothing.
    pub fn new(header: impl Into<SharedHeader>, coinbase: Coinbase, payments: Vec<Tx>) -> Self {
        Self::with_evidence(header, coinbase, payments, Vec::new())
    }

    /// Creates a block with evidence of double signing. Checks nothing.
    pub fn with_evidence(
        header: impl Into<SharedHeader>,
        coinbase: Coinbase,
        payments: Vec<Tx>,
        evidence: Vec<Evidence>,
    ) -> Self {
        let payments = Arc::new(payments);
        Self::from_parts(Parts { header: header.into(), coinbase, payments, evidence })
    }

    /// Returns the header.
    pub fn header(&self) -> &Header {
        &self.0.parts.header
    }

    /// Returns the shared header, with its cached values.
    pub fn shared_header(&self) -> &SharedHeader {
        &self.0.parts.header
    }

    /// Returns the height of the block.
    #[inline]
    pub fn height(&self) -> Height {
        self.header().height
    }

    /// Returns the coinbase, which pays the block's producer.
    pub fn coinbase(&self) -> &Coinbase {
        &self.0.parts.coinbase
    }

    /// Returns the transactions. A transaction comes after those whose outputs it spends.
    pub fn payments(&self) -> &[Tx] {
        &self.0.parts.payments
    }

    /// Returns the evidence of double signing.
    pub fn evidence(&self) -> &[Evidence] {
        &self.0.parts.evidence
    }

    /// Returns the block's id: the hash of its header.
    #[inline]
    pub fn id(&self) -> BlockId {
        self.0.parts.header.id()
    }

    /// Returns the length of the encoding, in bytes.
    #[expect(clippy::len_without_is_empty, reason = "an encoding is never empty")]
    #[inline]
    pub fn len(&self) -> usize {
        let compute = || {
            NonZeroUsize::new(wire::encoded_len(&self.0.parts)).expect("an encoding is never empty")
        };
        self.0.len.get_or_init(compute).get()
    }

    /// Returns the parts whose length a simulation can change.
    pub(crate) fn payload(&self) -> Payload {
        *self.0.payload.get_or_init(|| Box::new(Payload::of(self)))
    }

    /// Returns the length of the encoding without the certificate, in bytes. A chain's block size
    /// limit applies to this length: the votes are added only after the validators have agreed on
    /// the content. The seal of an engine that is not built in does not count, up to the longest
    /// that any chain allows. The rule for headers checks the chain's own limit.
    pub fn len_without_votes(&self) -> usize {
        match &self.header().seal {
            Seal::Agreed { certificate } => self.len() - wire::encoded_len(certificate),
            seal @ Seal::Other { .. } => {
                let longest = Seal::other_bytes_for(OTHER_VALIDATORS_MAX);
                self.len() - wire::encoded_len(seal).min(longest)
            }
            Seal::Declared { .. } | Seal::Genesis | Seal::Stake { .. } | Seal::Work { .. } => {
                self.len()
            }
        }
    }

    /// Returns the Merkle leaves: those of the coinbase, the transactions and the evidence, in this
    /// order.
    pub fn leaves(&self) -> Vec<Bytes<32>> {
        leaves(self.coinbase(), self.payments(), self.evidence())
    }

    /// Returns the Merkle root of the content. A valid header has the same root.
    pub fn merkle_root(&self) -> Bytes<32> {
        *self.0.root.get_or_init(|| Box::new(merkle::root(&self.leaves())))
    }

    /// Returns a hash of everything in the block, including all signatures and votes.
    ///
    /// Blocks with the same id can have different contents, but only one content matches the
    /// header's Merkle root. Gossip identifies blocks by fingerprint, so that an invalid block does
    /// not suppress the valid block with the same id.
    #[inline]
    pub fn fingerprint(&self) -> Bytes<32> {
        let compute = || {
            let content = (self.id(), self.merkle_root());
            Box::new(match self.header().seal.certificate() {
                Some(certificate) => digest("voted block fingerprint", &(content, certificate)),
                None => digest("block fingerprint", &content),
            })
        };
        *self.0.fingerprint.get_or_init(compute)
    }

    /// Returns the Merkle root that the header of a block with this content and no evidence must
    /// have.
    pub fn root_of(coinbase: &Coinbase, payments: &[Tx]) -> Bytes<32> {
        Self::root_with_evidence(coinbase, payments, &[])
    }

    /// Returns the Merkle root that the header of a block with this content and evidence must have.
    pub fn root_with_evidence(
        coinbase: &Coinbase,
        payments: &[Tx],
        evidence: &[Evidence],
    ) -> Bytes<32> {
        merkle::root(&leaves(coinbase, payments, evidence))
    }

    /// Connects the block to `parent`, the state after its parent block ([`State::connect`]).
    /// Panics if `parent` is the state after another block.
    pub fn connect(
        &self,
        parent: &State,
        rules: &Rules,
        signatures: Signatures,
    ) -> Result<Arc<ConnectedBlock>, BlockError> {
        self.connect_with_seed(parent, rules, signatures, &self.header().parent.0)
    }

    /// Connects the block to `parent` like [`connect`](Self::connect), but for any
    /// [`Lottery`](crate::Lottery) ([`State::connect_with_seed`]).
    ///
    /// The result is cached for all clones of this block. A valid result stays cached as long as a
    /// caller keeps a reference to it. The result of connecting with [`Signatures::Trust`] is never
    /// returned for [`Signatures::Check`].
    pub fn connect_with_seed(
        &self,
        parent: &State,
        rules: &Rules,
        signatures: Signatures,
        seed: &Bytes<32>,
    ) -> Result<Arc<ConnectedBlock>, BlockError> {
        self.cached(parent, signatures, || parent.connect_with_seed(rules, self, signatures, seed))
    }

    /// Connects the block to `parent` like [`connect_with_seed`](Self::connect_with_seed), but in
    /// any era of `genesis` ([`State::connect_in`]).
    pub fn connect_in(
        &self,
        genesis: &Genesis,
        parent: &State,
        rules: &Rules,
        signatures: Signatures,
        seed: &Bytes<32>,
    ) -> Result<Arc<ConnectedBlock>, BlockError> {
        let connect = || parent.connect_in(genesis, rules, self, signatures, seed);
        if parent.next_era(genesis).is_none_or(|era| era.block().id() != self.id()) {
            return self.cached(parent, signatures, connect);
        }
        // All users of a genesis share its era blocks. One that lacks the era may have cached an
        // error, and a state whose UTXOs are on a disk is of no use with another disk.
        let (state, undo) = connect()?;
        let connected = Ok(Arc::new(ConnectedBlock { state, undo }));
        if parent.snapshot().is_some() { connected } else { self.0.checked.set(connected) }
    }

    fn cached(
        &self,
        parent: &State,
        signatures: Signatures,
        connect: impl FnOnce() -> Result<(State, Arc<Undo>), BlockError>,
    ) -> Result<Arc<ConnectedBlock>, BlockError> {
        // The cache belongs to the block's content and not to its id: another block with the same
        // header can have other transactions. The parent's id determines the parent's state and the
        // seed.
        assert!(
            parent.tip() == self.header().parent,
            "a block must be connected to the state after its parent"
        );
        let cache = match signatures {
            Signatures::Check => &self.0.checked,
            Signatures::Trust => &self.0.trusted,
        };
        if let Some(cached) = self.0.checked.get().or_else(|| cache.get()) {
            return cached;
        }
        cache.set(connect().map(|(state, undo)| Arc::new(ConnectedBlock { state, undo })))
    }

    /// Returns the cached result of [`connect`](Self::connect) if the block was valid and a caller
    /// still keeps the result.
    pub fn connected(&self) -> Option<Arc<ConnectedBlock>> {
        let cached = self.0.checked.get().or_else(|| self.0.trusted.get());
        cached.and_then(Result::ok)
    }

    /// Verifies the signatures of the transactions, so that connecting the block or a clone need
    /// not. This only saves time: invalid signatures are found again then.
    pub fn check_signatures_ahead(&self) {
        let _ = crate::check::check_signatures_batched(self.payments());
    }

    /// Returns the block with `certificate` in its seal. Panics if the seal has no place for one.
    /// The cached result of connecting the block is kept, because it does not depend on the
    /// certificate.
    pub fn with_certificate(&self, certificate: Certificate) -> Self {
        let header = self.shared_header();
        let id = header.id();
        let seal = match &header.seal {
            Seal::Other { data, .. } => Seal::Other { data: data.clone(), certificate },
            _ => Seal::Agreed { certificate },
        };
        let header = Header { seal, ..Header::clone(header) };
        let block = Self::from_parts(Parts { header: header.into(), ..self.0.parts.clone() });
        assert!(block.id() == id, "a certificate must not change the block's id");
        for (cache, previous) in
            [(&block.0.checked, &self.0.checked), (&block.0.trusted, &self.0.trusted)]
        {
            if let Some(result) = previous.get() {
                // `set` returns `result` again, because no other thread can have filled the new
                // block's cache.
                let _ = cache.set(result);
            }
        }
        if let Some(len) = self.0.len.get() {
            let seal_len = |block: &Self| wire::encoded_len(&block.header().seal);
            let len = NonZeroUsize::new(len.get() - seal_len(self) + seal_len(&block));
            let _ = block.0.len.set(len.expect("an encoding is never empty"));
        }
        if let Some(root) = self.0.root.get() {
            let _ = block.0.root.set(Box::new(*root));
        }
        block
    }

    fn from_parts(parts: Parts) -> Self {
        Self(Arc::new(Shared {
            parts,
            len: OnceNonZeroUsize::new(),
            payload: OnceBox::new(),
            root: OnceBox::new(),
            fingerprint: OnceBox::new(),
            checked: ConnectCache::default(),
            trusted: ConnectCache::default(),
        }))
    }
}

fn leaves(coinbase: &Coinbase, payments: &[Tx], evidence: &[Evidence]) -> Vec<Bytes<32>> {
    let transactions = core::iter::once(coinbase.leaf()).chain(payments.iter().map(Tx::leaf));
    transactions.chain(evidence.iter().map(Evidence::leaf)).collect()
}

impl PartialEq for Block {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.parts == other.0.parts
    }
}

impl Eq for Block {}

impl fmt::Debug for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Block({:?} at {}, {} payments)",
            self.id().0,
            self.height(),
            self.payments().len()
        )
    }
}

impl Serialize for Block {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.parts.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Block {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Parts::deserialize(deserializer).map(Self::from_parts)
    }
}

impl Wire for Block {
    const BYTES_MAX: usize = BLOCK_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "block"
    }

    fn encoded_len(&self) -> usize {
        self.len()
    }
}
