//! `--miner`: the wallet for which a node mines, or with whose stake it mints.

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_ledger::Genesis;
use synod_localnet::LocalnetError;
use synod_localnet::control::miner::Miner;
use synod_localnet::join::NewMining;

use crate::cli::context::Context;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::shell::write_remark;

/// The miner that `text` names on this chain. It may ask for a passphrase.
pub(super) fn choose(
    context: &Context,
    text: &str,
    passphrase: &PassphraseArg,
    genesis: &Genesis,
) -> Result<Miner, CommandError> {
    let makers = makers(genesis)?;
    if makers == Makers::Validators {
        return Err(CommandError::usage(no_effect(genesis)));
    }
    let wallets = context.wallets();
    let mut named = wallets.resolve(text)?;
    named.wallet = named.wallet.or_else(|| wallets.names_by_address().remove(&named.address));
    if makers == Makers::Miners {
        return Ok(Miner::paying(named));
    }
    let Some(wallet) = named.wallet else {
        return Err(CommandError::usage(format!(
            "`--miner {text}`: under proof of stake a node needs the key of its stake, and no \
             wallet has this address; name one of `synod wallet list`"
        )));
    };
    let miner = Miner::staking(&context.dir, context.unlock(&wallet, passphrase)?)?;
    if miner.has_private_key() {
        let text = format!(
            "a node that mints for {wallet} keeps that wallet's key in its data folder without a \
             passphrase; whoever can read the file can spend the wallet's coins"
        );
        write_remark("warning", &text);
    }
    Ok(miner)
}

/// What `--miner` and `--hash-rate` mean for a guest.
pub(super) fn for_external_node(
    context: &Context,
    text: &str,
    passphrase: &PassphraseArg,
    hash_rate: Option<u64>,
    genesis: &Genesis,
) -> Result<NewMining, CommandError> {
    if makers(genesis)? == Makers::Stakers && hash_rate.is_some() {
        return Err(CommandError::usage(
            "`--hash-rate` has no effect under proof of stake; leave it out, and the node mints \
             with the stake of `--miner`",
        ));
    }
    let miner = choose(context, text, passphrase, genesis)?;
    let hash_rate = if miner.mints() {
        0
    } else {
        let missing = "under proof of work `--miner` needs a hash rate, such as `--hash-rate 2k`";
        hash_rate.ok_or_else(|| CommandError::usage(missing))?
    };
    Ok(NewMining { miner, hash_rate })
}

fn makers(genesis: &Genesis) -> Result<Makers, LocalnetError> {
    let chain = Chain::real(genesis.clone())?;
    Ok(chain.about().makers())
}

fn no_effect(genesis: &Genesis) -> String {
    let engine = genesis.engine.as_str();
    format!(
        "`--miner` has no effect under {engine}, whose validators make the blocks; leave it out"
    )
}
