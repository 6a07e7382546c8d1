//! The loop over nonces, with one SHA-256 compression for each.

use std::hint::black_box;
use std::slice;
use std::time::{Duration, Instant};

use sha2::block_api::compress256;

use super::budget::SLICE_HASHES_MAX;

/// SHA-256's initial state (FIPS 180-4, section 5.3.3).
const INITIAL: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

/// A preimage and a target, prepared for trying nonces.
pub(super) struct Grind {
    midstate: [u32; 8],
    /// Two copies of the second block. A nonce is written into one copy while the other is
    /// compressed. With a single copy, the 16-byte loads of the compression would wait for the
    /// 8-byte store of the nonce, which would cost 5 % of the time.
    second_blocks: [SecondBlock; 2],
    target: [u32; 8],
}

/// The second block of a preimage, aligned to a cache line.
#[derive(Clone, Copy)]
#[repr(align(64))]
struct SecondBlock([u8; 64]);

impl Grind {
    pub(super) fn new(preimage: &[u8; 80], target: &[u8; 32]) -> Self {
        let mut first = [0; 64];
        first.copy_from_slice(&preimage[..64]);
        let mut midstate = INITIAL;
        compress256(&mut midstate, slice::from_ref(&first));
        // The second block has the last 16 bytes of the preimage, the padding bit, and the
        // preimage's length in bits (FIPS 180-4, section 5.1.1).
        let mut second = [0; 64];
        second[..16].copy_from_slice(&preimage[64..]);
        second[16] = 0x80;
        second[56..].copy_from_slice(&640_u64.to_be_bytes());
        let mut words = [0; 8];
        for (word, bytes) in words.iter_mut().zip(target.chunks_exact(4)) {
            *word = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
        }
        Self { midstate, second_blocks: [SecondBlock(second); 2], target: words }
    }

    /// Tries up to `count` nonces from `nonce` on and stops at the first valid one. Returns the
    /// number of tries and that nonce.
    pub(super) fn run(&mut self, nonce: u64, count: u64) -> (u64, Option<u64>) {
        for (second, offset) in self.second_blocks.iter_mut().zip(0..) {
            set_nonce(second, nonce.wrapping_add(offset));
        }
        for tried in 0..count {
            let nonce = nonce.wrapping_add(tried);
            let second = &mut self.second_blocks[usize::from(tried % 2 == 1)];
            let mut state = self.midstate;
            compress256(&mut state, slice::from_ref(&second.0));
            // The hash consists of the state's words in big endian, so comparing the words compares
            // the hashes. The first word nearly always decides.
            if state[0] <= self.target[0] && state <= self.target {
                return (tried + 1, Some(nonce));
            }
            set_nonce(second, nonce.wrapping_add(2));
        }
        (count, None)
    }

    /// Runs `count` compressions and nothing else. The result depends on all of them, so that the
    /// compiler keeps them.
    fn run_bare(&self, count: u64) -> u32 {
        let mut sum = 0;
        for _ in 0..count {
            let mut state = self.midstate;
            compress256(&mut state, slice::from_ref(black_box(&self.second_blocks[0].0)));
            sum ^= state[0];
        }
        sum
    }
}

/// Writes the nonce, which is in bytes 72 to 80 of the preimage.
fn set_nonce(SecondBlock(second): &mut SecondBlock, nonce: u64) {
    second[8..16].copy_from_slice(&nonce.to_le_bytes());
}

/// Hash rates of one thread in hashes per second, measured side by side.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BenchRates {
    /// The rate of the miner's loop, which computes each hash from the midstate.
    pub midstate: f64,
    /// The rate of a loop that only runs compressions: the upper limit for the miner's loop.
    pub bare: f64,
}

/// Measures the miner's loop and a bare loop of compressions for `duration` in total.
///
/// The two loops take turns, one slice of hashes each, so that other work on the machine affects
/// both alike. The rates are those of the median slices.
pub fn bench(duration: Duration) -> BenchRates {
    let mut grind = Grind::new(&[7; 80], &[0; 32]);
    let mut midstate = Vec::new();
    let mut bare = Vec::new();
    let begin = Instant::now();
    while bare.is_empty() || begin.elapsed() < duration {
        let start = Instant::now();
        black_box(grind.run(black_box(0), SLICE_HASHES_MAX));
        midstate.push(start.elapsed());
        let start = Instant::now();
        black_box(grind.run_bare(SLICE_HASHES_MAX));
        bare.push(start.elapsed());
    }
    BenchRates { midstate: median_rate(midstate), bare: median_rate(bare) }
}

fn median_rate(mut slices: Vec<Duration>) -> f64 {
    slices.sort();
    SLICE_HASHES_MAX as f64 / slices[slices.len() / 2].as_secs_f64()
}

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};

    use super::*;

    fn hash(mut preimage: [u8; 80], nonce: u64) -> [u8; 32] {
        preimage[72..].copy_from_slice(&nonce.to_le_bytes());
        Sha256::digest(preimage).into()
    }

    #[test]
    fn a_hash_is_the_sha_256_of_the_whole_preimage() {
        let preimage =
            std::array::from_fn(|index| u8::try_from(index).expect("an index is below 80"));
        for nonce in [0, 1, 0x0102_0304_0506_0708, u64::MAX] {
            let target = hash(preimage, nonce);
            // The nonce is valid if the target equals its hash, but not if the target is lower.
            assert_eq!(Grind::new(&preimage, &target).run(nonce, 1), (1, Some(nonce)));
            let mut below = target;
            let last = below.iter_mut().rev().find(|byte| **byte > 0).expect("no hash is zero");
            *last -= 1;
            assert_eq!(Grind::new(&preimage, &below).run(nonce, 1), (1, None));
        }
    }

    #[test]
    fn the_search_stops_at_the_first_valid_nonce() {
        let preimage = [9; 80];
        let mut target = [0xff; 32];
        target[0] = 0x03;
        let expected = (500..)
            .find(|nonce| hash(preimage, *nonce) <= target)
            .expect("one nonce in 64 is valid");
        let (tried, found) = Grind::new(&preimage, &target).run(500, 100_000);
        assert_eq!((tried, found), (expected - 500 + 1, Some(expected)));
    }

    #[test]
    fn nonces_wrap_around() {
        let (tried, found) = Grind::new(&[1; 80], &[0; 32]).run(u64::MAX - 1, 5);
        assert_eq!((tried, found), (5, None));
    }

    #[test]
    fn the_bench_measures_both_loops() {
        let rates = bench(Duration::ZERO);
        assert!(rates.midstate > 0.0);
        assert!(rates.bare > 0.0);
    }
}
