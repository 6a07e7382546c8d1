//! Tests of states across eras: the two ids, stakes under other engines, and snapshots.

use alloc::string::ToString;
use alloc::vec;

use super::super::*;
use crate::testing::{
    address, block, coin, evidence, genesis, pay, payment, stake_block, stake_genesis,
};
use crate::{EraEntry, EraStake, Evidence, EvidenceError, Genesis, StakeHistory, Tx, TxError};

/// A growing chain, with the state after each block.
struct Chain {
    genesis: Genesis,
    blocks: Vec<Block>,
    states: Vec<State>,
}

impl Chain {
    fn new(genesis: Genesis) -> Self {
        Self { blocks: vec![genesis.block()], states: vec![State::genesis(&genesis)], genesis }
    }

    fn rules(&self) -> Rules {
        self.genesis.rules()
    }

    fn tip(&self) -> &State {
        self.states.last().expect("there is a genesis")
    }

    fn connect(&self, parent: &State, block: &Block) -> Result<(State, Arc<Undo>), BlockError> {
        parent.connect_in(&self.genesis, &self.rules(), block, Signatures::Check, &Bytes::ZERO)
    }

    /// Adds a valid block. Checks the supply, and that disconnecting the block restores the state.
    fn push(&mut self, block: Block) {
        let (after, undo) = self.connect(self.tip(), &block).expect("the block is valid");
        assert_eq!(after.audit(), after.supply());
        let before = after.disconnect(&block, &undo);
        assert_eq!((&before, before.era()), (self.tip(), self.tip().era()));
        self.blocks.push(block);
        self.states.push(after);
    }

    fn mine(&mut self, payments: Vec<Tx>) {
        self.push(block(&self.rules(), self.tip(), 4, 0, payments));
    }

    fn mint(&mut self, producer: u8, evidence: Vec<Evidence>) {
        self.push(stake_block(&self.rules(), self.tip(), producer, 0, vec![], evidence));
    }

    /// Switches to the engine of `like`, and gives each of `stakers` a new stake of 100.
    fn switch(&mut self, like: Genesis, stakers: &[u8]) {
        let mut entry = EraEntry::new(self.tip().tip(), self.tip().height(), 0, like.engine);
        let stake = |user: &u8| EraStake::new(user.to_string(), address(*user), Amount(100));
        entry.stakes = stakers.iter().map(stake).collect();
        self.genesis = self.genesis.clone().with_era(entry).expect("the era is valid");
        self.push(self.genesis.era_block());
    }

    fn evidence(&self, user: u8) -> Evidence {
        evidence(&self.rules(), self.tip(), user, self.tip().height().0, 0)
    }

    /// A transaction that changes the kind of one UTXO of `user`.
    fn convert(&self, user: u8, from: OutputKind, to: OutputKind) -> Tx {
        let coins = self.tip().coins_of(&address(user));
        let (outpoint, coin) =
            coins.iter().find(|(_, coin)| coin.output.kind == from).expect("there is such a UTXO");
        payment(&self.rules(), user, &[*outpoint], &[Output { kind: to, ..coin.output }])
    }

    fn eligible(&self) -> [u64; 4] {
        [1, 2, 3, 4].map(|user| self.tip().eligible_stake(&address(user)).0)
    }
}

#[test]
fn transactions_outlive_their_era_and_headers_do_not() {
    let mut chain = Chain::new(genesis());
    let rules = chain.rules();
    let signed = pay(&rules, 1, coin(chain.tip(), 1, 0), 2, 60, 5);
    chain.switch(genesis(), &[]);
    let next = block(&rules, chain.tip(), 4, 0, vec![]);
    let header = crate::Header { chain: rules.chain, ..next.header().clone() };
    let old = Block::new(header, next.coinbase().clone(), vec![]);
    let expected = BlockError::Chain { expected: chain.genesis.era_id(), got: rules.chain };
    assert_eq!(chain.connect(chain.tip(), &old), Err(expected));
    chain.mine(vec![signed]);
}

#[test]
fn only_the_era_block_of_the_genesis_begins_an_era() {
    let mut chain = Chain::new(genesis());
    chain.switch(stake_genesis(), &[1]);
    let terminal = &chain.states[0];
    let real = &chain.blocks[1];
    let mut coinbase = real.coinbase().clone();
    coinbase.outputs[0].to = address(2);
    let other_body = Block::new(real.header().clone(), coinbase.clone(), vec![]);
    assert!(matches!(chain.connect(terminal, &other_body), Err(BlockError::Root { .. })));
    let other = crate::testing::block_with_root(real.header().clone(), coinbase, vec![]);
    assert!(matches!(chain.connect(terminal, &other), Err(BlockError::Chain { .. })));

    let rules = chain.rules();
    assert!(real.connect(terminal, &rules, Signatures::Check).is_err());
    let again = real.connect_in(&chain.genesis, terminal, &rules, Signatures::Check, &Bytes::ZERO);
    assert_eq!(again.expect("the cached error must not count").state, *chain.tip());
}

#[test]
fn the_first_stakes_add_to_the_supply_and_win_at_once_at_any_height() {
    for height in 0..5 {
        let mut chain = Chain::new(genesis());
        (0..height).for_each(|_| chain.mine(vec![]));
        chain.switch(stake_genesis(), &[1, 2]);
        assert_eq!((chain.tip().supply().0, chain.tip().stake_from_eras().0), (4_200, 200));
        for _ in 0..4 {
            assert_eq!(chain.eligible(), [100, 100, 0, 0]);
            let stranger = stake_block(&chain.rules(), chain.tip(), 3, 0, vec![], vec![]);
            assert!(matches!(chain.connect(chain.tip(), &stranger), Err(BlockError::Stake { .. })));
            chain.mint(1, vec![]);
        }
    }
}

#[test]
fn a_later_era_does_not_allow_stakes_in_an_earlier_one() {
    let mut chain = Chain::new(genesis());
    let lock = chain.convert(4, OutputKind::Plain, OutputKind::Stake);
    let early = block(&chain.rules(), chain.tip(), 4, 0, vec![lock]);
    chain.switch(stake_genesis(), &[1]);
    let expected = BlockError::Payment { index: 0, error: TxError::StakeUnknown { output: 0 } };
    assert_eq!(chain.connect(&chain.states[0], &early), Err(expected));
}

#[test]
fn under_another_engine_slashed_stake_stays_lost_and_other_stake_can_move() {
    let mut chain = Chain::new(stake_genesis());
    let slashed = chain.convert(2, OutputKind::Stake, OutputKind::Unbonding);
    chain.mint(1, vec![chain.evidence(2)]);
    chain.switch(genesis(), &[]);
    assert_eq!(chain.tip().coin(&slashed.inputs[0].coin), None);
    chain.mine(vec![chain.convert(3, OutputKind::Stake, OutputKind::Unbonding)]);
    let withdrawal = chain.convert(3, OutputKind::Unbonding, OutputKind::Plain);
    for _ in 0..3 {
        let early = block(&chain.rules(), chain.tip(), 4, 0, vec![withdrawal.clone()]);
        assert!(chain.connect(chain.tip(), &early).is_err());
        chain.mine(vec![]);
    }
    chain.mine(vec![withdrawal, chain.convert(4, OutputKind::Plain, OutputKind::Stake)]);
    chain.switch(stake_genesis(), &[1, 2]);
    assert_eq!(chain.eligible(), [500, 100, 0, 100]);
    assert_eq!(chain.tip().coin(&slashed.inputs[0].coin), None);
    assert_eq!(chain.tip().supply(), Amount(3_800));
}

#[test]
fn evidence_counts_only_in_its_own_era() {
    let mut chain = Chain::new(stake_genesis());
    let rules = chain.rules();
    let old = chain.evidence(2);
    chain.switch(genesis(), &[]);
    assert_eq!(chain.tip().check_evidence(&rules, &chain.evidence(2)), Err(EvidenceError::Off));
    chain.switch(stake_genesis(), &[2]);
    let across = Evidence::new(old.first.clone(), evidence(&rules, chain.tip(), 2, 0, 0).first);
    let expected = EvidenceError::Chain { expected: chain.genesis.era_id(), got: rules.chain };
    for evidence in [old, across] {
        assert_eq!(chain.tip().check_evidence(&rules, &evidence), Err(expected));
    }
    assert_eq!(chain.tip().check_evidence(&rules, &chain.evidence(2)), Ok(Amount(500)));
}

/// Work, stake with a slashing, work, and stake again.
fn four_eras() -> Chain {
    let mut chain = Chain::new(genesis());
    chain.mine(vec![]);
    chain.switch(stake_genesis(), &[1, 2]);
    chain.mint(1, vec![chain.evidence(2)]);
    chain.switch(genesis(), &[]);
    chain.mine(vec![]);
    chain.switch(stake_genesis(), &[2]);
    (0..4).for_each(|_| chain.mint(2, vec![]));
    chain
}

#[test]
fn a_snapshot_of_any_era_opens_and_catches_up() {
    let chain = four_eras();
    assert_eq!(State::genesis(&chain.genesis), chain.states[0]);
    for (height, saved) in chain.states.iter().enumerate() {
        let SnapshotUpdate { snapshot, coins, stakes } = saved.first_snapshot();
        let era = chain.blocks[height].header().chain;
        let mut state = State::on_disk_in(&chain.genesis, era, snapshot, stakes);
        state.load(coins);
        for block in &chain.blocks[height + 1..] {
            state = chain.connect(&state, block).expect("the block is valid").0;
        }
        assert_eq!((&state, state.era()), (chain.tip(), chain.genesis.era()), "from {height}");
    }
}

#[test]
fn the_bounds_of_eligible_stake_include_what_an_era_creates() {
    let chain = four_eras();
    let mut history = StakeHistory::new(&chain.states[0]);
    let owner = address(2);
    for state in &chain.states[1..] {
        history.set_tip(state);
        let height = state.height();
        let expected = state.era().map(|_| state.eligible_stake(&owner));
        assert_eq!(state.eligible_stake_max(&owner, height, height), expected, "{height}");
        assert_eq!(history.eligible_stake_max(&owner, height, height), expected, "{height}");
    }
}
