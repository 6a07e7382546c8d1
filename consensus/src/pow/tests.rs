//! The rules of proof of work: the work of a target, and how the target follows the hash rate.

mod mining;

use core::time::Duration;
use std::vec::Vec;

use synod_ledger::{
    BlockId, BlockTree, CompactTarget, Header, Height, PowParams, Retarget, RulesVersion, Seal,
    U256,
};
use synod_machine::Time;

use crate::PowRule;
use crate::pow::{target_for, work};
use crate::testing::genesis;

#[test]
fn work_is_the_expected_number_of_hashes() {
    let table = [
        (0x207f_ffff, U256::from(2)),
        (0x2000_ffff, U256::from(256)),
        // Bitcoin's first block: 2^32 / (1 - 2^-16), rounded down.
        (0x1d00_ffff, U256::from(4_295_032_833_u64)),
        (0x0300_0001, U256::from(1) << 255),
    ];
    for (target, hashes) in table {
        assert_eq!(work(CompactTarget(target)), hashes, "{target:#x}");
    }
    assert_eq!(work(CompactTarget(0)), U256::MAX, "no hash meets a target of zero");
}

#[test]
fn the_target_for_a_hash_rate_gives_the_expected_block_time() {
    let table = [
        (0, 1, 0x207f_ffff),
        (1, 1, 0x207f_ffff),
        (2, 1, 0x207f_ffff),
        (256, 1, 0x2000_ffff),
        (128, 2, 0x2000_ffff),
    ];
    for (rate, secs, target) in table {
        assert_eq!(
            target_for(rate, Duration::from_secs(secs)),
            CompactTarget(target),
            "{rate} hashes/s, {secs} s"
        );
    }
    for rate in [1_000, 50_000, 3_000_000, 10_u64.pow(15)] {
        let hashes: u64 = work(target_for(rate, Duration::from_secs(2))).to();
        let expected = 2 * rate;
        assert!(
            hashes >= expected && hashes - expected <= expected / 30_000 + 1,
            "{hashes} instead of {expected}"
        );
    }
}

/// A chain of headers whose intervals a test chooses, and whose targets follow the rule.
struct Miner {
    pow: PowRule,
    tree: BlockTree,
    tip: BlockId,
    time: Time,
}

impl Miner {
    fn new(window: u32, target: CompactTarget) -> Self {
        Self::with_version(RulesVersion::FIRST, window, target)
    }

    fn with_version(version: RulesVersion, window: u32, target: CompactTarget) -> Self {
        let retarget = Retarget::Lwma { window };
        let pow = PowRule::new(
            PowParams { target, block_time_ms: 1_000, retarget, declared: true },
            version,
        );
        let header = genesis().block().header().clone();
        let tip = header.id();
        Self { pow, tree: BlockTree::new(header, U256::ZERO), tip, time: Time::ZERO }
    }

    fn next_target(&self) -> CompactTarget {
        self.pow.target_after(&self.tree, &self.tip)
    }

    fn mine(&mut self, interval: Duration) -> CompactTarget {
        self.mine_ahead(interval, Duration::ZERO)
    }

    /// Mines a block by a clock that is `ahead` of the real time.
    fn mine_ahead(&mut self, interval: Duration, ahead: Duration) -> CompactTarget {
        let target = self.next_target();
        let parent = self.tree.get(&self.tip).expect("the tip is in the tree").header();
        self.time = self.time + interval;
        let header = Header {
            parent: self.tip,
            height: parent.height.next(),
            time: self.time + ahead,
            seal: Seal::Declared { target, draw: 0 },
            ..parent.clone()
        };
        assert!(
            header.time >= PowRule::earliest_time(&self.tree, &self.tip),
            "the block is too early"
        );
        self.tip = header.id();
        let weight = PowRule::weight(&header);
        self.tree.insert(header, weight).expect("the header extends the tip");
        target
    }

    /// Mines blocks at the average interval of a network with this hash rate.
    fn mine_at(&mut self, hash_rate: u64, blocks: usize) {
        for _ in 0..blocks {
            let hashes: u64 = work(self.next_target()).to();
            self.mine(Duration::from_micros(hashes * 1_000_000 / hash_rate));
        }
    }

    /// The expected number of hashes for the next block. The block time is one second, so this is
    /// also the hash rate that the target is meant for.
    fn hashes(&self) -> u64 {
        work(self.next_target()).to()
    }
}

const FIRST_TARGET: CompactTarget = CompactTarget(0x1e00_ffff);

#[test]
fn the_target_follows_the_hash_rate_within_four_windows() {
    let mut miner = Miner::new(30, FIRST_TARGET);
    let rate = miner.hashes();
    miner.mine_at(rate, 60);
    miner.mine_at(2 * rate, 120);
    assert!(
        miner.hashes().abs_diff(2 * rate) <= rate / 10,
        "expected {}, found {}",
        2 * rate,
        miner.hashes()
    );
    miner.mine_at(rate, 120);
    assert!(
        miner.hashes().abs_diff(rate) <= rate / 10,
        "expected {rate}, found {}",
        miner.hashes()
    );
}

#[test]
fn a_fast_clock_does_not_make_blocks_more_frequent() {
    let mut miner = Miner::with_version(RulesVersion::SECOND, 60, FIRST_TARGET);
    let rate = miner.hashes();
    // Every fifth block is ahead by as much as peers accept. In the first blocks, that would move
    // the median ahead of the clock.
    for block in 0..1_000 {
        let ahead =
            if block >= 20 && block % 5 == 0 { miner.pow.future_max() } else { Duration::ZERO };
        miner.mine_ahead(Duration::from_micros(miner.hashes() * 1_000_000 / rate), ahead);
    }
    assert!((950..1_050).contains(&miner.time.as_secs()), "1,000 blocks took {}", miner.time);
}

#[test]
fn a_long_pause_makes_the_next_block_only_slightly_easier() {
    let mut miner = Miner::new(30, FIRST_TARGET);
    let rate = miner.hashes();
    miner.mine_at(rate, 60);
    let hashes_before = miner.hashes();
    miner.mine(Duration::from_secs(100_000));
    // The long interval counts as six block times. The weights are 1 to 30, with a sum of 465. The
    // newest interval has the weight 30, so the target grows by 5 * 30 / 465, which is a third.
    assert!(
        miner.hashes() >= hashes_before * 3 / 4,
        "{hashes_before} hashes became {}",
        miner.hashes()
    );
    miner.mine_at(rate, 120);
    assert!(miner.hashes().abs_diff(rate) <= rate / 10);
    // In the second version, the interval counts as sixteen block times, and the target grows by
    // 15 * 30 / 465.
    let mut miner = Miner::with_version(RulesVersion::SECOND, 30, FIRST_TARGET);
    miner.mine(Duration::from_secs(100_000));
    assert!(miner.hashes() >= rate / 2, "{rate} hashes became {}", miner.hashes());
}

#[test]
fn a_block_that_follows_at_once_makes_the_next_one_at_most_ten_times_harder() {
    for window in [1, 2, 30] {
        let mut miner = Miner::new(window, FIRST_TARGET);
        let rate = miner.hashes();
        for _ in 0..window {
            let hashes_before = miner.hashes();
            miner.mine(Duration::from_nanos(1));
            let hashes = miner.hashes();
            // The factor is at most 10, but the targets are rounded.
            assert!(
                hashes <= hashes_before * 11,
                "window {window}: {hashes_before} hashes became {hashes}"
            );
        }
        assert!(miner.hashes() > rate, "window {window}: quick blocks must make mining harder");
    }
}

#[test]
fn irregular_intervals_give_the_expected_targets() {
    let intervals = [1_000, 500, 2_000, 0, 9_000, 100, 1_000, 1_000];
    let mut miner = Miner::new(4, FIRST_TARGET);
    let targets: Vec<u32> =
        intervals.iter().map(|&ms| miner.mine(Duration::from_millis(ms)).0).collect();
    // The third target is the first one times (4 * 0.5 + 3 + 2 + 1) / 10. The fifth follows an
    // interval of zero, and the sixth an interval of nine block times, of which six count.
    let expected = [
        0x1e00_ffff,
        0x1e00_ffff,
        0x1e00_cccc,
        0x1e01_2ffe,
        0x1e00_cc28,
        0x1e02_b25e,
        0x1e02_cbb0,
        0x1e03_0c09,
    ];
    assert_eq!(targets, expected);
    assert_eq!(miner.tree.get(&miner.tip).map(|node| node.height()), Some(Height(8)));
}
