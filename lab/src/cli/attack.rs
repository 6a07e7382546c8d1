//! `synod attack`: attacks a local network with Byzantine nodes, or simulates attacks and compares
//! them with theory.

mod censor;
mod double_spend;
mod equivocation;
mod flood;
mod grinding;
mod nothing_at_stake;
mod page;
mod rewards;
mod search;
mod selfish;
mod simulation;
mod story;
mod study;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::{ContextKind, ContextValue};
use clap::{Args, Subcommand};
use comfy_table::Table;
use serde::Serialize;
use synod_attacks::script::{Family, Strategy};
use synod_localnet::attack::{AttackedNetwork, PairStatus, Roles};
use synod_localnet::folder::files;

use self::page::Page;
use super::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::passphrase::PassphraseArg;
use crate::shell::{Shell, write_remark};
use crate::units;

/// `synod attack`.
#[derive(Debug, Subcommand)]
pub(super) enum AttackCommand {
    /// Sybil attack: hide an item from the searches of a DHT, with nodes next to its key
    Censor(censor::CensorArgs),
    /// Pay a merchant and reverse the payment with a conflicting one
    #[command(name = "double-spend")]
    DoubleSpend(Box<double_spend::DoubleSpendArgs>),
    /// Make colluding validators vote for two blocks at the same height, in the running network
    Equivocation(equivocation::EquivocationArgs),
    /// Flood a node with transactions, requests or connections, and measure the service for an
    /// honest client
    Flood(flood::FloodArgs),
    /// Stake grinding: make a node choose blocks after which it wins again (needs pos)
    Grinding(Box<grinding::GrindingArgs>),
    /// Make a node mint on every branch with the same stake (needs pos)
    #[command(name = "nothing-at-stake")]
    NothingAtStake(nothing_at_stake::NothingAtStakeArgs),
    /// Search in the simulator for the worst that faulty validators can do to an engine
    Search(search::SearchArgs),
    /// Withhold blocks to earn more than a fair share of the rewards (needs pow)
    #[command(name = "selfish-mining")]
    SelfishMining(Box<selfish::SelfishArgs>),
}

pub(super) async fn run(context: &Context, command: AttackCommand) -> Result<Exit, CommandError> {
    match command {
        AttackCommand::Censor(args) => censor::run(context, args).await,
        AttackCommand::DoubleSpend(args) => double_spend::run(context, *args).await,
        AttackCommand::Equivocation(args) => equivocation::run(context, args).await,
        AttackCommand::Flood(args) => flood::run(context, args).await,
        AttackCommand::Grinding(args) => grinding::run(context, *args).await,
        AttackCommand::NothingAtStake(args) => nothing_at_stake::run(context, args).await,
        AttackCommand::Search(args) => search::run(context.shell, &args),
        AttackCommand::SelfishMining(args) => selfish::run(context, *args).await,
    }
}

/// The command to use, if a strategy was given in place of an attack.
pub(super) fn strategy_tip(error: &clap::Error, arguments: &[OsString]) -> Option<String> {
    let ContextValue::String(name) = error.get(ContextKind::InvalidSubcommand)? else {
        return None;
    };
    if !arguments.iter().any(|argument| argument == "attack") {
        return None;
    }
    let mut strategies =
        Strategy::of(Family::DoubleSpend).chain(Strategy::of(Family::SelfishMining));
    let strategy = strategies.find(|strategy| strategy.name == name)?;
    let sim = if strategy.lacks_script().is_some() { " --sim" } else { "" };
    Some(format!(
        "that is a strategy: `synod attack {} --strategy {name}{sim}`",
        strategy.family.name()
    ))
}

/// The parser of `--strategy`.
fn strategies(family: Family) -> impl TypedValueParser<Value = &'static Strategy> {
    let values = Strategy::of(family).map(|it| PossibleValue::new(it.name).help(it.about));
    PossibleValuesParser::new(values).map(move |name| {
        Strategy::of(family).find(|it| it.name == name).expect("the parser accepts only these")
    })
}

/// Refuses a strategy that only `--sim` can play.
fn require_script(strategy: &Strategy) -> Result<(), CommandError> {
    strategy.lacks_script().map_or(Ok(()), |reason| Err(CommandError::usage(reason)))
}

/// Marks the conclusion of an attack that a signal or its time limit cut short.
fn marked(conclusion: &str, is_complete: bool) -> String {
    let partial = if is_complete { "" } else { " The attack was interrupted before its end." };
    format!("{conclusion}{partial}")
}

const fn exit(is_complete: bool) -> Exit {
    if is_complete { Exit::Ok } else { Exit::Interrupted }
}

/// The option that also writes the report as a web page.
#[derive(Debug, Args)]
struct PageArg {
    /// Also write the report to this HTML file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl PageArg {
    fn write<T: Serialize>(&self, page: &Page, report: &T) -> Result<(), CommandError> {
        let Some(path) = &self.html else { return Ok(()) };
        Ok(files::write(path, page.with_report(report).as_bytes())?)
    }
}

/// The options that name the attacker's wallet and the merchant.
#[derive(Debug, Args)]
#[command(next_help_heading = "Attacker and victim")]
struct RolesArgs {
    /// The attacker's wallet, which pays for the attack
    #[arg(long, value_name = "WALLET", default_value = "erin")]
    from: String,
    /// The merchant's wallet or address
    #[arg(long, value_name = "WALLET|ADDRESS", default_value = "bob")]
    merchant: String,
    /// The merchant's node [default: the last full node]
    #[arg(long, value_name = "NODE")]
    peer: Option<String>,
    #[command(flatten)]
    passphrase: PassphraseArg,
}

impl RolesArgs {
    /// Opens the network for an attack.
    async fn target(&self, context: &Context) -> Result<AttackedNetwork, CommandError> {
        let roles = self.roles(context)?;
        Ok(AttackedNetwork::open(context.network()?, roles).await?)
    }

    fn roles(&self, context: &Context) -> Result<Roles, CommandError> {
        // Without a network there are no wallets either. The missing network is the clearer error.
        context.network()?;
        if [&self.from, &self.merchant].iter().any(|it| context.wallets().resolve(it).is_err()) {
            write_remark("note", "`--from` and `--merchant` choose the wallets of an attack");
        }
        let roles = Roles {
            attacker: context.unlock(&self.from, &self.passphrase)?,
            merchant: context.wallets().resolve(&self.merchant)?.address,
            peer: self.peer.clone(),
        };
        if roles.attacker.secret.address() == roles.merchant {
            return Err(CommandError::usage("`--from` and `--merchant` must be different wallets"));
        }
        Ok(roles)
    }
}

/// The energy per hash of an Antminer S19 Pro, a Bitcoin miner with 29.5 J/TH (data sheet, 2020).
const JOULES_PER_HASH: f64 = 29.5e-12;

fn share(text: &str) -> Result<f64, String> {
    let share = units::share(text).map_err(|error| error.to_string())?;
    if share < SHARE_MAX { Ok(share) } else { Err(format!("expected a share below {SHARE_MAX}")) }
}

/// An attacker's share must be below this limit. With more, its node would use almost the whole CPU
/// of the machine.
const SHARE_MAX: f64 = 0.95;

fn status_table(
    shell: Shell,
    statuses: &[PairStatus],
    attackers: &[String],
    halted: &[String],
) -> Table {
    let mut table = shell.table(&["NODE", "PAYMENT TO THE MERCHANT", "PAYMENT TO THE ATTACKER"]);
    for status in statuses {
        let peer = match &status.peer {
            peer if attackers.contains(peer) => format!("{peer} (attacker)"),
            peer if halted.contains(peer) => format!("{peer} (halted)"),
            peer => peer.clone(),
        };
        table.add_row([peer.as_str(), status.payment.name(), status.rival.name()]);
    }
    table
}
