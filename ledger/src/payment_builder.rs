//! Building transactions: choosing UTXOs, returning change, signing, and locking and unlocking
//! stake.

use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::{
    Address, Amount, ChainId, Coin, INPUTS_MAX, OUTPUTS_MAX, OutPoint, Output, OutputKind, Payment,
    SecretKey, Signature, Tx, TxInput,
};

/// Why a transaction could not be built.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PaymentError {
    /// The UTXOs do not cover the amount needed.
    #[error("insufficient funds: the UTXOs are worth {got}, but {expected} is needed")]
    InsufficientFunds {
        /// The amount needed, such as the sum of the outputs and the fee.
        expected: Amount,
        /// The sum of the UTXOs.
        got: Amount,
    },
    /// The given secret key does not belong to the owner of a UTXO.
    #[error("UTXO {coin} belongs to {expected}, but the key belongs to {got}")]
    Key {
        /// The UTXO.
        coin: OutPoint,
        /// The owner of the UTXO.
        expected: Address,
        /// The address of the key.
        got: Address,
    },
    /// The transaction has no outputs.
    #[error("the transaction has no outputs")]
    NoOutput,
    /// The sum of the UTXOs, or that of the outputs and the fee, exceeds [`Amount::MAX`].
    #[error("the sum of the amounts exceeds the maximum of {} coins", Amount::MAX)]
    Overflow,
    /// The transaction needs too many UTXOs.
    #[error(
        "needs {got} UTXOs, but a transaction can spend at most {expected}; combine small UTXOs \
         first"
    )]
    TooManyInputs {
        /// The maximum number of inputs of a transaction.
        expected: usize,
        /// The number of UTXOs needed.
        got: usize,
    },
    /// The transaction has too many outputs, including the change.
    #[error("{got} outputs, but a transaction can have at most {expected}")]
    TooManyOutputs {
        /// The maximum number of outputs of a transaction.
        expected: usize,
        /// The number of outputs.
        got: usize,
    },
    /// An output has an amount of zero.
    #[error("an output has an amount of zero")]
    ZeroOutput,
}

/// Chooses UTXOs that are together worth at least `needed`: the largest first, and equal ones in
/// the order of their outpoints. Ignores staked UTXOs, but does not check whether the other UTXOs
/// are mature.
///
/// Spending the largest UTXOs first keeps the transaction short.
pub fn choose_coins(
    coins: &[(OutPoint, Coin)],
    needed: Amount,
) -> Result<Vec<(OutPoint, Coin)>, PaymentError> {
    let is_not_staked = |(_, coin): &&(OutPoint, Coin)| coin.output.kind != OutputKind::Stake;
    choose_largest(coins.iter().filter(is_not_staked).copied().collect(), needed)
}

fn choose_largest(
    mut coins: Vec<(OutPoint, Coin)>,
    needed: Amount,
) -> Result<Vec<(OutPoint, Coin)>, PaymentError> {
    coins.sort_unstable_by_key(|(outpoint, coin)| (Reverse(coin.output.amount), *outpoint));
    let mut got = Amount::ZERO;
    let mut count = 0;
    for (_, coin) in &coins {
        if got >= needed {
            break;
        }
        got = got.checked_add(coin.output.amount).ok_or(PaymentError::Overflow)?;
        count += 1;
    }
    if got < needed {
        return Err(PaymentError::InsufficientFunds { expected: needed, got });
    }
    if count > INPUTS_MAX {
        return Err(PaymentError::TooManyInputs { expected: INPUTS_MAX, got: count });
    }
    coins.truncate(count);
    Ok(coins)
}

/// Builds a transaction that locks `amount` as stake of `owner`. `coins` are the spendable UTXOs of
/// `owner`.
pub fn lock_stake(
    chain: ChainId,
    coins: &[(OutPoint, Coin)],
    owner: &SecretKey,
    amount: Amount,
    fee: Amount,
) -> Result<Tx, PaymentError> {
    let needed = amount.checked_add(fee).ok_or(PaymentError::Overflow)?;
    let mut builder = PaymentBuilder::new(chain);
    for (outpoint, coin) in choose_coins(coins, needed)? {
        builder = builder.spend(outpoint, coin, owner);
    }
    builder.lock(owner.address(), amount).fee(fee).build(owner.address())
}

/// Builds a transaction that starts to unlock `amount` of the stake of `owner`. `coins` are the
/// spendable UTXOs and the stake of `owner`. Spendable UTXOs pay the fee. If the spent stake is
/// worth more than `amount`, the rest is staked again.
pub fn unlock_stake(
    chain: ChainId,
    coins: &[(OutPoint, Coin)],
    owner: &SecretKey,
    amount: Amount,
    fee: Amount,
) -> Result<Tx, PaymentError> {
    let locked: Vec<(OutPoint, Coin)> =
        coins.iter().filter(|(_, coin)| coin.output.kind == OutputKind::Stake).copied().collect();
    let stakes = choose_largest(locked, amount)?;
    let taken = Amount::checked_sum(stakes.iter().map(|(_, coin)| coin.output.amount))
        .ok_or(PaymentError::Overflow)?;
    let rest = taken.checked_sub(amount).expect("the chosen stake covers the amount");
    let mut builder = PaymentBuilder::new(chain);
    for (outpoint, coin) in stakes.into_iter().chain(choose_coins(coins, fee)?) {
        builder = builder.spend(outpoint, coin, owner);
    }
    builder = builder.unlock(owner.address(), amount);
    if rest > Amount::ZERO {
        builder = builder.lock(owner.address(), rest);
    }
    builder.fee(fee).build(owner.address())
}

/// Builds a transaction step by step.
#[derive(Clone, Debug)]
pub struct PaymentBuilder<'a> {
    chain: ChainId,
    coins: Vec<SpentCoin<'a>>,
    outputs: Vec<Output>,
    fee: Amount,
}

#[derive(Clone, Debug)]
struct SpentCoin<'a> {
    outpoint: OutPoint,
    coin: Coin,
    owner: &'a SecretKey,
}

impl<'a> PaymentBuilder<'a> {
    /// Starts an empty transaction on `chain`.
    pub const fn new(chain: ChainId) -> Self {
        Self { chain, coins: Vec::new(), outputs: Vec::new(), fee: Amount::ZERO }
    }

    /// Spends a UTXO. `owner` is the secret key of its owner.
    #[must_use]
    pub fn spend(mut self, outpoint: OutPoint, coin: Coin, owner: &'a SecretKey) -> Self {
        self.coins.push(SpentCoin { outpoint, coin, owner });
        self
    }

    /// Adds an output of `amount` to `to`.
    #[must_use]
    pub fn pay(mut self, to: Address, amount: Amount) -> Self {
        self.outputs.push(Output::plain(amount, to));
        self
    }

    /// Adds an output that locks `amount` as stake. All spent outputs must belong to `owner`.
    #[must_use]
    pub fn lock(mut self, owner: Address, amount: Amount) -> Self {
        self.outputs.push(Output::stake(amount, owner));
        self
    }

    /// Adds an output that starts to unlock `amount` of the spent stake. All spent outputs must
    /// belong to `owner`.
    ///
    /// The rest of the spent stake must be locked again, and other UTXOs must pay the fee.
    #[must_use]
    pub fn unlock(mut self, owner: Address, amount: Amount) -> Self {
        self.outputs.push(Output::unbonding(amount, owner));
        self
    }

    /// Sets the fee. It is zero by default.
    #[must_use]
    pub const fn fee(mut self, fee: Amount) -> Self {
        self.fee = fee;
        self
    }

    /// Builds and signs the transaction. If the UTXOs are worth more than the outputs and the fee,
    /// the difference is paid to the address `change`.
    pub fn build(mut self, change: Address) -> Result<Tx, PaymentError> {
        let available =
            Amount::checked_sum(self.coins.iter().map(|spent| spent.coin.output.amount));
        let available = available.ok_or(PaymentError::Overflow)?;
        let paid = Amount::checked_sum(self.outputs.iter().map(|output| output.amount));
        let needed =
            paid.and_then(|paid| paid.checked_add(self.fee)).ok_or(PaymentError::Overflow)?;
        let insufficient = PaymentError::InsufficientFunds { expected: needed, got: available };
        let remainder = available.checked_sub(needed).ok_or(insufficient)?;
        if remainder > Amount::ZERO {
            self.outputs.push(Output::plain(remainder, change));
        }
        self.check()?;
        let unsigned = |spent: &SpentCoin<'_>| TxInput {
            coin: spent.outpoint,
            key: spent.owner.public(),
            signature: Signature::NONE,
        };
        let inputs = self.coins.iter().map(unsigned).collect();
        let mut payment = Payment { chain: self.chain, inputs, outputs: self.outputs };
        let id = payment.digest();
        for (input, spent) in payment.inputs.iter_mut().zip(&self.coins) {
            input.signature = spent.owner.sign(id.0.as_slice());
        }
        Ok(Tx::from(payment))
    }

    fn check(&self) -> Result<(), PaymentError> {
        for SpentCoin { outpoint, coin, owner } in &self.coins {
            let expected = coin.output.to;
            let got = owner.address();
            if expected != got {
                return Err(PaymentError::Key { coin: *outpoint, expected, got });
            }
        }
        if self.coins.len() > INPUTS_MAX {
            return Err(PaymentError::TooManyInputs {
                expected: INPUTS_MAX,
                got: self.coins.len(),
            });
        }
        if self.outputs.len() > OUTPUTS_MAX {
            return Err(PaymentError::TooManyOutputs {
                expected: OUTPUTS_MAX,
                got: self.outputs.len(),
            });
        }
        if self.outputs.is_empty() {
            return Err(PaymentError::NoOutput);
        }
        if self.outputs.iter().any(crate::check::has_zero_amount) {
            return Err(PaymentError::ZeroOutput);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::testing::{address, chain, coin, key};
    use crate::{Height, State, check_payment};

    fn amounts(tx: &Tx) -> Vec<u64> {
        tx.outputs.iter().map(|output| output.amount.0).collect()
    }

    /// Starts a transaction that spends a UTXO of user 1, which is worth 100.
    fn spend_first_coin(state: &State, owner: &'static SecretKey) -> PaymentBuilder<'static> {
        let (outpoint, coin) = coin(state, 1, 0);
        PaymentBuilder::new(chain().0.chain).spend(outpoint, coin, owner)
    }

    /// The key of user 1, with a lifetime that suits the builders.
    fn static_key() -> &'static SecretKey {
        alloc::boxed::Box::leak(alloc::boxed::Box::new(key(1)))
    }

    #[test]
    fn change_is_paid_only_if_the_coins_exceed_the_outputs_and_the_fee() {
        let (rules, state) = chain();
        let builder =
            spend_first_coin(&state, static_key()).pay(address(2), Amount(60)).fee(Amount(5));
        let tx = builder.clone().build(address(1)).expect("the coin of 100 suffices");
        assert_eq!(amounts(&tx), [60, 35]);
        assert_eq!(check_payment(&state, &rules, &tx, Height(1)), Ok(Amount(5)));
        let tx = builder
            .clone()
            .pay(address(3), Amount(35))
            .build(address(1))
            .expect("the coin of 100 suffices");
        assert_eq!(amounts(&tx), [60, 35]);
        assert_eq!(tx.outputs[1].to, address(3));
        let error = PaymentError::InsufficientFunds { expected: Amount(101), got: Amount(100) };
        assert_eq!(builder.pay(address(3), Amount(36)).build(address(1)), Err(error));
    }

    #[test]
    fn each_invalid_payment_is_rejected_with_its_own_error() {
        let (rules, state) = chain();
        let builder = spend_first_coin(&state, static_key());
        let error_of = |builder: PaymentBuilder<'_>| {
            builder.build(address(1)).expect_err("the payment is not valid")
        };
        assert_eq!(
            error_of(builder.clone().pay(address(2), Amount::MAX).pay(address(2), Amount(1))),
            PaymentError::Overflow
        );
        assert_eq!(
            error_of(builder.clone().pay(address(2), Amount(1)).fee(Amount::MAX)),
            PaymentError::Overflow
        );
        assert_eq!(error_of(builder.clone().pay(address(2), Amount(0))), PaymentError::ZeroOutput);
        assert_eq!(error_of(builder.clone().fee(Amount(100))), PaymentError::NoOutput);
        let (outpoint, coin) = coin(&state, 2, 0);
        let error = PaymentError::Key { coin: outpoint, expected: address(2), got: address(1) };
        assert_eq!(error_of(builder.clone().spend(outpoint, coin, static_key())), error);
        let mut too_many_inputs = PaymentBuilder::new(rules.chain).pay(address(2), Amount(1));
        for index in 0..=512 {
            too_many_inputs = too_many_inputs.spend(
                OutPoint { index, ..outpoint },
                Coin { output: crate::testing::output(1, 1), ..coin },
                static_key(),
            );
        }
        assert_eq!(
            error_of(too_many_inputs),
            PaymentError::TooManyInputs { expected: 512, got: 513 }
        );
        let large = Coin { output: crate::testing::output(1, 3_000), ..coin };
        let mut too_many_outputs = builder.spend(outpoint, large, static_key());
        for _ in 0..2_048 {
            too_many_outputs = too_many_outputs.pay(address(2), Amount(1));
        }
        // The change is one more output.
        assert_eq!(
            error_of(too_many_outputs),
            PaymentError::TooManyOutputs { expected: 2_048, got: 2_049 }
        );
    }

    #[test]
    fn locking_spends_plain_coins_and_unlocking_spends_stake() {
        let genesis = crate::testing::stake_genesis();
        let rules = genesis.rules();
        let state = State::genesis(&genesis);
        let owner = key(1);
        let coins = state.coins_of(&address(1));
        let kinds = |tx: &Tx| -> Vec<(OutputKind, u64)> {
            tx.outputs.iter().map(|output| (output.kind, output.amount.0)).collect()
        };
        let checked = |tx: &Tx| check_payment(&state, &rules, tx, Height(1));
        let lock = lock_stake(rules.chain, &coins, &owner, Amount(100), Amount(5))
            .expect("600 are spendable");
        assert_eq!(kinds(&lock), [(OutputKind::Stake, 100), (OutputKind::Plain, 15)]);
        assert_eq!(checked(&lock), Ok(Amount(5)));
        let unlock = unlock_stake(rules.chain, &coins, &owner, Amount(150), Amount(5))
            .expect("400 are staked");
        let expected =
            [(OutputKind::Unbonding, 150), (OutputKind::Stake, 250), (OutputKind::Plain, 55)];
        assert_eq!(kinds(&unlock), expected);
        assert_eq!(checked(&unlock), Ok(Amount(5)));
        let all = unlock_stake(rules.chain, &coins, &owner, Amount(400), Amount::ZERO)
            .expect("400 are staked");
        assert_eq!(kinds(&all), [(OutputKind::Unbonding, 400)]);
        let insufficient = |expected, got| {
            Err(PaymentError::InsufficientFunds { expected: Amount(expected), got: Amount(got) })
        };
        assert_eq!(
            lock_stake(rules.chain, &coins, &owner, Amount(600), Amount(1)),
            insufficient(601, 600)
        );
        assert_eq!(
            unlock_stake(rules.chain, &coins, &owner, Amount(401), Amount(1)),
            insufficient(401, 400)
        );
        assert_eq!(
            unlock_stake(rules.chain, &coins, &owner, Amount(1), Amount(601)),
            insufficient(601, 600)
        );
        assert!(
            choose_coins(&coins, Amount(1))
                .expect("600 are spendable")
                .iter()
                .all(|(_, coin)| coin.output.amount < Amount(400))
        );
    }

    #[test]
    fn the_largest_coins_are_chosen_first_and_equal_coins_by_outpoint() {
        let (_, state) = chain();
        let coin_with = |index: u32, amount: u64| {
            let (outpoint, coin) = coin(&state, 1, 0);
            (
                OutPoint { index, ..outpoint },
                Coin { output: crate::testing::output(1, amount), ..coin },
            )
        };
        let coins = vec![coin_with(3, 5), coin_with(1, 7), coin_with(2, 5), coin_with(0, 1)];
        let chosen = |needed| choose_coins(&coins, Amount(needed));
        assert_eq!(chosen(0), Ok(vec![]));
        assert_eq!(chosen(7), Ok(vec![coin_with(1, 7)]));
        assert_eq!(chosen(8), Ok(vec![coin_with(1, 7), coin_with(2, 5)]));
        assert_eq!(chosen(18).map(|coins| coins.len()), Ok(4));
        assert_eq!(
            chosen(19),
            Err(PaymentError::InsufficientFunds { expected: Amount(19), got: Amount(18) })
        );
        let many: Vec<_> = (0..600).map(|index| coin_with(index, 1)).collect();
        assert_eq!(choose_coins(&many, Amount(512)).map(|coins| coins.len()), Ok(512));
        let error = PaymentError::TooManyInputs { expected: 512, got: 513 };
        assert_eq!(choose_coins(&many, Amount(513)), Err(error));
        let large = [coin_with(0, Amount::MAX.0), coin_with(1, Amount::MAX.0)];
        assert_eq!(choose_coins(&large, Amount(Amount::MAX.0 + 1)), Err(PaymentError::Overflow));
    }
}
