//! Random blocks with stakes, compared with a simple model.

use alloc::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

/// A simple model of the ledger: a map of UTXOs, from which the stakes after every block are added
/// up.
#[derive(Clone, Debug)]
struct Model {
    coins: BTreeMap<OutPoint, Coin>,
    height: u64,
    supply: u64,
    /// The stakes after each block.
    staked: Vec<BTreeMap<Address, u64>>,
    slashed_at: BTreeMap<Address, u64>,
}

/// The `stake_depth` in [`stake_genesis`].
const DEPTH: usize = 2;
/// The unbonding period in [`stake_genesis`].
const UNBONDING: u64 = 4;
/// The maturity of coinbases in [`stake_genesis`].
const MATURITY: u64 = 3;

impl Model {
    fn of(state: &State) -> Self {
        let coins = state.coins().into_iter().collect();
        let mut model =
            Self { coins, height: 0, supply: 4_000, staked: vec![], slashed_at: BTreeMap::new() };
        model.staked.push(model.stakes());
        model
    }

    fn stakes(&self) -> BTreeMap<Address, u64> {
        let mut stakes = BTreeMap::new();
        for coin in self.coins.values().filter(|coin| coin.output.kind == OutputKind::Stake) {
            *stakes.entry(coin.output.to).or_insert(0) += coin.output.amount.0;
        }
        stakes
    }

    /// Returns the eligible stake of `owner`.
    fn eligible(&self, owner: &Address) -> u64 {
        let last = self.staked.iter().rev().take(DEPTH + 1);
        last.map(|stakes| stakes.get(owner).copied().unwrap_or(0)).min().unwrap_or(0)
    }

    /// Applies a transaction if it is valid at the current height, and returns its fee.
    fn apply(&mut self, tx: &Tx) -> Option<u64> {
        let mut coins = self.coins.clone();
        let mut paid_in = 0;
        let mut stake_in = 0;
        for input in &tx.inputs {
            let coin = coins.remove(&input.coin)?;
            let wait = if coin.coinbase {
                MATURITY
            } else if coin.output.kind == OutputKind::Unbonding {
                UNBONDING
            } else {
                0
            };
            if coin.height.0 + wait > self.height || input.key.address() != coin.output.to {
                return None;
            }
            paid_in += coin.output.amount.0;
            stake_in +=
                if coin.output.kind == OutputKind::Stake { coin.output.amount.0 } else { 0 };
        }
        let sum_of = |kind| -> u64 {
            tx.outputs
                .iter()
                .filter(|output| output.kind == kind)
                .map(|output| output.amount.0)
                .sum()
        };
        let stake_out = sum_of(OutputKind::Stake);
        let unbonding_out = sum_of(OutputKind::Unbonding);
        if stake_in + stake_out + unbonding_out > 0 {
            let owner = tx.inputs[0].key.address();
            let has_one_owner = tx.inputs.iter().all(|input| input.key.address() == owner);
            let keeps_owner = tx
                .outputs
                .iter()
                .all(|output| output.kind == OutputKind::Plain || output.to == owner);
            if !has_one_owner
                || !keeps_owner
                || unbonding_out > stake_in
                || stake_out + unbonding_out < stake_in
            {
                return None;
            }
        }
        for (outpoint, output) in tx.created_outputs() {
            coins.insert(outpoint, Coin { output, height: Height(self.height), coinbase: false });
        }
        let paid_out: u64 = tx.outputs.iter().map(|output| output.amount.0).sum();
        let fee = u64::checked_sub(paid_in, paid_out)?;
        self.coins = coins;
        Some(fee)
    }

    /// Slashes `owner` for double signing at the height `at`, if that is still possible, and
    /// returns the slashed amount.
    fn slash(&mut self, owner: Address, at: u64) -> Option<u64> {
        let was_slashed = self.slashed_at.get(&owner).is_some_and(|slashed_at| *slashed_at >= at);
        if at > self.height || self.height > at + UNBONDING || was_slashed {
            return None;
        }
        let now = self.height;
        let is_slashed = |coin: &Coin| {
            let is_locked = match coin.output.kind {
                OutputKind::Plain => false,
                OutputKind::Stake => true,
                OutputKind::Unbonding => coin.height.0 + UNBONDING > now,
            };
            coin.output.to == owner && is_locked
        };
        let lost: u64 = self
            .coins
            .values()
            .filter(|coin| is_slashed(coin))
            .map(|coin| coin.output.amount.0)
            .sum();
        self.coins.retain(|_, coin| !is_slashed(coin));
        self.slashed_at.insert(owner, now);
        (lost > 0).then_some(lost)
    }
}

/// The random numbers for a transaction: what it does, which UTXO it spends, and how it divides the
/// amount.
type PaymentChoice = (u8, u16, u8);

/// Creates a transaction, which need not be valid. Returns `None` if there is no UTXO of the right
/// kind or nothing to pay.
fn chosen_payment(rules: &Rules, model: &Model, (action, pick, part): PaymentChoice) -> Option<Tx> {
    let outpoints: Vec<OutPoint> = model.coins.keys().copied().collect();
    let mut outpoint = *outpoints.get(usize::from(pick) % outpoints.len())?;
    if action % 4 == 0 {
        // Few UTXOs are staked or unbonding, so every fourth transaction chooses among those.
        let is_locked =
            |outpoint: &&OutPoint| model.coins[outpoint].output.kind != OutputKind::Plain;
        outpoint = *outpoints.iter().filter(is_locked).nth(usize::from(pick) % 5)?;
    }
    let Coin { output: spent, .. } = model.coins[&outpoint];
    let user = (1..=6)
        .find(|&user| address(user) == spent.to)
        .expect("the coin belongs to one of six users");
    let all = spent.amount.0;
    let some = spent.amount.0 * u64::from(part) / 256;
    let outputs = match action {
        0..8 => vec![unbonding(user, some), stake(user, all - some)],
        8..12 => vec![unbonding(user, all)],
        12..20 => vec![stake(user, some), output(user, all - some)],
        20..23 => vec![output(1 + user % 6, some), output(user, (all - some).saturating_sub(1))],
        23 => vec![stake(1 + user % 6, all)],
        _ => vec![unbonding(user, some + 1), stake(user, (all - some).saturating_sub(2))],
    };
    let outputs: Vec<Output> =
        outputs.into_iter().filter(|output| output.amount > Amount::ZERO).collect();
    (!outputs.is_empty()).then(|| payment(rules, user, &[outpoint], &outputs))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn random_blocks_with_stakes_have_the_same_effect_as_in_a_simple_model_and_can_be_disconnected(
        blocks in prop::collection::vec(
            (
                prop::collection::vec((0_u8..25, any::<u16>(), any::<u8>()), 0..4),
                prop::option::weighted(0.2, (1_u8..4, 0_u64..7, any::<u8>())),
                any::<u8>(),
                0_u64..54,
            ),
            1..32,
        ),
        share in 0_u8..=255,
    ) {
        let (rules, genesis) = chain_with(|params| params.finder_share = share);
        // The same state with its UTXOs on disk. It must always be equal.
        let mut on_disk = Node::new(&rules, &genesis);
        let mut state = genesis.clone();
        let mut model = Model::of(&state);
        let mut history = Vec::new();
        for (choices, double_signing, producer, reward) in blocks {
            let choice_of_restart = reward;
            let model_before = model.clone();
            let eligible: Vec<u8> =
                (1..=4).filter(|&user| model.eligible(&address(user)) > 0).collect();
            let producer = if producer < 8 || eligible.is_empty() {
                1 + producer % 4
            } else {
                eligible[usize::from(producer) % eligible.len()]
            };
            let mut valid = model.eligible(&address(producer)) > 0;
            model.height += 1;
            let mut payments = vec![]; let mut fees = 0;
            for choice in choices {
                let Some(tx) = chosen_payment(&rules, &model, choice) else { continue };
                match model.apply(&tx) {
                    Some(fee) => fees += fee,
                    None => valid = false,
                }
                payments.push(tx);
            }
            let mut proofs = vec![]; let mut lost = 0; let mut finder_reward = 0;
            if let Some((user, ago, salt)) = double_signing {
                // The height may be in the future or too long ago.
                let at = (model.height + 1).saturating_sub(ago);
                match model.slash(address(user), at) {
                    Some(amount) => {
                        lost += amount;
                        finder_reward += amount * u64::from(share) / 256;
                    }
                    None => valid = false,
                }
                proofs.push(evidence(&rules, &state, user, at, salt));
            }
            // The subsidy is halved every ten blocks.
            valid &= reward <= (50 >> ((model.height - 1) / 10)) + fees + finder_reward;
            let block = stake_block(&rules, &state, producer, reward, payments, proofs);
            let result = state.connect(&rules, &block, Signatures::Check);
            prop_assert_eq!(result.is_ok(), valid, "{:?}", result);
            let Ok((after, undo)) = result else {
                model = model_before;
                continue;
            };
            for (outpoint, output) in block.coinbase().created_outputs() {
                model.coins.insert(
                    outpoint,
                    Coin { output, height: after.height(), coinbase: true },
                );
            }
            model.supply = model.supply + reward - fees - lost;
            model.staked.push(model.stakes());
            prop_assert_eq!(after.coins(), model.coins.clone().into_iter().collect::<Vec<_>>());
            prop_assert_eq!((after.supply().0, after.audit().0), (model.supply, model.supply));
            prop_assert_eq!(after.coin_count(), model.coins.len());
            for user in 1..=6 {
                let owner = address(user);
                let expected = model.stakes().get(&owner).copied().unwrap_or(0);
                prop_assert_eq!(
                    stake_and_eligible(&after, user),
                    (expected, model.eligible(&owner))
                );
            }
            on_disk.connect(&rules, &block);
            on_disk.assert_equals(&after);
            if choice_of_restart % 3 == 0 {
                on_disk.write_snapshot();
                on_disk = on_disk.restarted();
                on_disk.assert_equals(&after);
            }
            let undo = synod_machine::wire::encode(&*undo);
            let undo = synod_machine::wire::decode::<Undo>(&undo)
                .expect("encoded undo data can be decoded");
            history.push((state, block, undo));
            state = after;
        }
        while let Some((before, block, undo)) = history.pop() {
            state = state.disconnect(&block, &undo);
            on_disk.state = on_disk.state.disconnect(&block, &undo);
            on_disk.assert_equals(&state);
            prop_assert_eq!(&state, &before);
        }
        prop_assert_eq!(state, genesis);
    }
}
