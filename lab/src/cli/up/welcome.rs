//! The text with which `synod up` introduces a network and suggests commands.

use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_localnet::folder::configs;
use synod_localnet::network::Network;
use synod_localnet::query::fork::Fork;
use synod_node::api::TOKEN_FILE;
use synod_node::config::format_hash_rate;
use synod_text::{counted, escape};

use super::UpReport;
use crate::cli::engine_args::pace;
use crate::cli::{machines, shares, violation};

pub(super) fn welcome(network: &Network, started: &UpReport, is_detached: bool) -> String {
    let description = network.description();
    let mut text = format!(
        "{} of {} is running. Directory: {}, chain: {}, {}.\n",
        if started.created { "The new network" } else { "The network" },
        counted(network.nodes().count(), "node"),
        escape::line(&network.dir().to_string_lossy()),
        network.description().chain.id,
        describe_consensus(network),
    );
    if let Some(era) = started.network.era {
        text +=
            &format!("It is in era {era}, with {}.\n", description.chain.consensus.about().name);
    }
    if let Some(topology) = &description.deployment.topology {
        let gossip = description.deployment.gossip.name();
        text += &format!("Its topology is {topology}, and its gossip is {gossip}.\n");
    }
    if started.created && description.chain.params.contains_key("stakes") {
        text.extend(shares::line(&started.network).map(|line| line + "\n"));
    }
    let first = &network.nodes()[network.nodes().first()];
    text += &format!("The API of {} is at http://{}\n", first.name, first.api_address());
    if network.spans_machines() {
        text += &format!("It asks for the token in the directory's file {TOKEN_FILE}.\n");
        text.extend(started.network.machines.iter().map(|it| machines::status_line(it) + "\n"));
    }
    text += &match &started.page {
        Some(url) => format!("See it live at {url}\n"),
        None => "See it live in a browser: synod view\n".to_owned(),
    };
    if !started.new_ports.is_empty() {
        text += &format!(
            "New ports, because other programs use the old ones: {}.\n",
            started.new_ports.join(", ")
        );
    }
    let wallets: Vec<_> =
        description.chain.wallets.iter().filter(|wallet| wallet.amount > Amount::ZERO).collect();
    if started.created && !wallets.is_empty() {
        let names: Vec<&str> =
            wallets.iter().take(WALLETS_SHOWN).map(|wallet| wallet.name.as_str()).collect();
        let more = if wallets.len() > WALLETS_SHOWN { ", ..." } else { "" };
        text += &format!("Wallets with coins: {}{more}.\n", names.join(", "));
    }
    // The usual suggestions would fail on a chain that has forked.
    if let Some(fork) = started.network.fork() {
        if !is_detached && matches!(fork, Fork::Proven(_)) {
            return text + "After a fork, only `synod up --detach` keeps it running.\n";
        }
        return violation::append(text.trim_end().to_owned(), Some(&fork)) + "\n";
    }
    text += "Try next:\n  synod status\n";
    if let Some(payer) = wallets.first() {
        let payee = wallets.get(1).map_or_else(|| first.wallet(), |wallet| wallet.name.clone());
        let amount = Amount(payer.amount.0 / 10).min(Amount(Amount::COIN * 25 / 2));
        if description.is_on_demand() {
            text += &format!("  synod fund {payee} {amount}\n");
            // Validators make no empty blocks.
            if !description.chain.consensus.has_validators() {
                text += &format!("  synod mine 6 --to {payee}\n");
            }
            // A network that has run before may have this snapshot.
            if started.created {
                text += "  synod snapshot save start\n";
            }
        } else {
            // Where one confirmation is final, there are no blocks without transactions.
            let confirmations = if description.chain.consensus.about().is_final() { 1 } else { 3 };
            text += &format!(
                "  synod tx send --from {} --to {payee} --amount {amount} --wait \
                 {confirmations}\n  synod wallet balance {payee} --all\n  synod load \
                 --rate 50 --duration 60s\n",
                payer.name,
            );
        }
    }
    if let [one, other, _, ..] = network.names()[..]
        && !description.is_on_demand()
    {
        let side = [one, other].join(",");
        text +=
            &format!("  synod fault partition {side}\n  synod chain --tree\n  synod fault heal\n");
    }
    text + "  synod down\n"
}

/// Describes the block producers and the block time.
fn describe_consensus(network: &Network) -> String {
    let description = network.description();
    let pace = pace(description);
    if description.is_on_demand() {
        return pace;
    }
    let makers = if description.chain.consensus.has_validators() {
        format!("{} validators", description.validators.count())
    } else if description.chain.consensus.makers() == Makers::Stakers {
        describe_stakes(network).to_owned()
    } else {
        describe_miners(network)
    };
    format!("{makers}, {pace}")
}

fn describe_stakes(network: &Network) -> &'static str {
    let Ok(chain) = network.chain() else { return "proof of stake" };
    let stakes = chain.genesis().created_stakes().into_values();
    let stakes = Vec::from_iter(stakes.filter(|stake| *stake > Amount::ZERO));
    if stakes.iter().min() == stakes.iter().max() { "equal stakes" } else { "unequal stakes" }
}

/// A scenario or an edited `node.toml` can give each node a hash rate of its own.
fn describe_miners(network: &Network) -> String {
    let full =
        configs::configs(network).unwrap_or_default().into_values().filter(|config| !config.light);
    let rates = Vec::from_iter(full.map(|it| it.mining.map_or(0, |mining| mining.hash_rate)));
    let [min, max] = [rates.iter().min(), rates.iter().max()]
        .map(|rate| format_hash_rate(rate.copied().unwrap_or_default()));
    let range = if min == max { min } else { format!("{min} to {max}") };
    format!("{range} hashes/s per node")
}

/// The number of wallets that the welcome names.
const WALLETS_SHOWN: usize = 8;
