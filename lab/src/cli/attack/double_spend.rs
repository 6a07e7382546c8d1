//! `synod attack double-spend`: pays a merchant and reverses the payment.

mod page;
mod report;
mod simulated;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use synod_attacks::script::simulated::FINALITY_WAIT_MIN;
use synod_attacks::script::{Attack, Family, Params, Strategy, Target};
use synod_ledger::Amount;
use synod_localnet::attack::{self, AttackProgress, DoubleSpendOptions, DoubleSpendReport};
use synod_localnet::description::settings::Consensus;
use synod_localnet::folder::files;
use synod_view::Source;

use self::report::Narrator;
use super::simulation::SimulationArgs;
use super::{JOULES_PER_HASH, RolesArgs, require_script, share, strategies};
use crate::cli::choices;
use crate::cli::context::{Context, program};
use crate::cli::signals::wait_for_signal;
use crate::cli::view::{self, PageArgs};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, warn_once};
use crate::units;

/// `synod attack double-spend`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack double-spend                  # the default attack on the network's engine
  synod attack double-spend --colluders 1    # too few validators: the defence holds
  synod attack double-spend --view           # watch both branches in the browser
  synod attack double-spend --amount 500 --share 0.6 --confirmations 2
  synod attack double-spend --strategy outbid   # after `synod up --replace-by-fee`
  synod attack double-spend --strategy race --share 0 --runs 20 --html report.html
  synod attack double-spend --sim --amount 5000 --share 0.2   # how many confirmations are safe?
  synod attack double-spend --sim --consensus pbft --nodes 7
  synod attack double-spend --sim --share 0.1,0.3 -z 1,3,6 --svg success.svg --depth-svg depth.svg
  synod attack double-spend --sim --strategy pre-mining --share 0.1 --gamma 0,1
  synod attack double-spend --sim --strategy long-range
  synod attack double-spend --sim --strategy eclipse --span 5,10,20 -z 1,3 --svg eclipse.svg

With proof of work, the attacker is an additional node. With stake or validators, it is some of the
nodes. A network with validators is copied for each attack, because a fork of final blocks halts it.
Only the network in --dir is attacked. Its nodes must listen on loopback or on its own machines.
The exit code is 0 if all attacks ended, successful or not. With --sim it is 5 if the results
disagree with theory. docs/how-to/mount-attacks.md describes the strategies.")]
pub(in crate::cli) struct DoubleSpendArgs {
    /// The strategy of the attack [default: majority against pow and pos, twins where blocks are
    /// final at once, and else partition]
    #[arg(long, value_name = "STRATEGY", value_parser = strategies(Family::DoubleSpend))]
    strategy: Option<&'static Strategy>,
    /// What the merchant is paid, in coins. With --sim, this adds the attacker's balance, and for
    /// majority the confirmations from which the amount is safe [default: 1]
    #[arg(long, value_name = "COINS", value_parser = units::positive_amount)]
    #[arg(allow_negative_numbers = true)]
    amount: Option<Amount>,
    /// The attacker's share of the total hash rate or stake; with --sim a list [default: 0.51, with
    /// --sim 0.1 to 0.4]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = share)]
    share: Vec<f64>,
    /// The number of Byzantine validators, which each run as two twins; implies --strategy twins
    /// [default: the fewest that can fork the chain]
    #[arg(long, value_name = "N")]
    colluders: Option<usize>,
    /// The number of confirmations after which the merchant delivers; with --sim a list [default:
    /// 6, with validators 2, for finney, outbid and race 0, for vector76 1, with --sim several that
    /// suit the strategy]
    #[arg(long, short = 'z', value_name = "N", value_delimiter = ',')]
    confirmations: Vec<u64>,
    /// With validators: attack the network itself instead of a copy; twins may halt it
    #[arg(long, conflicts_with = "sim")]
    in_place: bool,
    /// Simulate the attack; against pow and pos, repeat it many times and compare with theory
    #[arg(long, help_heading = "Simulation")]
    sim: bool,
    /// With --sim: the engine [default: pow, or the first that the strategy applies to]
    #[arg(long, value_name = "ENGINE", value_parser = choices::consensus(), requires = "sim")]
    #[arg(help_heading = "Simulation")]
    consensus: Option<Consensus>,
    /// With --sim: the number of validators [default: 4, or more if a quorum takes all of those]
    #[arg(long, value_name = "N", requires = "sim")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    #[arg(help_heading = "Simulation")]
    nodes: Option<u8>,
    /// With --sim: the shares of honest miners that join a pre-mining attacker in a tie [default:
    /// 1]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulated model")]
    gamma: Vec<f64>,
    /// With --sim: the shares of the hash rate that replace by fee, for outbid [default: 0.25 to
    /// 0.75]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulated model")]
    replacing: Vec<f64>,
    /// With --sim and --amount: what a block pays, in coins [default: 50]
    #[arg(long, value_name = "COINS", value_parser = units::positive_amount)]
    #[arg(requires = "sim", help_heading = "Simulated model")]
    reward: Option<Amount>,
    /// With --sim: use stake instead of hash rate, minting in secret or on both branches, with and
    /// without slashing
    #[arg(long, requires = "sim", help_heading = "Simulated model")]
    stake: bool,
    /// With --sim: the durations of an eclipse or partition, in block times [default: 1 to 160 for
    /// eclipse, 2,12,48 for partition]
    #[arg(long, value_name = "TIMES", value_delimiter = ',')]
    #[arg(value_parser = units::non_negative_number, requires = "sim")]
    #[arg(help_heading = "Simulated model")]
    span: Vec<f64>,
    /// With --sim: the shares of the honest hash rate on the merchant's side [default: 0 for
    /// eclipse, 0.2 for race and vector76]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulated model")]
    merchant_share: Vec<f64>,
    /// With --sim: the number of blocks that the attacker has mined before the payment [default: 1]
    #[arg(long, value_name = "N", requires = "sim")]
    #[arg(help_heading = "Simulated model")]
    in_hand: Option<u64>,
    /// With --sim: the honest blocks arrive at exactly their expected times, as Nakamoto 2008
    /// assumes
    #[arg(long, requires = "sim", help_heading = "Simulated model")]
    held: bool,
    /// With --sim: the propagation delays of honest blocks between honest miners, in block times
    /// [default: 0, for race 0,0.021,0.5]
    #[arg(long, value_name = "TIMES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulated model")]
    delay: Vec<f64>,
    /// With --sim: the maximum number of runs per cell; a cell that would need more to reach 100
    /// successes is marked as untested [default: 50000, with --stake 5000]
    #[arg(long, value_name = "N", requires = "sim", help_heading = "Simulation")]
    runs_max: Option<u64>,
    /// With --sim: write a plot of the depths of reorganisations, with theory as lines, to this SVG
    /// file
    #[arg(long, value_name = "FILE", requires = "sim")]
    #[arg(help_heading = "Simulation")]
    depth_svg: Option<PathBuf>,
    /// With --sim: write a plot of the safe amount against the confirmations to this SVG or PDF
    /// file
    #[arg(long, value_name = "FILE", requires = "sim")]
    #[arg(help_heading = "Simulation")]
    amount_svg: Option<PathBuf>,
    /// The number of blocks behind the honest chain at which the attacker gives up, once the
    /// merchant has delivered [default: 10; with --sim and --amount, the one at which the attack
    /// pays from the lowest amount]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    give_up: Option<u64>,
    /// The number of attacks; with --sim the minimum per cell [default: 1, with --sim 2000, for
    /// partition 5000, with --stake 500]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    runs: Option<u64>,
    /// The time limit of one attack [default: 10m, but twins wait only as long for final blocks as
    /// the engine's timeouts call for, and at least 30s]
    #[arg(long, conflicts_with = "sim", value_name = "TIME")]
    #[arg(value_parser = units::positive_duration)]
    timeout: Option<Duration>,
    /// The energy per hash in joules, to compute the cost of the attack
    #[arg(long, value_name = "JOULES", default_value_t = JOULES_PER_HASH)]
    #[arg(value_parser = units::non_negative_number)]
    joules_per_hash: f64,
    /// Also write the report to this HTML file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    simulation: SimulationArgs,
    #[command(flatten)]
    roles: RolesArgs,
    /// Show the attack on the live page, and go on serving that until Ctrl-C
    #[arg(long, conflicts_with = "sim", help_heading = "Live page")]
    view: bool,
    #[command(flatten, next_help_heading = "Live page")]
    page: PageArgs,
}

/// The maximum number of attacks on a whole network. More would take hours and need more coins than
/// the wallet has.
const ATTACKS_MAX: u64 = 100;
/// The time limit of a simulated attack: a day.
const SIMULATED_TIME_MAX: Duration = Duration::from_secs(86_400);

pub(super) async fn run(context: &Context, args: DoubleSpendArgs) -> Result<Exit, CommandError> {
    let shell = context.shell;
    if args.page.is_given() && !args.view {
        return Err(CommandError::usage("--port and --no-open need --view"));
    }
    if args.sim {
        return simulated::run(shell, &args);
    }
    args.strategy.map_or(Ok(()), require_script)?;
    single_value(&args.share, "--share")?;
    single_value(&args.confirmations, "--confirmations")?;
    let options = args.options()?;
    let network = args.roles.target(context).await?;
    let attack = args.attack(network.target()?)?;
    let may_wait =
        context.network()?.description().is_on_demand() && attack.target.validators() == 0;
    let attacked = async {
        let mut narrator = Narrator::new(shell, options.tries);
        let mut show = |progress: AttackProgress<'_>| {
            // An attack that would wait in vain is refused before it begins.
            if may_wait && matches!(progress, AttackProgress::Begun(_)) {
                warn_once([
                    "with blocks on demand, attacks cannot mine, and may wait for `synod mine`",
                ]);
            }
            narrator.show(progress);
        };
        let stop = wait_for_signal();
        let report =
            attack::double_spend(network, &program()?, attack, options, stop, &mut show).await;
        drop(narrator);
        args.finish(shell, &report?)
    };
    if !args.view {
        return attacked.await;
    }
    let source = view::real_network(context)?;
    // The records must not wait for a browser.
    let _reader = source.feed().reader();
    let page = view::show(shell, Source::Network(source), &args.page, None);
    tokio::try_join!(page, attacked).map(|((), exit)| exit)
}

impl DoubleSpendArgs {
    fn options(&self) -> Result<DoubleSpendOptions, CommandError> {
        let tries = self.runs.unwrap_or(1);
        if tries > ATTACKS_MAX {
            return Err(CommandError::usage(format!(
                "`--runs`: at most {ATTACKS_MAX} attacks are possible on a whole network"
            )));
        }
        let joules_per_hash = self.joules_per_hash;
        Ok(DoubleSpendOptions { tries, joules_per_hash, is_in_place: self.in_place })
    }

    /// The attack that the options describe, if it applies to this network.
    fn attack(&self, target: Target) -> Result<Attack, CommandError> {
        let strategy = match self.strategy {
            Some(strategy) => strategy,
            None if self.colluders.is_some() => Strategy::TWINS,
            None => Strategy::default_for(&target.chain),
        };
        let mut params = Params::of_strategy(strategy, &target.chain);
        params.amount = self.amount.unwrap_or(params.amount);
        params.share = single_value(&self.share, "--share")?.unwrap_or(params.share);
        params.confirmations =
            single_value(&self.confirmations, "--confirmations")?.unwrap_or(params.confirmations);
        params.give_up = self.give_up.unwrap_or(params.give_up);
        params.colluders = self.colluders;
        if self.sim {
            params.limit = SIMULATED_TIME_MAX;
            params.finality_wait_min = FINALITY_WAIT_MIN;
        } else if let Some(timeout) = self.timeout {
            params.limit = timeout;
            params.finality_wait_min = timeout;
        }
        let attack = Attack::new(strategy, target, params).map_err(CommandError::usage)?;
        let is_twins = attack.forks_final_blocks();
        let without_effect = [
            (!is_twins && self.colluders.is_some(), "`--colluders` needs `--strategy twins`"),
            (
                strategy.outbids() && (!self.share.is_empty() || self.give_up.is_some()),
                "`--share` and `--give-up` have no effect on outbid: the attacker mines nothing",
            ),
            (is_twins && self.give_up.is_some(), "`--give-up` has no effect on twins"),
            (
                attack.target.validators() > 0 && !self.share.is_empty(),
                "`--share` has no effect on validators; use `--colluders`",
            ),
            (
                is_twins && self.confirmations.iter().any(|count| *count != 1),
                "`--confirmations` has no effect on twins: the merchant waits for a final block",
            ),
        ];
        match without_effect.into_iter().find(|(applies, _)| *applies) {
            Some((_, message)) => Err(CommandError::usage(message)),
            None => Ok(attack),
        }
    }

    fn finish(&self, shell: Shell, report: &DoubleSpendReport) -> Result<Exit, CommandError> {
        if let Some(path) = &self.html {
            files::write(path, page::html(shell, report).as_bytes())?;
        }
        if let Some(path) = &self.simulation.csv {
            files::write(path, report::csv(report).as_bytes())?;
        }
        warn_once(report::share_warning(report));
        shell.result(report, || report::ending(shell, report));
        Ok(super::exit(report.is_complete))
    }
}

/// Returns the value of an option that accepts lists only for simulated work and stake.
fn single_value<T: Copy>(given: &[T], option: &str) -> Result<Option<T>, CommandError> {
    match given {
        [] | [_] => Ok(given.first().copied()),
        _ => Err(CommandError::usage(format!(
            "`{option}`: a list of values needs `--sim`, with pow or pos"
        ))),
    }
}
