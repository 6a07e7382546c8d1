//! The validation of transactions: form, spent outputs, amounts and signatures.

use alloc::vec::Vec;

use crate::payment::TX_BYTES_MAX;
use crate::{
    Amount, Coin, Height, OutPoint, Output, OutputKind, Payment, Rules, Signature, SignatureBatch,
    Tx, TxError, TxInput,
};

/// The maximum number of inputs of a transaction. With this many inputs and one output, its
/// encoding is shorter than [`TX_BYTES_MAX`].
pub const INPUTS_MAX: usize = 512;

/// The maximum number of outputs of a transaction or a coinbase. With one input and this many
/// outputs, the encoding of a transaction is shorter than [`TX_BYTES_MAX`].
pub const OUTPUTS_MAX: usize = 2048;

/// A source of UTXOs: a [`State`](crate::State), or a state together with unconfirmed transactions.
pub trait CoinView {
    /// Returns the UTXO at `outpoint`, or `None` if it does not exist or a block has spent it.
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin>;
}

/// Returns the length of the longest transaction that fits into a block, in bytes.
pub fn payment_bytes_max(rules: &Rules) -> usize {
    TX_BYTES_MAX.min(rules.payload_bytes_max())
}

/// Validates a transaction for a block at `height` and returns its fee.
pub fn check_payment(
    view: &impl CoinView,
    rules: &Rules,
    tx: &Tx,
    height: Height,
) -> Result<Amount, TxError> {
    check_form(rules, tx)?;
    let fee = check_coins(view, rules, tx, height, |_, _| {})?;
    check_signatures(tx)?;
    Ok(fee)
}

/// Validates the form and the signatures of a transaction. These checks need no access to its
/// UTXOs.
pub fn check_without_coins(rules: &Rules, tx: &Tx) -> Result<(), TxError> {
    check_form(rules, tx)?;
    check_signatures(tx)
}

/// Validates the form of a transaction: everything that needs neither its UTXOs nor the
/// verification of signatures.
pub(crate) fn check_form(rules: &Rules, tx: &Tx) -> Result<(), TxError> {
    if tx.chain != rules.chain {
        return Err(TxError::ForeignChain { expected: rules.chain, got: tx.chain });
    }
    if tx.inputs.is_empty() || tx.inputs.len() > INPUTS_MAX {
        return Err(TxError::InputCount { expected: INPUTS_MAX, got: tx.inputs.len() });
    }
    if tx.outputs.is_empty() || tx.outputs.len() > OUTPUTS_MAX {
        return Err(TxError::OutputCount { expected: OUTPUTS_MAX, got: tx.outputs.len() });
    }
    let bytes_max = payment_bytes_max(rules);
    if tx.len() > bytes_max {
        return Err(TxError::Size { expected: bytes_max, got: tx.len() });
    }
    if let Some(output) = tx.outputs.iter().position(has_zero_amount) {
        return Err(TxError::ZeroOutput { output });
    }
    if rules.stake.is_none()
        && let Some(output) = tx.outputs.iter().position(is_locked)
    {
        return Err(TxError::StakeUnknown { output });
    }
    if let Some(input) = tx.inputs.iter().position(|input| input.signature == Signature::NONE) {
        return Err(TxError::Signature { input });
    }
    match duplicate_coin(&tx.inputs) {
        Some(coin) => Err(TxError::Twice { coin }),
        None => Ok(()),
    }
}

/// Validates a transaction against the UTXOs that it spends, and returns its fee. Calls `spend` for
/// each UTXO, in order, and stops before the first invalid one.
pub(crate) fn check_coins(
    view: &impl CoinView,
    rules: &Rules,
    payment: &Tx,
    height: Height,
    mut spend: impl FnMut(OutPoint, Coin),
) -> Result<Amount, TxError> {
    let mut available = Amount::ZERO;
    let mut spent_stake = Amount::ZERO;
    for (index, input) in payment.inputs.iter().enumerate() {
        let coin = view.coin(&input.coin).ok_or(TxError::MissingCoin { coin: input.coin })?;
        let mature = coin.spendable_from(rules);
        if height < mature {
            return Err(TxError::Immature { coin: input.coin, expected: mature, got: height });
        }
        if payment.address_of(input) != coin.output.to {
            return Err(TxError::Key { input: index });
        }
        available = available.checked_add(coin.output.amount).ok_or(TxError::AmountOverflow)?;
        if coin.output.kind == OutputKind::Stake {
            spent_stake =
                spent_stake.checked_add(coin.output.amount).ok_or(TxError::AmountOverflow)?;
        }
        spend(input.coin, coin);
    }
    check_stake_amounts(payment, spent_stake)?;
    let paid = payment.outputs.iter().map(|output| output.amount);
    let paid = Amount::checked_sum(paid).ok_or(TxError::AmountOverflow)?;
    available.checked_sub(paid).ok_or(TxError::Overspend { expected: available, got: paid })
}

/// Verifies the signature of every input. Valid signatures are recorded in the transaction and not
/// verified again.
pub(crate) fn check_signatures(tx: &Tx) -> Result<(), TxError> {
    if tx.has_verified_signatures() {
        return Ok(());
    }
    let id = tx.id();
    let is_valid = |input: &TxInput| input.key.verify(id.0.as_slice(), &input.signature);
    if let Some(input) = tx.inputs.iter().position(|input| !is_valid(input)) {
        return Err(TxError::Signature { input });
    }
    tx.mark_signatures_verified();
    Ok(())
}

/// Verifies the signatures of many transactions in batches. An error comes with the index of the
/// invalid transaction.
pub(crate) fn check_signatures_batched(payments: &[Tx]) -> Result<(), (usize, TxError)> {
    let mut first = 0;
    while first < payments.len() {
        let mut batch = SignatureBatch::new();
        let mut end = first;
        while let Some(tx) = payments.get(end).filter(|_| batch.len() < BATCH_MAX) {
            end += 1;
            if !tx.has_verified_signatures() {
                batch.queue_payment(tx);
            }
        }
        let members = &payments[first..end];
        if batch.verify() {
            members.iter().for_each(Tx::mark_signatures_verified);
        } else {
            for (offset, tx) in members.iter().enumerate() {
                check_signatures(tx).map_err(|error| (first + offset, error))?;
            }
            // Under ZIP-215 a batch of valid signatures is always valid, so the loop should have
            // returned an error. If it has not, the single verification decides.
        }
        first = end;
    }
    Ok(())
}

/// Validates the locked outputs of a transaction that spends `spent_stake` of staked UTXOs. All
/// inputs and all locked outputs must have the same owner. The transaction must keep at least
/// `spent_stake` locked, as stake or unbonding, so fees are paid with other UTXOs. It must not
/// start to unbond more than `spent_stake`. Without these rules, an owner could move stake out of
/// reach of slashing.
fn check_stake_amounts(payment: &Payment, spent_stake: Amount) -> Result<(), TxError> {
    if spent_stake == Amount::ZERO && !payment.outputs.iter().any(is_locked) {
        return Ok(());
    }
    let sum = |kind| {
        let of_kind = payment.outputs.iter().filter(|output| output.kind == kind);
        Amount::checked_sum(of_kind.map(|output| output.amount)).ok_or(TxError::AmountOverflow)
    };
    let mut keys = payment.inputs.iter().map(|input| input.key);
    let first_key = keys.next().ok_or(TxError::InputCount { expected: INPUTS_MAX, got: 0 })?;
    if let Some(position) = keys.position(|key| key != first_key) {
        // The positions count from the second input.
        return Err(TxError::StakeShared { input: position + 1 });
    }
    let owner = first_key.address();
    if let Some(output) =
        payment.outputs.iter().position(|output| is_locked(output) && output.to != owner)
    {
        return Err(TxError::StakeForeign { output });
    }
    let stake = sum(OutputKind::Stake)?;
    let unbonding = sum(OutputKind::Unbonding)?;
    if unbonding > spent_stake {
        return Err(TxError::StakeUnlock { expected: spent_stake, got: unbonding });
    }
    let kept = stake.checked_add(unbonding).ok_or(TxError::AmountOverflow)?;
    if kept < spent_stake {
        return Err(TxError::StakeSpent { expected: spent_stake, got: kept });
    }
    Ok(())
}

/// Returns whether an output is stake or unbonding.
pub(crate) fn is_locked(output: &Output) -> bool {
    match output.kind {
        OutputKind::Plain => false,
        OutputKind::Stake | OutputKind::Unbonding => true,
    }
}

/// Returns whether an output has an amount of zero.
pub(crate) fn has_zero_amount(output: &Output) -> bool {
    output.amount == Amount::ZERO
}

/// Returns a UTXO that more than one input spends, if there is one.
fn duplicate_coin(inputs: &[TxInput]) -> Option<OutPoint> {
    if inputs.len() < 2 {
        return None;
    }
    let mut coins: Vec<OutPoint> = inputs.iter().map(|input| input.coin).collect();
    coins.sort_unstable();
    coins.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0])
}

/// The number of signatures at which a batch is complete. Larger batches are hardly faster and need
/// more memory.
const BATCH_MAX: usize = 1024;
