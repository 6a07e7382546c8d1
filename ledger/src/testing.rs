//! Helpers for the tests of this crate: users with numbered keys, small chains, and blocks on them.

use alloc::string::ToString;
use alloc::vec;
use alloc::vec::Vec;

use synod_machine::{Bytes, Time};

use crate::{
    Address, Amount, Balance, Block, Coin, Coinbase, CompactTarget, Engine, Evidence, Genesis,
    Header, Height, LedgerParams, OutPoint, Output, Payment, PaymentBuilder, PosParams, PowParams,
    Retarget, Rules, RulesVersion, Seal, SecretKey, Signature, Signatures, State, Tx, TxInput,
};

/// The key of a test user, identified by a number.
pub(crate) fn key(user: u8) -> SecretKey {
    SecretKey::from_bytes([user; 32])
}

/// The address of a test user.
pub(crate) fn address(user: u8) -> Address {
    key(user).address()
}

/// A proof-of-work chain on which four users own 1,000 units each, in ten UTXOs. Blocks pay 50
/// units.
pub(crate) fn genesis() -> Genesis {
    let balance = |user: u8| {
        let name = user.to_string();
        let address = address(user);
        Balance { name, address, amount: Amount(1_000), coins: 10, stake: Amount::ZERO }
    };
    let engine = Engine::Pow(PowParams {
        target: CompactTarget::MAX,
        block_time_ms: 1_000,
        retarget: Retarget::Off,
        declared: true,
    });
    let ledger = LedgerParams {
        subsidy: Amount(50),
        halving_interval: 10,
        maturity: 3,
        block_bytes_max: 200_000,
        fee_min: Amount(1),
    };
    let balances = (1..=4).map(balance).collect();
    Genesis::new(
        RulesVersion::FIRST,
        "test".to_string(),
        1_700_000_000_000,
        engine,
        ledger,
        balances,
    )
}

/// The same genesis with the newest version of the rules.
pub(crate) fn newest(genesis: Genesis) -> Genesis {
    let Genesis { name, time_unix_ms, engine, ledger, balances, .. } = genesis;
    Genesis::new(RulesVersion::NEWEST, name, time_unix_ms, engine, ledger, balances)
}

/// A proof-of-stake chain on which four users own 1,000 units each. The first three have staked 400
/// of them. The difficulty is so low that each stake may produce a block in any second. The reward
/// for evidence is a quarter of the slashed stake.
pub(crate) fn stake_genesis() -> Genesis {
    let mut genesis = genesis();
    genesis.engine = Engine::Pos(PosParams {
        difficulty: 1,
        block_time_ms: 2_000,
        retarget: Retarget::Off,
        stake_depth: 2,
        unbonding: 4,
        future_max_ms: 500,
        slasher: true,
        finder_share: 64, // in 256ths
    });
    for balance in genesis.balances.iter_mut().take(3) {
        balance.stake = Amount(400);
    }
    genesis
}

/// An unsigned proof-of-stake header on `parent` by `producer`.
pub(crate) fn stake_header(rules: &Rules, parent: &State, producer: u8) -> Header {
    let seal =
        Seal::Stake { key: key(producer).public(), difficulty: 1, signature: Signature::NONE };
    Header { seal, ..header(rules, parent) }
}

/// A proof-of-stake block on `parent` by `producer`, who is paid `reward`.
pub(crate) fn stake_block(
    rules: &Rules,
    parent: &State,
    producer: u8,
    reward: u64,
    payments: Vec<Tx>,
    evidence: Vec<Evidence>,
) -> Block {
    let outputs = if reward == 0 { vec![] } else { vec![output(producer, reward)] };
    let height = parent.height().next();
    let coinbase = Coinbase { chain: rules.chain, height, extra: u64::from(producer), outputs };
    let root = Block::root_with_evidence(&coinbase, &payments, &evidence);
    let header = Header { root, ..stake_header(rules, parent, producer) }.signed(&key(producer));
    Block::with_evidence(header, coinbase, payments, evidence)
}

/// Evidence that `user` signed two headers at `height`. Each `salt` below 128 gives different
/// evidence.
pub(crate) fn evidence(rules: &Rules, parent: &State, user: u8, height: u64, salt: u8) -> Evidence {
    let header = |root| {
        let height = Height(height);
        let root = Bytes([root; 32]);
        Header { height, root, ..stake_header(rules, parent, user) }.signed(&key(user))
    };
    Evidence::new(header(salt), header(!salt))
}

/// The rules of the chain of [`genesis`], and the state after its genesis block.
pub(crate) fn chain() -> (Rules, State) {
    let genesis = genesis();
    genesis.check().expect("the genesis is valid");
    (genesis.rules(), State::genesis(&genesis))
}

/// A UTXO of `user`, by its index among that user's UTXOs.
pub(crate) fn coin(state: &State, user: u8, index: usize) -> (OutPoint, Coin) {
    state.coins_of(&address(user))[index]
}

/// A signed transaction of `amount` to `to` that spends `coin`, which belongs to `user`. The change
/// goes back to `user`.
pub(crate) fn pay(
    rules: &Rules,
    user: u8,
    coin: (OutPoint, Coin),
    to: u8,
    amount: u64,
    fee: u64,
) -> Tx {
    let owner = key(user);
    let builder = PaymentBuilder::new(rules.chain).spend(coin.0, coin.1, &owner);
    builder
        .pay(address(to), Amount(amount))
        .fee(Amount(fee))
        .build(owner.address())
        .expect("the coin is large enough")
}

/// The UTXO that output `index` of `tx` creates in a block at `height`.
pub(crate) fn created_coin(tx: &Tx, index: usize, height: u64) -> (OutPoint, Coin) {
    let (outpoint, output) = tx.created_outputs().nth(index).expect("the payment has this output");
    (outpoint, Coin { output, height: Height(height), coinbase: false })
}

/// The transaction with all inputs signed by `user`. It need not be valid.
pub(crate) fn signed(mut payment: Payment, user: u8) -> Tx {
    for input in &mut payment.inputs {
        input.key = key(user).public();
    }
    let id = payment.digest();
    for input in &mut payment.inputs {
        input.signature = key(user).sign(id.0.as_slice());
    }
    Tx::from(payment)
}

/// A transaction that spends these UTXOs and has these outputs, signed by `user`. It need not be
/// valid.
pub(crate) fn payment(rules: &Rules, user: u8, coins: &[OutPoint], outputs: &[Output]) -> Tx {
    let inputs = coins.iter().map(|&coin| TxInput { coin, ..TxInput::default() }).collect();
    signed(Payment { chain: rules.chain, inputs, outputs: outputs.to_vec() }, user)
}

/// An output of `amount` to `to`.
pub(crate) fn output(to: u8, amount: u64) -> Output {
    Output::plain(Amount(amount), address(to))
}

/// A block on `parent` with these transactions. Its coinbase pays `reward` to `producer`, or has no
/// outputs if `reward` is zero.
pub(crate) fn block(
    rules: &Rules,
    parent: &State,
    producer: u8,
    reward: u64,
    payments: Vec<Tx>,
) -> Block {
    let outputs = if reward == 0 { vec![] } else { vec![output(producer, reward)] };
    let height = parent.height().next();
    let coinbase = Coinbase { chain: rules.chain, height, extra: u64::from(producer), outputs };
    block_with_root(header(rules, parent), coinbase, payments)
}

/// A proof-of-work header on `parent`. Its Merkle root is still zero.
pub(crate) fn header(rules: &Rules, parent: &State) -> Header {
    let height = parent.height().next();
    Header {
        chain: parent.era_id(rules),
        parent: parent.tip(),
        height,
        time: Time::from_secs(height.0),
        root: Bytes::ZERO,
        seal: Seal::Declared { target: CompactTarget::MAX, draw: 0 },
    }
}

/// A block with this content and the matching Merkle root in its header.
pub(crate) fn block_with_root(mut header: Header, coinbase: Coinbase, payments: Vec<Tx>) -> Block {
    header.root = Block::root_of(&coinbase, &payments);
    Block::new(header, coinbase, payments)
}

/// The state after a valid block.
pub(crate) fn state_after(rules: &Rules, parent: &State, block: &Block) -> State {
    parent.connect(rules, block, Signatures::Check).expect("the block is valid").0
}

/// The state after `count` blocks by `producer` without transactions.
pub(crate) fn mine_empty_blocks(
    rules: &Rules,
    parent: &State,
    producer: u8,
    count: usize,
) -> State {
    (0..count).fold(parent.clone(), |state, _| {
        let reward = rules.subsidy(state.height().next()).0;
        state_after(rules, &state, &block(rules, &state, producer, reward, vec![]))
    })
}
