//! The bounds on batches. They follow the parameters, so that they do not slow the recovery after a
//! timeout.

/// The default size of a batch. It holds the longest transaction, or some 600 usual ones.
const BATCH_BYTES: usize = 128 << 10;
/// What a batch takes in memory besides its transactions.
pub(super) const OVERHEAD_BYTES: usize = 256;
/// A validator may have this many full batches open, of at least the default size.
const OPEN_BATCHES: usize = 8;
/// One vertex can take the batches that a validator has made during this many timeouts.
const STALL_TIMEOUTS: usize = 8;
/// An overloaded validator sends the full batches of this many timeouts ahead of the chain.
const AHEAD_TIMEOUTS: usize = 2;
/// With small batches, it may send this much ahead: what a fast link carries in a round.
const AHEAD_BYTES_MIN: usize = 16 << 20;
/// The ids of this many batches take half a megabyte.
const VERTEX_BATCHES_MAX: usize = 16_384;
const VERTEX_BATCHES_MIN: usize = 1_024;

#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchLimits {
    /// A batch is full with this many weighed bytes of transactions.
    pub(super) full_bytes: usize,
    /// A longer batch is refused.
    pub(super) batch_bytes_max: usize,
    /// No batch is made while this many bytes of own batches wait for their blocks.
    pub(super) open_bytes_max: usize,
    /// The same bound on the wire, where a bundle counts as all its transactions. More would only
    /// lengthen the queues of the slowest links, until rounds time out. Each silent validator
    /// allows as much again, because its turns stall the order while the links are free.
    pub(super) ahead_bytes_max: usize,
    /// The most batches of one origin that a vertex gets.
    pub(super) proposed_max: usize,
    /// The most batches of a vertex.
    pub(crate) vertex_batches_max: usize,
}

impl BatchLimits {
    /// `delays` is how many delays of a batch fit into a timeout.
    pub(crate) fn new(batch_bytes: Option<usize>, delays: usize, validators: usize) -> Self {
        let full_bytes = batch_bytes.unwrap_or(BATCH_BYTES);
        let longest = full_bytes.max(BATCH_BYTES);
        let open_bytes_max = OPEN_BATCHES * longest;
        let made = delays.saturating_mul(STALL_TIMEOUTS).max(open_bytes_max / full_bytes);
        let proposed_max = made.clamp(2 * OPEN_BATCHES, VERTEX_BATCHES_MAX / validators.max(1));
        Self {
            full_bytes,
            batch_bytes_max: longest + OVERHEAD_BYTES,
            open_bytes_max,
            ahead_bytes_max: delays
                .saturating_mul(AHEAD_TIMEOUTS)
                .saturating_mul(full_bytes)
                .max(AHEAD_BYTES_MIN),
            proposed_max,
            vertex_batches_max: VERTEX_BATCHES_MIN.max(validators * proposed_max),
        }
    }

    /// A validator's batches are taken unasked until this many of its bytes are held.
    pub(super) const fn unasked_bytes_max(&self) -> usize {
        4 * self.open_bytes_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vertex_takes_the_batches_of_eight_timeouts_up_to_its_bound() {
        let usual = BatchLimits::new(None, 10, 4);
        assert_eq!((usual.proposed_max, usual.vertex_batches_max), (80, 1_024));
        let published = BatchLimits::new(Some(500_000), 50, 10);
        assert_eq!((published.proposed_max, published.vertex_batches_max), (400, 4_000));
        let extreme = BatchLimits::new(Some(1), usize::MAX, 128);
        assert_eq!((extreme.proposed_max, extreme.vertex_batches_max), (128, 16_384));
    }
}
