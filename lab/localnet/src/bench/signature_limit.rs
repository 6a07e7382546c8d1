//! The reference for throughputs: the rate at which four nodes could check each signature once, if
//! they did nothing else. They share the machine's cores, of which it counts at most one for each.

use synod_ledger::{SecretKey, SignatureBatch};

use crate::bench::{BenchReport, median, timed};

/// The number of nodes: the minimum that tolerates one faulty validator.
pub(super) const NODES: usize = 4;
/// The number of signatures that are checked together.
const BATCH: usize = 1_024;

/// The throughput that signature checks alone allow, in transactions per second.
#[derive(Clone, Copy, Debug)]
pub(super) struct SignatureLimit {
    /// The limit if one key signs all transactions.
    pub(super) one_key: f64,
    /// The limit if a different key signs each transaction.
    distinct_keys: f64,
}

impl SignatureLimit {
    pub(super) fn measure() -> Self {
        synod_ledger::verify_every_signature();
        Self { one_key: rate(|_| 0), distinct_keys: rate(|number| number) }
    }

    /// Measures again, and returns the higher limit.
    pub(super) fn or_higher(self) -> Self {
        let again = Self::measure();
        if again.one_key > self.one_key { again } else { self }
    }

    /// Compares a throughput with the limit.
    pub(super) fn report(
        self,
        name: &'static str,
        value: f64,
        promised: f64,
        about: &str,
    ) -> BenchReport {
        BenchReport {
            name,
            value,
            unit: "tx/s",
            reference: self.one_key,
            reference_name: "each of four validators checking each transaction once, in batches \
                             of 1,024, on up to four cores",
            ratio: value / self.one_key,
            promised,
            at_most: false,
            note: format!(
                "{about}; {NODES} nodes on {} cores; the limit is {:.0} with distinct keys",
                cores(),
                self.distinct_keys
            ),
        }
    }

    /// Compares the throughput of a single node with its limit for distinct keys.
    pub(super) fn report_of_one_node(
        self,
        name: &'static str,
        value: f64,
        promised: f64,
        about: &str,
    ) -> BenchReport {
        let reference = self.distinct_keys * NODES as f64;
        BenchReport {
            reference,
            reference_name: "one validator checking each transaction of distinct keys once, in \
                             batches of 1,024, on up to four cores",
            ratio: value / reference,
            note: format!("{about}; one node on {} cores, with 1,000 payers", cores()),
            ..self.report(name, value, promised, about)
        }
    }
}

/// Measures the limit. `seed_of` maps a transaction's number to the seed of its signing key.
fn rate(seed_of: fn(usize) -> usize) -> f64 {
    let bytes = |number: usize| {
        let mut bytes = [7; 32];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        bytes
    };
    let sign = |number| {
        let secret = SecretKey::from_bytes(bytes(seed_of(number)));
        (secret.public(), secret.sign(&bytes(number)), bytes(number))
    };
    let signed: Vec<_> = (0..BATCH).map(sign).collect();
    let rates = (0..9).map(|_| {
        let (is_valid, verify_time) = timed(|| {
            let mut batch = SignatureBatch::new();
            for (key, signature, message) in &signed {
                batch.queue(*key, *signature, message);
            }
            batch.verify()
        });
        assert!(is_valid, "the signatures must be valid");
        BATCH as f64 / verify_time.as_secs_f64()
    });
    // Count at most one core per node. With more cores, other work limits a node, so counting them
    // would only lower the ratios.
    median(rates.collect()) * cores().min(NODES) as f64 / NODES as f64
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
