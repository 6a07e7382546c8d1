//! A second, slow implementation of the header rules. It shares only the encoding of headers with
//! the code under test.
//!
//! Targets are in Bitcoin's compact form. The next target is computed from a linearly weighted
//! moving average of the block intervals, like that of
//! [`PowRule::target_after`](synod_consensus::PowRule::target_after), but with 512 bits, so that no
//! intermediate result can overflow. Whether a stake wins is decided by comparing products, as in
//! the definition, and not by a division.

use sha2::{Digest, Sha256};
use synod_ledger::{
    BlockId, Header, Lottery, PosParams, PowParams, Retarget, RulesVersion, Seal, digest,
};
use synod_machine::{Bytes, Time};

use super::stakes::is_signed;

/// An integer that is large enough for the product of any two numbers of the ledger.
pub(super) type Wide = ruint::Uint<512, 8>;

/// The fields of a header on which later headers depend. Lists of summaries begin with the newest
/// block.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeaderSummary {
    id: BlockId,
    pub(super) time: Time,
    /// The target in compact form; the genesis has none.
    target: Option<u32>,
    /// The difficulty; the genesis has none.
    difficulty: Option<u64>,
}

impl HeaderSummary {
    /// The summary of a header.
    pub(super) fn of(header: &Header) -> Self {
        let difficulty =
            if let Seal::Stake { difficulty, .. } = header.seal { Some(difficulty) } else { None };
        Self {
            id: header.id(),
            time: header.time,
            target: header.seal.target().map(|target| target.0),
            difficulty,
        }
    }
}

/// A block must be later than the median time of this many blocks before it (Bitcoin's rule).
const MEDIAN_OF: usize = 11;
/// For the next target or difficulty, an interval between two blocks counts as at most this many
/// block times. In the second version of the rules, the time by which a block may be ahead of the
/// clock is added.
const INTERVAL_MAX: u64 = 6;
/// The difficulty grows at most by this factor from one block to the next.
const DIFFICULTY_GROWTH_MAX: u64 = 10;
/// The easiest target in compact form.
const EASIEST_TARGET: u32 = 0x207f_ffff;

/// The number of ancestors that the checks of a header read at most. Older ones may be left out of
/// a list of summaries.
pub(super) fn ancestors_max(retarget: Retarget, stake_depth: u32) -> usize {
    let window = match retarget {
        Retarget::Lwma { window } => window,
        Retarget::Off => 0,
    };
    MEDIAN_OF.max(window.max(stake_depth) as usize + 1)
}

/// Checks a header on top of `chain`, which begins with the newest block. The caller checks its
/// height and parent.
pub(super) fn check_work(
    params: &PowParams,
    version: RulesVersion,
    header: &Header,
    chain: &[HeaderSummary],
) -> Result<(), String> {
    let target = match header.seal {
        Seal::Declared { target, .. } if params.declared => target.0,
        Seal::Agreed { .. }
        | Seal::Declared { .. }
        | Seal::Genesis
        | Seal::Other { .. }
        | Seal::Stake { .. }
        | Seal::Work { .. } => {
            return Err(format!("a seal of the wrong kind: {:?}", header.seal));
        }
    };
    let expected = target_after(params, version, chain);
    if target != expected {
        return Err(format!("the target is {target:#010x}, expected {expected:#010x}"));
    }
    let median = median(chain);
    if header.time <= median {
        return Err(format!("the time {} is not after the median {median}", header.time));
    }
    Ok(())
}

/// What a genesis says about proof of stake.
pub(super) struct StakeRule {
    pub(super) params: PosParams,
    pub(super) version: RulesVersion,
    pub(super) lottery: Lottery,
}

/// Checks a header on top of `chain`, which begins with the newest block, for a producer with this
/// eligible stake. Epochs count from the first block of the era, which has the height `first`.
pub(super) fn check_stake(
    StakeRule { params, version, lottery }: &StakeRule,
    header: &Header,
    chain: &[HeaderSummary],
    first: u64,
    stake: u64,
) -> Result<(), String> {
    let Seal::Stake { key, difficulty, .. } = &header.seal else {
        return Err(format!("a seal of the wrong kind: {:?}", header.seal));
    };
    let expected = difficulty_after(params, *version, chain);
    if *difficulty != expected {
        return Err(format!("the difficulty is {difficulty}, expected {expected}"));
    }
    let second = header.time.0 / NANOS_PER_SEC;
    if header.time.0 != second * NANOS_PER_SEC || header.time <= chain[0].time {
        return Err(format!(
            "the time {} is not a full second after {}",
            header.time, chain[0].time
        ));
    }
    let owner = key.address();
    let seed = match lottery {
        Lottery::Epoch => epoch_seed(params, chain, (header.height.0 - first) as usize - 1),
        Lottery::Parent => header.parent.0,
    };
    let drawn =
        Sha256::digest([seed.as_slice(), owner.0.as_slice(), &second.to_le_bytes()].concat());
    if Wide::from_be_slice(&drawn) * Wide::from(*difficulty) > Wide::from(stake) << 256 {
        return Err(format!(
            "a stake of {stake} did not win the second {second} at difficulty {difficulty}"
        ));
    }
    if is_signed(header) { Ok(()) } else { Err("the signature is invalid".to_string()) }
}

/// The seed of the epoch to which a block on top of `chain` belongs. `top` is the height of the
/// first block of `chain`.
fn epoch_seed(params: &PosParams, chain: &[HeaderSummary], top: usize) -> Bytes<32> {
    let depth = params.stake_depth as usize;
    let blocks = (1..=depth).take_while(|blocks| 3 * blocks <= depth + 1).last().unwrap_or(1);
    let id_at = |height: usize| chain[top - height].id;
    // Heights count from 0, the era's first block. An epoch begins after a multiple of `blocks`.
    let begin = top / blocks * blocks;
    match begin.checked_sub(2 * blocks) {
        None => digest("first epochs", &id_at(0)),
        Some(from) => {
            let last = from + blocks;
            let bits: Vec<bool> =
                (from + 1..=last).rev().map(|height| id_at(height).0.0[0] % 2 == 1).collect();
            digest("epoch", &(id_at(from), bits))
        }
    }
}

/// The target, in compact form, of a block on top of `chain`.
pub(super) fn target_after(
    params: &PowParams,
    version: RulesVersion,
    chain: &[HeaderSummary],
) -> u32 {
    let window = match params.retarget {
        Retarget::Lwma { window } => window as usize,
        Retarget::Off => return params.target.0,
    };
    let initial = params.target.0;
    let targets = (0..window).map(|age| {
        from_compact(chain.get(age).and_then(|summary| summary.target).unwrap_or(initial))
    });
    let sum = targets.sum::<Wide>();
    let ahead_ms = (10 * params.block_time_ms).max(10_000);
    let IntervalSums { weighted, on_time } =
        intervals(version, window, params.block_time_ms, ahead_ms, chain);
    let next = sum / Wide::from(window) * weighted / on_time;
    to_compact(next.clamp(Wide::from(1), from_compact(EASIEST_TARGET)))
}

/// The difficulty of a block on top of `chain`.
fn difficulty_after(params: &PosParams, version: RulesVersion, chain: &[HeaderSummary]) -> u64 {
    let window = match params.retarget {
        Retarget::Lwma { window } => window as usize,
        Retarget::Off => return params.difficulty,
    };
    let initial = params.difficulty;
    let difficulties = (0..window).map(|age| {
        Wide::from(chain.get(age).and_then(|summary| summary.difficulty).unwrap_or(initial))
    });
    let sum = difficulties.sum::<Wide>();
    let IntervalSums { weighted, on_time } =
        intervals(version, window, params.block_time_ms, params.future_max_ms, chain);
    let next = sum * on_time / (weighted * Wide::from(window));
    u64::try_from(next).unwrap_or(u64::MAX).max(1)
}

/// The weighted sum of the last block intervals, the newest with the largest weight, and the same
/// sum for intervals that all equal the block time. If the chain is shorter than the window, the
/// missing intervals equal the block time.
///
/// In the first version of the rules, an interval is the time since the parent. Later it is the
/// time since the latest of all earlier blocks in the window. A block that is not later has the
/// interval 0.
fn intervals(
    version: RulesVersion,
    window: usize,
    block_time_ms: u64,
    ahead_ms: u64,
    chain: &[HeaderSummary],
) -> IntervalSums {
    let block_time = block_time_ms * 1_000_000;
    let is_first = version == RulesVersion::FIRST;
    let interval_max = INTERVAL_MAX * block_time + if is_first { 0 } else { ahead_ms * 1_000_000 };
    let count = window.min(chain.len() - 1);
    let mut weighted: Wide =
        (1..=window - count).map(|weight| Wide::from(weight) * Wide::from(block_time)).sum();
    let mut before = chain[count].time.0;
    for age in (0..count).rev() {
        let time = chain[age].time.0;
        weighted +=
            Wide::from(window - age) * Wide::from(time.saturating_sub(before).min(interval_max));
        before = if is_first { time } else { time.max(before) };
    }
    let on_time =
        (1..=window).map(|weight| Wide::from(weight) * Wide::from(block_time)).sum::<Wide>();
    IntervalSums { weighted: weighted.max(on_time / Wide::from(DIFFICULTY_GROWTH_MAX)), on_time }
}

struct IntervalSums {
    weighted: Wide,
    /// What `weighted` is if every interval equals the block time.
    on_time: Wide,
}

const NANOS_PER_SEC: u64 = 1_000_000_000;

/// The expected number of hashes for a target: 2^256 / (target + 1).
pub(super) fn work(target: u32) -> Wide {
    (Wide::from(1) << 256) / (from_compact(target) + Wide::from(1))
}

/// The median of the times of the last blocks. For an even number of blocks, it is the later of the
/// two middle times.
fn median(chain: &[HeaderSummary]) -> Time {
    let mut times: Vec<Time> = chain.iter().take(MEDIAN_OF).map(|summary| summary.time).collect();
    times.sort();
    times[times.len() / 2]
}

/// Expands a compact target: three bytes, shifted by the first byte minus three.
fn from_compact(compact: u32) -> Wide {
    let bytes = compact >> 24;
    let digits = Wide::from(compact & 0x00ff_ffff);
    if bytes >= 3 {
        digits << (8 * (bytes as usize - 3))
    } else {
        digits >> (8 * (3 - bytes as usize))
    }
}

/// The compact form of a target: the smallest number of bytes that leaves the first bit free, and
/// the three highest of these bytes.
fn to_compact(target: Wide) -> u32 {
    let bytes =
        (1..=33_usize).find(|bytes| target < Wide::from(1) << (8 * bytes - 1)).unwrap_or(33);
    let digits = if bytes >= 3 { target >> (8 * (bytes - 3)) } else { target << (8 * (3 - bytes)) };
    (bytes as u32) << 24 | digits.to::<u32>()
}

#[cfg(test)]
mod tests {
    use synod_consensus::pow;
    use synod_ledger::CompactTarget;

    use super::*;

    #[test]
    fn compact_targets_round_trip_and_have_the_same_work_as_in_the_consensus_crate() {
        for compact in [
            0x207f_ffff,
            0x1d00_ffff,
            0x1f00_ffff,
            0x1b04_04cb,
            0x0101_0000,
            0x0200_8000,
            0x0312_3456,
        ] {
            assert_eq!(to_compact(from_compact(compact)), compact, "{compact:#x}");
            assert!(CompactTarget(compact).is_canonical(), "{compact:#x}");
            assert_eq!(work(compact).to_string(), pow::work(CompactTarget(compact)).to_string());
        }
    }

    #[test]
    fn blocks_on_time_keep_the_target_and_fast_blocks_lower_it() {
        let params = PowParams {
            target: CompactTarget(0x1f00_ffff),
            block_time_ms: 1_000,
            retarget: Retarget::Lwma { window: 4 },
            declared: true,
        };
        let chain = |interval: u64| -> Vec<HeaderSummary> {
            let summary = |age: u64| HeaderSummary {
                id: BlockId::default(),
                time: Time(interval * (10 - age)),
                target: Some(0x1f00_ffff),
                difficulty: None,
            };
            (0..10).map(summary).collect()
        };
        let target_after =
            |chain: &[HeaderSummary]| target_after(&params, RulesVersion::FIRST, chain);
        assert_eq!(target_after(&chain(1_000_000_000)), 0x1f00_ffff);
        assert_eq!(target_after(&chain(500_000_000)), 0x1e7f_ff80);
        // The target falls at most to a tenth, and rises at most to six times its value.
        assert_eq!(target_after(&chain(1)), to_compact(from_compact(0x1f00_ffff) / Wide::from(10)));
        assert_eq!(
            target_after(&chain(60_000_000_000)),
            to_compact(from_compact(0x1f00_ffff) * Wide::from(6))
        );
    }
}
