//! Counts the signatures that this process creates and verifies. Benchmarks report them as part of
//! the cost of consensus.

use core::sync::atomic::{AtomicU64, Ordering};

static VERIFIED: AtomicU64 = AtomicU64::new(0);
static SIGNED: AtomicU64 = AtomicU64::new(0);

/// The number of signatures created and verified by all threads of a process since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SignatureCount {
    /// Signatures created.
    pub made: u64,
    /// Signatures verified, one by one or in a batch. A transaction that is known to be signed is
    /// not verified again.
    pub checked: u64,
}

impl SignatureCount {
    /// Returns the current count of this process.
    pub fn of_process() -> Self {
        Self { made: SIGNED.load(Ordering::Relaxed), checked: VERIFIED.load(Ordering::Relaxed) }
    }
}

pub(crate) fn count_signed() {
    SIGNED.fetch_add(1, Ordering::Relaxed);
}

pub(crate) fn count_verified(count: usize) {
    VERIFIED.fetch_add(count as u64, Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{SecretKey, SignatureBatch};

    /// Other tests of this process create and verify signatures at the same time, so the counts are
    /// lower bounds.
    #[test]
    fn created_and_verified_signatures_are_counted() {
        let before = SignatureCount::of_process();
        let secret = SecretKey::from_bytes([7; 32]);
        let signature = secret.sign(b"message");
        assert!(secret.public().verify(b"message", &signature));
        let mut batch = SignatureBatch::new();
        (0..5).for_each(|_| batch.queue(secret.public(), signature, b"message"));
        assert!(batch.verify());
        let after = SignatureCount::of_process();
        assert!(
            after.made > before.made && after.checked >= before.checked + 6,
            "{before:?}, {after:?}"
        );
    }
}
