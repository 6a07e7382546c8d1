//! `synod attack selfish-mining`: attacks the local network with a selfish pool, or simulates the
//! attack.

use std::time::Duration;

use clap::Args;
use synod_attacks::script::{Family, Strategy};
use synod_attacks::{Axis, selfish};
use synod_consensus::engine::Makers;
use synod_localnet::attack::{AttackedNetwork, RewardsOptions, Roles};

use super::simulation::{Choice, Choices, SimulationArgs};
use super::{JOULES_PER_HASH, PageArg, SHARE_MAX, require_script, rewards, strategies};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::passphrase::PassphraseArg;
use crate::units;

/// `synod attack selfish-mining`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack selfish-mining --share 0.4 --blocks 300 --timeout 20m
  synod attack selfish-mining --sim
  synod attack selfish-mining --sim --strategy optimal --share 0.4 --gamma 0,0.5
  synod attack selfish-mining --sim --share 0.25,0.33,0.4 --gamma 0.5 --runs 50 --svg revenue.svg

The selfish pool is an additional node that runs during the attack. Its revenue is its share of
the rewards on the main chain. After an interruption or timeout, the report covers the blocks
until then, and the exit code is 8. With --sim the exit code is 5 if the results disagree with
theory.")]
pub(in crate::cli) struct SelfishArgs {
    /// How the pool decides what to publish
    #[arg(long, value_name = "STRATEGY", default_value = Strategy::SELFISH_MINING.name)]
    #[arg(value_parser = strategies(Family::SelfishMining))]
    strategy: &'static Strategy,
    /// Simulate the attack and compare the revenue with theory
    #[arg(long, help_heading = "Simulation")]
    sim: bool,
    /// The pool's share of the total hash rate, which includes the pool; with --sim a list
    /// [default: 0.4, with --sim 0.1 to 0.45]
    #[arg(long, value_name = "SHARE", value_delimiter = ',')]
    #[arg(value_parser = units::share)]
    share: Vec<f64>,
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
    #[arg(long, conflicts_with = "sim")]
    #[arg(value_name = "WALLET", default_value = "erin")]
    to: String,
    #[command(flatten)]
    passphrase: PassphraseArg,
    #[command(flatten)]
    page: PageArg,
    /// With --sim: a list of the shares of honest miners that choose the pool's block in a tie
    #[arg(long, value_name = "SHARES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulation")]
    gamma: Vec<f64>,
    /// With --sim: the number of independent runs per cell
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u64).range(2..=selfish::RUNS_MAX),
        requires = "sim"
    )]
    #[arg(help_heading = "Simulation")]
    runs: Option<u64>,
    /// The number of main chain blocks until the attack ends; with --sim the blocks mined per run
    /// [default: 100, with --sim 2000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=BLOCKS_MAX))]
    blocks: Option<u64>,
    #[command(flatten)]
    common: SimulationArgs,
}

/// The default of `--blocks`, which takes some minutes with the default block time.
const BLOCKS: u64 = 100;
/// Twelve hours at one block per second.
const BLOCKS_MAX: u64 = 43_200;

pub(super) async fn run(context: &Context, args: SelfishArgs) -> Result<Exit, CommandError> {
    if args.sim {
        let choices = Choices {
            axes: vec![
                Choice::list("--share", Axis::Share, &args.share),
                Choice::list("--gamma", Axis::Gamma, &args.gamma),
                Choice::list("--blocks", Axis::Blocks, args.blocks.as_slice()),
            ],
            runs: args.runs,
            html: args.page.html.as_deref(),
            ..Choices::default()
        };
        let model = args.strategy.model(Makers::Miners).expect("selfish mining has models");
        return args.common.run(context.shell, args.strategy, model, choices);
    }
    require_script(args.strategy)?;
    let share = real_share(&args.share)?;
    // Without a network there are no wallets either. The missing network is the clearer error.
    let network = context.network()?;
    let attacker = context.unlock(&args.to, &args.passphrase)?;
    // This attack sends no transactions, so the merchant's address is not used.
    let merchant = attacker.secret.address();
    let network = AttackedNetwork::open(network, Roles { attacker, merchant, peer: None }).await?;
    let options = RewardsOptions {
        share,
        joules_per_hash: args.joules_per_hash,
        blocks: args.blocks.unwrap_or(BLOCKS),
        duration: args.timeout,
        ..Default::default()
    };
    rewards::run(context.shell, network, args.strategy, &options, &args.page).await
}

/// The pool's share on a real network.
fn real_share(given: &[f64]) -> Result<f64, CommandError> {
    let message = match *given {
        [] => return Ok(SHARE),
        [share] if share > 0.0 && share < SHARE_MAX => return Ok(share),
        [share] if share > 0.0 => format!("`--share {share}`: expected a share below {SHARE_MAX}"),
        [_] => "`--share 0`: the pool must mine to withhold blocks".to_owned(),
        _ => "`--share`: a list of values needs `--sim`".to_owned(),
    };
    Err(CommandError::usage(message))
}

/// The default of `--share`. Above a third, selfish mining pays even if the pool loses every tie.
const SHARE: f64 = 0.4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_real_pool_has_one_share_that_the_machine_can_mine() {
        assert_eq!(real_share(&[]).ok(), Some(0.4));
        assert_eq!(real_share(&[0.94]).ok(), Some(0.94));
        let error = |given: &[f64]| real_share(given).expect_err("it is refused").to_string();
        assert!(error(&[0.0]).contains("the pool must mine"));
        assert!(error(&[0.95]).contains("below 0.95"));
        assert!(error(&[0.3, 0.4]).contains("needs `--sim`"));
    }
}
