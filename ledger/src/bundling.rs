//! Bundles: in the simulator, one [`Tx`] may stand for many transactions, of any size. Likewise,
//! keys and signatures may stand for those of another scheme, and the signatures of a certificate
//! for one aggregate signature.
//!
//! The factor is a constant of a run, so no encoding changes. What costs time or is a matter of
//! policy uses the *weighed length*, which the transactions would have. Limits that guard memory
//! use the real one.

mod payload;

use core::num::{NonZeroU8, NonZeroU32};

use serde::Serialize;
use synod_machine::wire;

pub(crate) use self::payload::{
    PAYMENT_ID_NAME, PAYMENT_NAME, SIGNATURE_NAME, serialize_seal_data,
};
pub use self::payload::{Payload, SealReader};
use crate::{Block, OTHER_VALIDATORS_MAX, PublicKey, Signature, Tx, TxId};

/// What each transaction and certificate of a run stands for. On real nodes it is always
/// [`NONE`](Self::NONE).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bundling {
    size: u32,
    transaction_bytes: Option<NonZeroU32>,
    /// The length of an aggregate certificate, unless certificates are lists.
    aggregate_bytes: Option<NonZeroU8>,
    /// How much longer a key is than one of ed25519.
    further_key_bytes: u16,
    /// The same for a signature.
    further_signature_bytes: u16,
}

impl Bundling {
    /// Each `Tx` is one transaction, of its own length.
    pub const NONE: Self = Self {
        size: 1,
        transaction_bytes: None,
        aggregate_bytes: None,
        further_key_bytes: 0,
        further_signature_bytes: 0,
    };

    /// Each `Tx` stands for `size` transactions. They are as long as it is, unless
    /// `transaction_bytes` says otherwise.
    ///
    /// # Panics
    ///
    /// If either number is 0.
    pub fn new(size: u32, transaction_bytes: Option<u32>) -> Self {
        assert!(size > 0, "a bundle must have a transaction");
        let transaction_bytes = transaction_bytes
            .map(|bytes| NonZeroU32::new(bytes).expect("a transaction must have a byte"));
        Self { size, transaction_bytes, ..Self::NONE }
    }

    /// The same, where signatures and the keys of inputs have these lengths, which are no less than
    /// those of ed25519. A chosen length of transactions includes them.
    pub const fn with_signatures(self, key_bytes: u16, signature_bytes: u16) -> Self {
        Self {
            further_key_bytes: key_bytes.saturating_sub(size_of::<PublicKey>() as u16),
            further_signature_bytes: signature_bytes.saturating_sub(size_of::<Signature>() as u16),
            ..self
        }
    }

    /// How much longer an input is than its encoding.
    #[inline]
    pub const fn further_input_bytes(self) -> usize {
        self.further_key_bytes as usize + self.further_signature_bytes as usize
    }

    /// What the seals of a plugin engine add to the payload of a value. It matters only where
    /// signatures have another length.
    pub fn payload_in_seals(self, value: &impl Serialize, seals: Option<SealReader>) -> Payload {
        if seals.is_none() || self.further_signature_bytes == 0 {
            return Payload::default();
        }
        Payload::with_seals(value, seals).signatures_beyond(Payload::of(value))
    }

    /// The same, where the signatures of a certificate weigh as much as one aggregate signature and
    /// a bit for each validator.
    ///
    /// # Panics
    ///
    /// With more than [`OTHER_VALIDATORS_MAX`] validators.
    pub fn with_aggregate_certificates(self, validators: usize) -> Self {
        assert!(
            validators <= OTHER_VALIDATORS_MAX,
            "a chain has at most {OTHER_VALIDATORS_MAX} validators"
        );
        let bytes = AGGREGATE_SIGNATURE_BYTES + validators.div_ceil(8) as u8;
        Self { aggregate_bytes: NonZeroU8::new(bytes), ..self }
    }

    /// Whether certificates have the size and the price of aggregate ones.
    pub const fn has_aggregate_certificates(self) -> bool {
        self.aggregate_bytes.is_some()
    }

    /// The number of transactions that a `Tx` stands for.
    pub const fn size(self) -> u32 {
        self.size
    }

    /// The number of transactions that so many values of `Tx` stand for.
    pub const fn transactions(self, payments: usize) -> usize {
        payments.saturating_mul(self.size as usize)
    }

    /// The room that a transaction takes in a block or batch: its weighed length, but no less than
    /// its real one, by which nodes check what they receive.
    #[inline]
    pub fn room_for(self, tx: &Tx) -> usize {
        self.room_with_inputs(1, tx.len(), tx.inputs.len())
    }

    #[inline]
    pub(crate) fn room_with_inputs(self, payments: usize, bytes: usize, inputs: usize) -> usize {
        self.payments_len(payments, bytes, inputs).max(bytes)
    }

    /// The weighed length of a block.
    pub fn block_len(self, block: &Block) -> usize {
        self.weigh(block.len(), || block.payload())
    }

    /// The weighed length of a value whose encoding has `len` bytes. Its payload is counted only
    /// where it matters.
    #[inline]
    pub fn weigh(self, len: usize, payload: impl FnOnce() -> Payload) -> usize {
        if self == Self::NONE {
            return len;
        }
        let payload = payload();
        let Payload { payments, bytes, ids, inputs, .. } = payload;
        let further_signature_bytes = usize::from(self.further_signature_bytes);
        let len = match self.aggregate_bytes {
            Some(each) => {
                len.saturating_sub(payload.certificate_bytes)
                    + payload.certificates * usize::from(each.get())
            }
            None => len + payload.certificate_signatures * further_signature_bytes,
        };
        let further_ids = self.transactions(ids) - ids;
        len.saturating_sub(bytes)
            + self.payments_len(payments, bytes, inputs)
            + payload.signatures * further_signature_bytes
            + further_ids * wire::encoded_len(&TxId::default())
    }

    #[inline]
    fn payments_len(self, payments: usize, bytes: usize, inputs: usize) -> usize {
        let single = match self.transaction_bytes {
            Some(each) => payments * each.get() as usize,
            None => bytes + inputs * self.further_input_bytes(),
        };
        single * self.size as usize
    }
}

/// A BLS12-381 signature in the group G2, compressed, as Ethereum has it.
const AGGREGATE_SIGNATURE_BYTES: u8 = 96;

impl Default for Bundling {
    fn default() -> Self {
        Self::NONE
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;

    use super::*;
    use crate::{Certificate, Payment, Signature, TxInput};

    fn payment(inputs: usize) -> Tx {
        Payment { inputs: vec![TxInput::default(); inputs], ..Payment::default() }.into()
    }

    #[test]
    fn payments_and_their_ids_are_found_at_any_depth() {
        let (short, long) = (payment(1), payment(3));
        let value = (Some(vec![Ok::<_, ()>(&short)]), BTreeMap::from([(long.id(), &long)]), "text");
        let bytes = short.len() + long.len();
        let expected = Payload { payments: 2, bytes, inputs: 4, ..Payload::of_ids(1) };
        assert_eq!(Payload::of(&value), expected, "the ids within payments must not count");
    }

    #[test]
    fn a_bundle_weighs_as_much_as_its_transactions() {
        let tx = payment(1);
        let message = |count| (7_u8, vec![tx.clone(); count], vec![tx.id(); count]);
        let weighed = |bundling: Bundling| {
            bundling.weigh(wire::encoded_len(&message(2)), || Payload::of(&message(2)))
        };
        assert_eq!(weighed(Bundling::NONE), wire::encoded_len(&message(2)));
        assert_eq!(weighed(Bundling::new(20, None)), wire::encoded_len(&message(40)));
        assert_eq!(weighed(Bundling::new(20, Some(512))), 3 + 40 * (512 + 33));
    }

    #[test]
    fn an_aggregate_certificate_weighs_96_bytes_and_a_bit_for_each_validator() {
        let weighed = |bundling: Bundling, votes| {
            let certificate = Certificate::new(7, vec![(0, Signature::NONE); votes]);
            bundling.weigh(wire::encoded_len(&certificate), || Payload::of(&certificate))
        };
        let aggregate = |validators| Bundling::NONE.with_aggregate_certificates(validators);
        // One byte is the view.
        assert_eq!(weighed(aggregate(16), 11), 1 + 96 + 2);
        assert_eq!(weighed(aggregate(17), 12), 1 + 96 + 3);
        assert_eq!(weighed(aggregate(128), 128), 1 + 96 + 16);
        assert_eq!(weighed(aggregate(255), 255), 1 + 96 + 32);
        assert_eq!(weighed(aggregate(16), 1), 2 + 66, "a single signature stays");
        assert_eq!(weighed(Bundling::new(20, Some(512)), 11), 2 + 11 * 66);
    }

    #[test]
    fn a_payment_takes_no_less_room_than_it_really_needs() {
        let tx = payment(1);
        assert_eq!(Bundling::new(3, Some(512)).room_for(&tx), 1_536);
        assert_eq!(Bundling::new(3, Some(8)).room_for(&tx), tx.len());
    }
}
