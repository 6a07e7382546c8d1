//! The options for an engine, which `synod up` and `synod switch` share.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use synod_consensus::PaymentRoute;
use synod_ledger::{EngineFields, Lottery};
use synod_localnet::description::Description;
use synod_localnet::description::pace::Pace;
use synod_localnet::description::settings::Consensus;
use synod_node::config::{adversaries, parse_hash_rate};
use synod_scenario::config::{read_stake_table, takes_stakes};
use synod_scenario::input;

use super::choices;
use crate::error::CommandError;
use crate::shell::{warn_once, write_remark};
use crate::units;

/// The options for an engine.
#[derive(Debug, Args)]
pub(super) struct EngineArgs {
    /// With pos: the source of randomness that chooses the next block producer [default: epoch]
    #[arg(long, value_parser = choices::lottery(), help_heading = "Consensus")]
    pub(super) lottery: Option<Lottery>,
    /// Disable slashing: with pos, signing two blocks of one height costs no stake
    #[arg(long, help_heading = "Consensus")]
    pub(super) no_slasher: bool,
    /// Set a parameter of the engine, such as timeout_ms=500 for jolteon; can be repeated.
    /// docs/reference/parameters.md has the parameters of every engine, and an unknown name lists
    /// those of this one
    ///
    /// `stakes` weighs the validators, or the minters of pos. It is a list such as `[4,1,1,1]`, a
    /// formula such as `zipf`, or a table such as `stakes.csv#largest=20`.
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = units::assignment)]
    #[arg(help_heading = "Consensus")]
    pub(super) params: Vec<(String, String)>,
    /// Make a node Byzantine, such as peer1=silent, until it is set to `honest`; can be repeated
    ///
    /// With pow: selfish-miner.
    ///
    /// With pos: grinder, multi-minter.
    ///
    /// With pbft: colluder, equivocating-primary, equivocating-voter, equivocator, forger,
    /// lying-changer, lying-donor, replayer, selective, silent, slow.
    ///
    /// With other engines: replayer, silent, slow, twins, and their own, such as withholder.
    ///
    /// With overlays: saboteur.
    ///
    /// docs/reference/adversaries.md describes them.
    #[arg(long = "adversary", value_name = "NODE=BEHAVIOUR", value_parser = adversary)]
    #[arg(help_heading = "Consensus")]
    pub(super) adversaries: Vec<(String, String)>,
    /// The hash rate of each node in hashes per second, with pow [default: 2k]
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate)]
    #[arg(help_heading = "Consensus")]
    pub(super) hash_rate: Option<u64>,
    /// The average time between blocks, with pow, pos, gasper and slots; the other engines make a
    /// block when transactions are pending [default: 2s]
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    #[arg(help_heading = "Consensus")]
    pub(super) block_time: Option<Duration>,
    /// The dissemination of transactions: how they reach the nodes that make blocks [default:
    /// batches]
    #[arg(long, value_name = "ROUTE", value_parser = choices::payments())]
    #[arg(help_heading = "Consensus")]
    pub(super) payments: Option<PaymentRoute>,
}

impl EngineArgs {
    /// Replaces the path of a table of stakes by its list, and returns its regions. `consensus` is
    /// `None` if it is unknown.
    pub(super) fn read_stakes(
        &mut self,
        consensus: Option<Consensus>,
    ) -> Result<Vec<String>, CommandError> {
        let mut regions = Vec::new();
        for param in &mut self.params {
            let mut params = fields(std::slice::from_ref(param));
            if params.contains_key("stakes") {
                regions = read_stakes_in(consensus, &mut params, Path::new(""))?;
            }
            if let Some(list) = params.get("stakes").filter(|stakes| stakes.is_array()) {
                param.1 = list.to_string();
            }
        }
        Ok(regions)
    }
}

/// When a network is set to make blocks: "a block every 2 s".
pub(super) fn pace(network: &Description) -> String {
    let chain = &network.chain;
    let params = chain.all_params().unwrap_or_default();
    let has_empty_blocks = params.get("empty_blocks").is_some_and(|value| *value == true);
    match chain.pace {
        Pace::OnDemand => "blocks on demand with `synod mine`".into(),
        Pace::Payments => "a block for each transaction".into(),
        Pace::Continuous if has_empty_blocks => {
            "a block after each pause, also without transactions".into()
        }
        Pace::Continuous if chain.consensus.about().is_final() => {
            "a block when transactions are pending".into()
        }
        Pace::Continuous => format!("a block every {}", units::format_duration(chain.block_time)),
    }
}

/// The warning for a `--block-time` that does not decide when the network makes blocks.
pub(super) fn pace_warning(network: &Description, block_time: Option<Duration>) -> Option<String> {
    block_time?;
    let engine = network.chain.consensus.about();
    if engine.is_final() {
        return Some(format!(
            "`--block-time` does not set the pace of {}. For blocks at a pace, use pow, pos, \
             gasper or slots, or see `empty_blocks` in docs/how-to/run-a-devnet.md",
            engine.name
        ));
    }
    let on_demand = "`--block-time` does not set the pace of blocks on demand; it applies with \
                     `--mine continuous`";
    network.is_on_demand().then(|| on_demand.to_owned())
}

/// The parameters of `--param`.
pub(super) fn fields(params: &[(String, String)]) -> EngineFields {
    let json = |text: &str| {
        serde_json::to_value(units::toml_value(text)).expect("TOML has no value that JSON lacks")
    };
    params.iter().map(|(name, text)| (name.replace('-', "_"), json(text))).collect()
}

/// Like [`EngineArgs::read_stakes`], for parameters whose paths start at `folder`.
pub(super) fn read_stakes_in(
    consensus: Option<Consensus>,
    params: &mut EngineFields,
    folder: &Path,
) -> Result<Vec<String>, CommandError> {
    if !consensus.is_none_or(|it| takes_stakes(it.about())) {
        return Ok(Vec::new());
    }
    let read = |name: &str| input::read_data(&folder.join(name));
    let table = read_stake_table(params, &read).map_err(CommandError::usage)?;
    warn_once(table.warnings);
    if table.exponent != 0 {
        let how = if table.exponent > 0 { "multiplied" } else { "divided" };
        let factor = format!("1{}", "0".repeat(table.exponent.unsigned_abs() as usize));
        write_remark("note", &format!("the stakes of the table are {how} by {factor}"));
    }
    Ok(table.regions)
}

/// Parses `NODE=BEHAVIOUR`. The node's name is checked later, when the settings are complete.
fn adversary(text: &str) -> Result<(String, String), String> {
    let (peer, behaviour) =
        text.split_once('=').ok_or("expected NODE=BEHAVIOUR, such as peer3=equivocator")?;
    let known: std::collections::BTreeSet<&str> = adversaries().collect();
    if !known.contains(behaviour) {
        let known = Vec::from_iter(known);
        return Err(format!(
            "unknown behaviour {behaviour}; expected one of: {}",
            known.join(", ")
        ));
    }
    Ok((peer.to_owned(), behaviour.to_owned()))
}
