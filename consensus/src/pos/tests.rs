//! Tests of the proof-of-stake rule: headers, weights, difficulties and the lottery.

mod offences;
pub(crate) mod staking;
mod withheld_blocks;

use alloc::vec;
use alloc::vec::Vec;

use synod_ledger::{BlockStatus, ChainId, CompactTarget};
use synod_machine::{Bytes, Reject};

use super::*;
use crate::testing::genesis;

/// The key of a wallet. The tests identify wallets by numbers.
fn key(wallet: u8) -> SecretKey {
    SecretKey::from_bytes([wallet; 32])
}

fn params(retarget: Retarget) -> PosParams {
    PosParams {
        difficulty: 6_000,
        block_time_ms: 2_000,
        retarget,
        stake_depth: 2,
        unbonding: 5,
        future_max_ms: 500,
        slasher: true,
        finder_share: 10,
    }
}

/// Makes a chain of valid headers with chosen times.
struct Minter {
    pos: PosRule,
    tree: BlockTree,
    tip: BlockId,
    second: u64,
}

impl Minter {
    fn new(retarget: Retarget) -> Self {
        let header = genesis().block().header().clone();
        let tip = header.id();
        Self {
            pos: PosRule::new(params(retarget), synod_ledger::RulesVersion::FIRST),
            tree: BlockTree::new(header, U256::ZERO),
            tip,
            second: 0,
        }
    }

    fn next_difficulty(&self) -> u64 {
        self.pos.difficulty_after(&self.tree, &self.tip)
    }

    /// The next header, made by `wallet`, `interval` seconds after the tip.
    fn header(&self, wallet: u8, interval: u64) -> Header {
        let parent = self.tree.get(&self.tip).expect("the tip is in the tree").header();
        let seal = self.pos.unsigned_seal(&key(wallet), self.next_difficulty());
        let time = Time::from_secs(self.second + interval);
        let header =
            Header { parent: self.tip, height: parent.height.next(), time, seal, ..parent.clone() };
        self.pos.sign_header(header, &key(wallet))
    }

    /// Adds a header, `interval` seconds after the tip. Returns its difficulty.
    fn mint(&mut self, interval: u64) -> u64 {
        let header = self.header(1, interval);
        let difficulty = self.next_difficulty();
        self.second += interval;
        self.tip = header.id();
        let weight = PosRule::weight(&header);
        self.tree.insert(header, weight).expect("it builds on the tip");
        difficulty
    }
}

#[test]
fn the_weight_of_a_header_is_its_difficulty() {
    let minter = Minter::new(Retarget::Off);
    let header = minter.header(1, 1);
    assert_eq!(PosRule::weight(&header), U256::from(6_000));
    assert_eq!(PosRule::weight(minter.tree.genesis().header()), U256::ZERO);
    let seal = Seal::Work { target: CompactTarget::MAX, nonce: 0 };
    assert_eq!(PosRule::weight(&Header { seal, ..header }), U256::ZERO);
}

#[test]
fn each_invalid_header_has_its_own_error() {
    let mut minter = Minter::new(Retarget::Off);
    minter.mint(7);
    let valid = minter.header(1, 3);
    assert_eq!(valid.time, Time::from_secs(10));
    let now = Time::from_millis(9_500);
    let check = |header: Header| minter.pos.check(&minter.tree, &SharedHeader::from(header), now);
    assert_eq!(
        check(valid.clone()),
        Ok(()),
        "a header may be half a second ahead of the local clock"
    );
    let signed = |change: &dyn Fn(&mut Header)| {
        let mut header = valid.clone();
        change(&mut header);
        header.signed(&key(1))
    };
    let seal =
        |difficulty| Seal::Stake { key: key(1).public(), difficulty, signature: Signature::NONE };
    let past = |got| HeaderError::Past { expected: Time::from_secs(7), got };
    let table: Vec<(Header, HeaderError, Reject)> = vec![
        (
            signed(&|header| header.chain = ChainId(Bytes([9; 8]))),
            HeaderError::ForeignChain,
            Reject::BlockForeignChain,
        ),
        (
            signed(&|header| header.height = Height(3)),
            HeaderError::Height { expected: 2, got: 3 },
            Reject::BlockHeight,
        ),
        (
            signed(&|header| header.seal = seal(5_999)),
            HeaderError::Difficulty { expected: 6_000, got: 5_999 },
            Reject::BlockTarget,
        ),
        (
            signed(&|header| header.time = Time::from_millis(9_001)),
            HeaderError::Second { got: Time::from_millis(9_001) },
            Reject::BlockSeal,
        ),
        (
            signed(&|header| header.time = Time::from_secs(7)),
            past(Time::from_secs(7)),
            Reject::BlockTimePast,
        ),
        (
            signed(&|header| header.time = Time::from_secs(6)),
            past(Time::from_secs(6)),
            Reject::BlockTimePast,
        ),
        (
            signed(&|header| header.time = Time::from_secs(11)),
            HeaderError::Future { expected: Time::from_secs(10), got: Time::from_secs(11) },
            Reject::BlockTimeFuture,
        ),
        (Header { seal: Seal::Genesis, ..valid.clone() }, HeaderError::Seal, Reject::BlockSeal),
        (Header { seal: seal(6_000), ..valid.clone() }, HeaderError::Seal, Reject::BlockSeal),
        (
            Header { time: Time::from_secs(9), ..valid.clone() },
            HeaderError::Seal,
            Reject::BlockSeal,
        ),
    ];
    for (header, error, reason) in table {
        assert_eq!(check(header), Err(error.clone()));
        assert_eq!(error.reason(), reason, "{error}");
    }
}

#[test]
fn changing_the_signature_of_a_header_changes_its_id() {
    let minter = Minter::new(Retarget::Off);
    let valid = minter.header(1, 3);
    let Seal::Stake { key, difficulty, signature } = valid.seal.clone() else {
        panic!("not a proof-of-stake header")
    };
    for byte in 0..64 {
        let mut changed = signature;
        changed.0.0[byte] ^= 1;
        let header =
            Header { seal: Seal::Stake { key, difficulty, signature: changed }, ..valid.clone() };
        assert_ne!(header.id(), valid.id());
        assert!(!header.is_signed());
    }
    assert_eq!(minter.header(1, 3).id(), valid.id(), "signing again must give the same signature");
}

#[test]
fn the_difficulty_follows_the_intervals_and_never_becomes_zero() {
    let mut minter = Minter::new(Retarget::Lwma { window: 4 });
    let difficulties: Vec<u64> = [2, 1, 4, 20, 1, 1].map(|interval| minter.mint(interval)).to_vec();
    // The third difficulty is 6,000 · 20 / (4 · 1 + 3 · 2 + 2 · 2 + 1 · 2). The interval of 20
    // seconds counts as 12 seconds, which is `INTERVAL_BLOCKS_MAX` block times.
    assert_eq!(difficulties, [6_000, 6_000, 7_500, 5_100, 1_921, 2_093]);
    let mut idle = Minter::new(Retarget::Lwma { window: 1 });
    (0..20).for_each(|_| {
        idle.mint(1_000_000);
    });
    assert_eq!(idle.next_difficulty(), 1);
}

#[test]
fn next_win_returns_the_first_second_in_which_a_wallet_wins() {
    let pos = PosRule::new(params(Retarget::Off), synod_ledger::RulesVersion::FIRST);
    let seed = Bytes([1; 32]);
    let address = key(1).address();
    let win = |stake, from, until| pos.next_win(&seed, &address, Amount(stake), 1_000, from..until);
    assert_eq!(win(0, 0, 10_000), None);
    assert_eq!(win(1_000, 5, 10), Some(5));
    assert_eq!(win(1_000, 5, 5), None, "an empty range must have no winning second");
    let first = win(10, 0, 10_000).expect("a stake of 1 % wins within 10,000 seconds");
    assert_eq!(win(10, 0, first), None);
    assert_eq!(win(10, first, first + 1), Some(first));
}

/// Epochs of three blocks.
fn minter_with_epochs() -> Minter {
    let params = PosParams { stake_depth: 8, ..params(Retarget::Off) };
    Minter {
        pos: PosRule::new(params, synod_ledger::RulesVersion::FIRST).with_lottery(Lottery::Epoch),
        ..Minter::new(Retarget::Off)
    }
}

#[test]
fn all_blocks_of_an_epoch_draw_from_one_seed() {
    let mut minter = minter_with_epochs();
    let mut seeds = Vec::new();
    for _ in 0..15 {
        seeds.push(minter.pos.seed_after(&minter.tree, &minter.tip));
        minter.mint(1);
    }
    let changes: Vec<usize> = (1..15).filter(|&at| seeds[at] != seeds[at - 1]).collect();
    assert_eq!(changes, [6, 9, 12], "the first two epochs have the same seed");
    minter.pos = minter.pos.with_lottery(Lottery::Parent);
    assert_eq!(minter.pos.seed_after(&minter.tree, &minter.tip), minter.tip.0);
}

#[test]
fn a_maker_with_many_variants_of_a_block_can_choose_between_two_seeds() {
    let seeds = |height: u64| {
        let seed_of_variant = |wallet: u8| {
            let mut minter = minter_with_epochs();
            for at in 1..=6 {
                let header = minter.header(if at == height { wallet } else { 1 }, 1);
                minter.tip = header.id();
                minter.second += 1;
                minter.tree.insert(header, U256::from(1)).expect("it builds on the tip");
            }
            // The later blocks of the epoch have other parents, so their bits change, too.
            minter.pos.seed_after(&minter.tree, &minter.tip)
        };
        (1..=40).map(seed_of_variant).collect::<alloc::collections::BTreeSet<_>>().len()
    };
    assert_eq!([seeds(3), seeds(4), seeds(6)], [2, 1, 1]);
    assert_eq!(seeds(2), 4);
}

#[test]
fn stakes_are_locked_before_anybody_knows_a_bit_of_the_seed() {
    for stake_depth in 2..=synod_ledger::STAKE_DEPTH_MAX {
        let pos = PosRule::new(
            PosParams { stake_depth, ..params(Retarget::Off) },
            synod_ledger::RulesVersion::FIRST,
        );
        let last_parent_of_epoch_2 = 3 * pos.epoch_blocks() - 1;
        assert!(last_parent_of_epoch_2 <= u64::from(stake_depth), "{stake_depth}");
    }
}

#[test]
fn a_wallet_signs_only_headers_that_are_higher_and_later_than_all_before() {
    let signed = LastSigned { height: Height(5), second: 70 };
    assert!(signed.allows(Height(6), 71));
    assert!(!signed.allows(Height(5), 71), "a second header of the same height must not be signed");
    assert!(!signed.allows(Height(6), 70), "a second header of the same second must not be signed");
    assert!(
        !signed.allows(Height(4), 71),
        "a lower height must not be signed, because it may have been signed before"
    );
}

#[test]
fn the_heavier_branch_wins_and_not_the_longer_one() {
    let mut minter = Minter::new(Retarget::Lwma { window: 1 });
    minter.mint(2);
    let fork = minter.tip;
    let second = minter.second;
    minter.mint(1);
    minter.mint(1);
    let heavy = minter.tip;
    minter.tip = fork;
    minter.second = second;
    // The interval of 40 seconds counts as 12 seconds, which divides the difficulty by six. So
    // these three blocks weigh less than the two above.
    minter.mint(40);
    minter.mint(40);
    minter.mint(40);
    let long = minter.tip;
    let height = |id: &BlockId| minter.tree.get(id).expect("the block is in the tree").height();
    assert!(height(&long) > height(&heavy));
    assert_eq!(minter.tree.best_header().id(), heavy);
    assert_eq!(minter.tree.best_header().status(), BlockStatus::Header);
}
