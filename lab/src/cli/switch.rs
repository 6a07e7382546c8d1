//! `synod switch` begins a new era of a network's chain, with another engine, pace, parameters or
//! validators.

use std::time::Duration;

use clap::Args;
use synod_ledger::Amount;
use synod_localnet::description::pace::Pace;
use synod_localnet::description::settings::Consensus;
use synod_localnet::network::Network;
use synod_localnet::query::stakes;
use synod_localnet::switch::{self, SwitchRequest, Switched, ValidatorChange};
use synod_text::{counted, list};

use super::chain::BlockArg;
use super::context::Context;
use super::engine_args::{EngineArgs, fields, pace, pace_warning};
use super::signals::{is_interrupted, unless_interrupted};
use super::validator::Quorum;
use super::{choices, shares, up};
use crate::error::CommandError;
use crate::shell::{short, warn_once, write_remark};
use crate::units::{self, format_duration};

/// `synod switch`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod switch pos
  synod switch pbft --validators 4
  synod switch jolteon --param stakes=zipf
  synod switch --mine on-demand            # the same engine, and blocks when you ask
  synod switch --param batch_delay_ms=50   # the same engine
  synod switch                             # lets validators that have lost their disks vote again
  synod switch --at 5f1c09e2 --yes         # chooses a side after a safety violation

All nodes restart on their own disks, and a new era of the same chain begins. Blocks, coins, wallets
and pending transactions stay. So does each setting that you leave out: the defaults above are those
of a new network. Another engine begins with its own parameters.")]
pub(super) struct SwitchArgs {
    /// The consensus engine of the new era [default: the current one]
    #[arg(value_name = "ENGINE", value_parser = choices::consensus())]
    consensus: Option<Consensus>,
    /// The number of validators, or their nodes, such as peer1,peer3; with pos, those that get a
    /// new stake [default: the current ones, or else all nodes, up to 128]
    #[arg(long, value_name = "N|NODES", help_heading = "Consensus")]
    validators: Option<String>,
    /// The pace of blocks [default: the current one]
    #[arg(long, value_name = "WHEN", value_parser = choices::mine(), help_heading = "Consensus")]
    mine: Option<Pace>,
    #[command(flatten)]
    engine: EngineArgs,
    /// The last block that stays, by its height, or its id or the beginning of it; needs --yes
    /// [default: the best block of any honest node]
    #[arg(long, value_name = "BLOCK", value_parser = block)]
    at: Option<String>,
    /// Confirm that --at may drop blocks, also final ones that conflict
    #[arg(long, short, requires = "at")]
    yes: bool,
    #[command(flatten)]
    limit: TimeoutArg,
}

/// The time limit of a command that begins an era.
#[derive(Debug, Args)]
pub(super) struct TimeoutArg {
    /// How long to wait for the nodes to start and connect, and for a leader
    #[arg(long, value_name = "TIME", default_value = "2m")]
    #[arg(value_parser = units::positive_duration)]
    pub(super) timeout: Duration,
}

pub(super) async fn run(context: &Context, args: SwitchArgs) -> Result<(), CommandError> {
    let SwitchArgs { consensus, validators, mine, mut engine, at, yes, limit } = args;
    let network = context.network()?;
    if let Some(block) = at.as_ref().filter(|_| !yes) {
        return Err(CommandError::usage(format!(
            "`--at {block}` drops all blocks above and beside that one; confirm it with `--yes`"
        )));
    }
    let regions = engine.read_stakes(consensus.or(Some(network.description().chain.consensus)))?;
    if !regions.is_empty() && regions != network.description().deployment.regions {
        return Err(CommandError::usage(
            "a switch leaves the nodes in their regions; remove the choice `region` from `stakes`",
        ));
    }
    let EngineArgs { lottery, no_slasher, params, adversaries, hash_rate, block_time, payments } =
        engine;
    let validators = match validators {
        Some(text) => text.parse().map_or(ValidatorChange::List(text), ValidatorChange::Count),
        None => ValidatorChange::Keep,
    };
    let request = SwitchRequest {
        consensus,
        params: fields(&params),
        validators,
        pace: mine,
        block_time,
        hash_rate,
        lottery,
        slasher: no_slasher.then_some(false),
        payments,
        adversaries,
        at,
        limit: limit.timeout,
        ..SwitchRequest::default()
    };
    execute(context, network, &request).await
}

/// Begins an era, waits until the network is ready for commands, and prints the result.
pub(super) async fn execute(
    context: &Context,
    mut network: Network,
    request: &SwitchRequest,
) -> Result<(), CommandError> {
    let step = if network.is_changing() { "waiting for another command" } else { "checking" };
    let spinner = context.shell.spinner(step);
    let show = |step: String| spinner.set_message(step);
    let old_era = network.description().chain.era;
    let result =
        unless_interrupted(async { Ok(switch::run(&mut network, request, &show).await?) }).await;
    if result.as_ref().is_ok_and(|switched| switched.running) {
        let waiting = async {
            up::wait_usable(&network, &network.indices(), request.limit, &spinner).await;
            Ok(())
        };
        // The era has begun, so a signal only ends the wait.
        let _ = unless_interrupted(waiting).await;
    }
    spinner.finish_and_clear();
    let switched = result.inspect_err(|_| note_era(&network, old_era))?;
    warn_once(&switched.warnings);
    warn_once(pace_warning(network.description(), request.block_time));
    let mut lines = vec![text(&network, &switched)];
    if request.sets_stakes() {
        lines.extend(shares::line(&stakes::status_with_stakes(&network).await));
    }
    context.shell.result(&switched, || lines.join("\n"));
    Ok(())
}

/// Says in which era a failed command has left the network, unless it was simply refused.
fn note_era(network: &Network, old_era: u32) {
    let chain = &network.description().chain;
    let state = if chain.era == old_era { "still" } else { "now" };
    if chain.era != old_era || is_interrupted() {
        let engine = chain.consensus.about().name;
        write_remark(
            "note",
            &format!("the network is {state} in era {}, with {engine}", chain.era),
        );
    }
}

/// Tells what a switch has done.
pub(super) fn text(network: &Network, switched: &Switched) -> String {
    let Switched { era, engine, previous_engine, terminal_height, .. } = switched;
    let change = match engine == previous_engine {
        true => format!("still with {engine}"),
        false => format!("with {engine} in place of {previous_engine}"),
    };
    let mut dropped = counted(switched.dropped_blocks, "other block");
    if switched.dropped_final_blocks > 0 {
        dropped += &format!(", {} of them final", switched.dropped_final_blocks);
    }
    let terminal = short(switched.terminal);
    let mut lines = vec![
        format!("Era {era} begins at block {}, {change}.", terminal_height.0 + 1),
        format!(
            "It keeps the chain up to block {terminal_height} ({terminal}), and drops {dropped}."
        ),
        format!("It is set to make {}.", pace(network.description())),
    ];
    if let Some(ahead_ms) = switched.clock_ahead_ms {
        let ahead = format_duration(Duration::from_millis(ahead_ms));
        lines.push(format!("The chain's time stays {ahead} ahead of the clock."));
    }
    if switched.created_stake > Amount::ZERO {
        let coins = switched.created_stake;
        lines.push(format!("It creates {coins} coins of stake, by which the supply grows."));
    }
    if let Some(quorum) = network.chain().ok().and_then(|chain| Quorum::of(&chain)) {
        lines.push(quorum.to_string());
    }
    lines.extend(node_lines(switched));
    if !network.description().is_private() {
        lines.push("Nodes that joined by an invitation need a new one.".to_owned());
    }
    if !switched.unconfirmed.is_empty() {
        lines.push(
            "These transactions lose their confirmation, and are pending again unless they \
             conflict with the chain:"
                .to_owned(),
        );
        lines.extend(switched.unconfirmed.iter().map(|id| format!("  {id}")));
    }
    lines.join("\n")
}

/// Tells which nodes run.
fn node_lines(switched: &Switched) -> Vec<String> {
    if !switched.running {
        return vec!["The network is stopped; `synod up` starts it in the new era.".to_owned()];
    }
    let pause = switched.pause_ms.map_or_else(String::new, |pause_ms| {
        format!(", after a pause of {}", format_duration(Duration::from_millis(pause_ms)))
    });
    let mut lines = vec![format!("Restarted {}{pause}.", counted(switched.started.len(), "node"))];
    for (state, names) in [("down", &switched.stopped), ("paused", &switched.paused)] {
        if !names.is_empty() {
            lines.push(format!("Still {state}: {}.", list(names, "and")));
        }
    }
    lines
}

/// Checks the form of `--at`, so that no node stops for a slip.
fn block(text: &str) -> Result<String, &'static str> {
    text.parse::<BlockArg>().map(|_| text.to_owned())
}
