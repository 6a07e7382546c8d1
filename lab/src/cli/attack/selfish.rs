//! `synod attack selfish-mining`: attacks the local network with a selfish pool, or simulates the
//! attack.

use std::time::Duration;

use clap::Args;
use synod_scenario::attack::Model;
use synod_scenario::attack::selfish::{self, SelfishMiningGrid};

use synod_localnet::attack::{
    self, AttackedNetwork, BLOCKS_MAX, Roles, SelfishMiningParams, SelfishMiningReport,
};

use super::simulation::{self, SimulationArgs};
use super::{JOULES_PER_HASH, PageArg, share, timeline_text};
use crate::cli::context::{Context, program};
use crate::cli::limits;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::passphrase::PassphraseArg;
use crate::shell::{Shell, format_number, render};
use crate::units;

/// `synod attack selfish-mining`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack selfish-mining --share 0.4 --blocks 300 --timeout 20m
  synod attack selfish-mining --sim
  synod attack selfish-mining --sim --strategy optimal --alpha 0.4 --gamma 0,0.5
  synod attack selfish-mining --sim --alpha 0.25,0.33,0.4 --gamma 0.5 --runs 50 --svg revenue.svg

The selfish pool is an additional node that runs during the attack. Its revenue is its share of
the rewards on the main chain. After an interruption or timeout, the report covers the blocks
until then, and the exit code is 8. With --sim the exit code is 5 if the results disagree with
theory.")]
pub(in crate::cli) struct SelfishArgs {
    /// How the pool decides what to publish
    #[arg(long, value_name = "STRATEGY", default_value = "eyal-sirer")]
    strategy: Strategy,
    /// Simulate the attack and compare the revenue with theory
    #[arg(long)]
    sim: bool,
    /// The pool's share of the total hash rate; the total includes the pool
    #[arg(long, conflicts_with = "sim", value_name = "SHARE", default_value = "0.4")]
    #[arg(value_parser = share)]
    share: f64,
    /// The time limit of the attack
    #[arg(
        long,
        conflicts_with = "sim",
        value_name = "TIME",
        default_value = "30m",
        value_parser = units::positive_duration
    )]
    timeout: Duration,
    /// The energy per hash in joules, to compute the cost of the attack
    #[arg(
        long,
        conflicts_with = "sim",
        value_name = "JOULES",
        default_value_t = JOULES_PER_HASH,
        value_parser = units::non_negative_number
    )]
    joules_per_hash: f64,
    /// The wallet that receives the pool's rewards
    #[arg(long, alias = "from", conflicts_with = "sim")]
    #[arg(value_name = "WALLET", default_value = "erin")]
    to: String,
    #[command(flatten)]
    passphrase: PassphraseArg,
    #[command(flatten)]
    page: PageArg,
    /// With --sim: a list of the pool's shares of the total hash rate
    #[arg(long, value_name = "SHARES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim")]
    alpha: Vec<f64>,
    /// With --sim: a list of the shares of honest miners that choose the pool's block in a tie
    #[arg(long, value_name = "SHARES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim")]
    gamma: Vec<f64>,
    /// With --sim: the number of independent runs per cell
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u64).range(2..=selfish::RUNS_MAX),
        requires = "sim"
    )]
    runs: Option<u64>,
    /// The number of main chain blocks until the attack ends; with --sim the blocks mined per run
    /// [default: 100, with --sim 2000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=BLOCKS_MAX))]
    blocks: Option<u64>,
    #[command(flatten)]
    common: SimulationArgs,
}

/// How a pool decides what to publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Strategy {
    /// Algorithm 1 of Eyal and Sirer 2014
    EyalSirer,
    /// The best policy of the decision process of Sapirshtein, Sompolinsky and Zohar 2016; with
    /// --sim
    Optimal,
}

pub(super) async fn run(context: &Context, args: SelfishArgs) -> Result<Exit, CommandError> {
    match (args.sim, args.strategy) {
        (true, _) => simulate(context.shell, &args),
        (false, Strategy::EyalSirer) => attack_network(context, args).await,
        (false, Strategy::Optimal) => Err(CommandError::usage(
            "`--strategy optimal` needs `--sim`, because its policy depends on `--gamma`, which no \
             real network lets you set",
        )),
    }
}

fn simulate(shell: Shell, args: &SelfishArgs) -> Result<Exit, CommandError> {
    const ATTACK: &str = "selfish-mining";
    limits::check_attack_grid(&[args.alpha.len(), args.gamma.len()])?;
    let default = SelfishMiningGrid::default();
    let grid = SelfishMiningGrid {
        alphas: simulation::or_default(&args.alpha, &default.alphas),
        gammas: simulation::or_default(&args.gamma, &default.gammas),
        runs: args.runs.unwrap_or(default.runs),
        blocks: args.blocks.unwrap_or(default.blocks),
        seed: args.common.seed,
    };
    let mut study = grid.study();
    if args.strategy == Strategy::EyalSirer {
        let found = args.common.run(shell, study)?;
        return args.common.finish(shell, ATTACK, &found, grid.report(&found), &[]);
    }
    study.iter_mut().for_each(|study| study.model = Model::OPTIMAL_SELFISH_MINING);
    let found = args.common.run(shell, study)?;
    args.common.finish(shell, ATTACK, &found, &found, &[])
}

async fn attack_network(context: &Context, args: SelfishArgs) -> Result<Exit, CommandError> {
    if args.share == 0.0 {
        return Err(CommandError::usage("`--share 0`: the pool must mine to withhold blocks"));
    }
    // Without a network there are no wallets either. The missing network is the clearer error.
    let network = context.network()?;
    let attacker = context.unlock(&args.to, &args.passphrase)?;
    // This attack sends no payments, so the merchant's address is not used.
    let merchant = attacker.secret.address();
    let target = AttackedNetwork::open(network, Roles { attacker, merchant, peer: None }).await?;
    let blocks = args.blocks.unwrap_or(BLOCKS);
    let SelfishArgs { share, timeout: limit, joules_per_hash, .. } = args;
    let params = SelfishMiningParams { share, blocks, limit, joules_per_hash };
    let bar = context.shell.bar(blocks);
    let show = |new_blocks| bar.set_position(new_blocks);
    let report =
        attack::mine_selfishly(target, &program()?, params, wait_for_signal(), show).await?;
    bar.finish_and_clear();
    context.shell.result(&report, || text(context.shell, &report));
    args.page.write(report.attack, &sentence(&report), &report)?;
    Ok(super::exit(report.is_complete))
}

fn sentence(report: &SelfishMiningReport) -> String {
    let all = report.own_main + report.others_main;
    let interval = report.interval.map_or_else(String::new, |interval| {
        format!(" (95 % confidence interval {})", simulation::show_interval(&interval))
    });
    let sentence = format!(
        "The pool is paid for {} of {all} main chain blocks: a revenue share of {}{interval} with \
         {} of the hash rate. Theory expects {} to {}.",
        report.own_main,
        format_number(report.revenue),
        format_number(report.alpha),
        format_number(report.expected_gamma_0),
        format_number(report.expected_gamma_1),
    );
    super::marked(&sentence, report.is_complete)
}

fn text(shell: Shell, report: &SelfishMiningReport) -> String {
    let mut table = shell.table(&["", "#BLOCKS MINED", "#MAIN CHAIN", "#STALE"]);
    let rows = [
        ("pool", report.own_found, report.own_main),
        ("others", report.others_found, report.others_main),
    ];
    for (miner, found, main) in rows {
        table.add_row([
            miner.to_owned(),
            found.to_string(),
            main.to_string(),
            found.saturating_sub(main).to_string(),
        ]);
    }
    let costs = format!(
        "Cost: {} hashes, {} J, {} messages with {} bytes. The pool computed {} of all hashes.",
        report.hashes,
        format_number(report.joules),
        report.messages,
        report.bytes,
        format_number(report.hash_share),
    );
    format!(
        "{}\n\n{}\n\n{}\n{costs}",
        timeline_text(&report.timeline),
        render(&table),
        sentence(report)
    )
}

/// The default of `--blocks`, which takes some minutes with the default block time.
const BLOCKS: u64 = 100;
