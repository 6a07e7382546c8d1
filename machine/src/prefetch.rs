//! Memory prefetching: a protocol names the addresses that its next step will read, and the host
//! has them fetched into the cache while it is still busy with earlier steps.

/// How much of the memory for a step is already in the cache, and may be read to find further
/// addresses.
///
/// A host asks twice for each message: with `First`, and then with `Second` when the memory named
/// at `First` is in the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrefetchHint {
    /// The message and the beginning of the protocol value are in the cache. The protocol names the
    /// memory that they point to, or the rest of a large value.
    First,
    /// The memory named at `First` is in the cache, too. The protocol names the memory that it
    /// points to.
    Second,
}

/// The address of each cache line that the slice touches.
pub fn cache_lines<T>(slice: &[T]) -> impl Iterator<Item = *const u8> {
    let start = slice.as_ptr().cast::<u8>();
    let offset = start.addr() % CACHE_LINE_BYTES;
    let count = if size_of_val(slice) == 0 {
        0
    } else {
        (offset + size_of_val(slice)).div_ceil(CACHE_LINE_BYTES)
    };
    (0..count).map(move |index| start.wrapping_sub(offset).wrapping_add(index * CACHE_LINE_BYTES))
}

/// The size of a cache line on most processors.
const CACHE_LINE_BYTES: usize = 64;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn every_cache_line_of_a_slice_is_returned_once() {
        let bytes = [0_u8; 300];
        assert_eq!(cache_lines(&bytes[..0]).count(), 0);
        assert_eq!(cache_lines(&[(); 3]).count(), 0);
        for (begin, end) in [(0, 1), (0, 64), (1, 65), (8, 138), (63, 300)] {
            let slice = &bytes[begin..end];
            let mut expected: Vec<usize> =
                slice.iter().map(|byte| (&raw const *byte).addr() / CACHE_LINE_BYTES).collect();
            expected.dedup();
            let lines: Vec<usize> =
                cache_lines(slice).map(|line| line.addr() / CACHE_LINE_BYTES).collect();
            assert_eq!(lines, expected, "{begin}..{end}");
        }
    }
}
