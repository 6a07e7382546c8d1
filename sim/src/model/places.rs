//! [`Place`]: nodes with a region, bandwidths and processors of their own.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ModelError, Rate, Span};

/// What some nodes have that others have not. A field that is `None` leaves the nodes as they are.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Place {
    /// The nodes.
    pub peers: Vec<u32>,
    /// Their region, as an index into [`Regions::regions`](super::Regions::regions).
    pub region: Option<u8>,
    /// The upload bandwidth of each.
    pub upload: Option<Rate>,
    /// The download bandwidth of each.
    pub download: Option<Rate>,
    /// Their processors.
    pub processor: Option<Processor>,
}

/// The processor of a node, and the time that it needs for each kind of work. A node handles one
/// input at a time, and later inputs wait. The default times are for a core of an AMD EPYC; those
/// without a source are estimates (docs/concepts/accuracy.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct Processor {
    /// The number of cores, from 1 to 4,096. One core checks and executes, and the others
    /// help with messages and records.
    pub cores: u32,
    /// Whether the nodes share one processor, as those of a local network do. Otherwise each
    /// has its own.
    pub shared: bool,
    /// To check a signature in a large batch. The default is that of `chain.signatures`; for
    /// ed25519 it is 13 µs, from `synod bench connect`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Span>,
    /// To check a signature alone, such as a vote. By default, it is `verify` times the ratio that
    /// `chain.signatures` has, which is 3 for ed25519.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify_single: Option<Span>,
    /// To check an aggregate certificate, however many have signed it. Without effect unless
    /// certificates are aggregate ones (`chain.certificates`). The default is what the library blst
    /// takes for BLS12-381 on an Intel Xeon (docs/reference/models.md).
    pub verify_aggregate: Span,
    /// To make a signature. The default is that of `chain.signatures`, and 15 µs for ed25519.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sign: Option<Span>,
    /// To execute a transaction, once for the mempool and once in its block. The default is from
    /// `synod bench connect`.
    pub execute: Span,
    /// To decode and hash a thousand bytes that have arrived. The default is from
    /// `synod bench decode` and `grind`.
    pub kilobyte: Span,
    /// To send or receive a message: framing, encryption and system calls.
    pub message: Span,
    /// To write or delete a record, without the wait for the disk.
    pub record: Span,
    /// To answer a client that submits a transaction.
    pub request: Span,
    /// To commit the records that wait for a disk sync, however many they are. Without effect
    /// unless `disk.sync` is set.
    pub commit: Span,
    /// To begin a step after the node had nothing to do: a change of thread, and cold caches.
    pub wake: Span,
    /// A worker that hashes and stores transactions beside the protocol's thread. Without one,
    /// their bytes take that thread's time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker: Option<Worker>,
}

/// A serial worker with a core of its own. A message that carries transactions, and a client's
/// transaction, wait for it before the protocol handles them. Other inputs overtake them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
#[non_exhaustive]
pub struct Worker {
    /// Its time for each transaction.
    pub transaction: Span,
    /// Its time for a thousand bytes, which the protocol's thread is then spared.
    pub kilobyte: Span,
}

impl Default for Worker {
    /// It takes over what the default processor spends on bytes, and nothing else.
    fn default() -> Self {
        Self { transaction: Span::ZERO, kilobyte: Processor::default().kilobyte }
    }
}

impl Worker {
    /// Its time for an input.
    pub(crate) fn nanos(self, transactions: u64, bytes: u64) -> u64 {
        let for_transactions = transactions.saturating_mul(self.transaction.nanos());
        let for_bytes = bytes.saturating_mul(self.kilobyte.nanos()) / 1_000;
        Span::from_nanos(for_transactions.saturating_add(for_bytes)).nanos()
    }
}

impl Default for Processor {
    fn default() -> Self {
        let micros = |micros: u64| Span::from_nanos(micros * 1_000);
        Self {
            cores: 4,
            shared: false,
            verify: None,
            verify_single: None,
            verify_aggregate: micros(1_100),
            sign: None,
            execute: micros(2),
            kilobyte: micros(3),
            message: micros(8),
            record: micros(10),
            request: micros(100),
            commit: micros(500),
            wake: micros(0),
            worker: None,
        }
    }
}

impl Processor {
    /// The time to make a signature. Times that are not set are those of ed25519.
    #[inline]
    pub fn signing(&self) -> Span {
        self.sign.unwrap_or(Span::from_nanos(15_000))
    }

    /// The time to check a signature in a large batch.
    #[inline]
    pub fn batch_verification(&self) -> Span {
        self.verify.unwrap_or(Span::from_nanos(13_000))
    }

    /// The time to check a signature alone.
    #[inline]
    pub fn single_verification(&self) -> Span {
        let of_ed25519 = || Span::from_nanos(self.batch_verification().nanos().saturating_mul(3));
        self.verify_single.unwrap_or_else(of_ed25519)
    }

    /// Checks the fields.
    pub fn check(&self) -> Result<(), ModelError> {
        if !(1..=CORES_MAX).contains(&self.cores) {
            return Err(ModelError::value("cores", format!("from 1 to {CORES_MAX}"), self.cores));
        }
        let Self { execute, kilobyte, message, record, request, commit, wake, .. } = *self;
        let verify = self.batch_verification();
        let sign = self.signing();
        let names = [
            "verify", "sign", "execute", "kilobyte", "message", "record", "request", "commit",
            "wake",
        ];
        let of_worker = self.worker.into_iter().flat_map(|worker| {
            [("worker.transaction", worker.transaction), ("worker.kilobyte", worker.kilobyte)]
        });
        let mut times = names
            .into_iter()
            .zip([verify, sign, execute, kilobyte, message, record, request, commit, wake])
            .chain([("verify-aggregate", self.verify_aggregate)])
            .chain(self.verify_single.map(|time| ("verify-single", time)))
            .chain(of_worker);
        match times.find(|(_, time)| *time > TIME_MAX) {
            Some((field, time)) => {
                Err(ModelError::value(field, format!("at most {TIME_MAX}"), time))
            }
            None => Ok(()),
        }
    }
}

/// More than any server has.
const CORES_MAX: u32 = 4_096;
/// With this bound, the time of a step with a million signatures or messages does not overflow.
const TIME_MAX: Span = Span::from_millis(60_000);
