//! `synod attack double-spend --sim`: many races between replicas for work and stake, and a whole
//! simulated network for an engine with validators.

use synod_attacks::script::{Strategy, Target, simulated};
use synod_attacks::{Axis, Model, Prices};
use synod_consensus::engine::{self, About, Makers};
use synod_ledger::Amount;
use synod_localnet::LocalnetError;
use synod_localnet::attack::{AttackProgress, DoubleSpendReport, DoubleSpendRun};
use synod_localnet::description::settings::{Consensus, Settings};
use synod_localnet::description::{NodeId, peer_name};
use synod_scenario::Watch;
use synod_scenario::theory::Wait;

use super::DoubleSpendArgs;
use super::report::Narrator;
use crate::cli::attack::simulation::{Choice, Choices, NO_BREAK_EVEN, Pricing, without_effect};
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

pub(super) fn run(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    let strategy = args.strategy.unwrap_or(Strategy::MAJORITY);
    let engine = args.consensus.map_or_else(|| default_engine(args, strategy), Consensus::about);
    if engine.makers() == Makers::Validators && strategy.lacks_script().is_none() {
        return validators(shell, args, engine);
    }
    let name = strategy.name;
    let Some(model) = strategy.model(engine.makers()) else {
        return Err(CommandError::usage(match strategy.models.first() {
            Some(model) => format!(
                "`--strategy {name}` does not apply to {}; it needs `--consensus {}`",
                engine.name,
                first_engine(model.makers).name
            ),
            None => format!(
                "`--sim` does not support `--strategy {name}`; try it on a network of `synod up`"
            ),
        }));
    };
    let unread = [
        ("--colluders", args.colluders.is_some()),
        ("--nodes", args.nodes.is_some()),
        ("--stake", args.stake && model.makers != Makers::Stakers),
    ];
    refuse_given(strategy, &unread)?;
    if std::ptr::eq(strategy, Strategy::MAJORITY) && args.confirmations.contains(&0) {
        return Err(CommandError::usage(
            "`--confirmations 0`: this model needs at least 1; against a merchant that waits for \
             no block, use `--strategy race`",
        ));
    }
    let choices = Choices {
        axes: scripted_axes(args).into_iter().chain(modelled_axes(args)).collect(),
        runs: args.runs,
        runs_max: args.runs_max,
        depth_svg: args.depth_svg.as_deref(),
        html: args.html.as_deref(),
        pricing: pricing(args, model)?,
    };
    args.simulation.run(shell, strategy, model, choices)
}

/// What the options ask about coins, if anything.
fn pricing<'a>(
    args: &'a DoubleSpendArgs,
    model: &Model,
) -> Result<Option<Pricing<'a>>, CommandError> {
    let svg = args.amount_svg.as_deref();
    if svg.is_some() && !model.has_break_even() {
        return Err(CommandError::usage(format!("`--amount-svg`: {NO_BREAK_EVEN}")));
    }
    if args.amount.is_none() && svg.is_none() {
        return match args.reward {
            Some(_) => Err(CommandError::usage("`--reward` needs `--amount` or `--amount-svg`")),
            None => Ok(None),
        };
    }
    Ok(Some(Pricing {
        prices: Prices::new(args.amount.unwrap_or(Amount::from_coins(1)), args.reward),
        chooses_give_up: model.has_break_even() && args.give_up.is_none(),
        svg,
    }))
}

/// The first engine that the options apply to.
fn default_engine(args: &DoubleSpendArgs, strategy: &Strategy) -> &'static About {
    let own = strategy.models.first().map_or(Makers::Miners, |model| model.makers);
    first_engine(match own {
        _ if args.colluders.is_some() => Makers::Validators,
        Makers::Miners if args.stake => Makers::Stakers,
        own => own,
    })
}

fn first_engine(makers: Makers) -> &'static About {
    engine::all().find(|about| about.makers() == makers).expect("each kind is built in")
}

/// The options that scripts read, too.
fn scripted_axes(args: &DoubleSpendArgs) -> [Choice; 3] {
    [
        Choice::list("--confirmations", Axis::Confirmations, &args.confirmations),
        Choice::list("--give-up", Axis::GiveUp, args.give_up.as_slice()),
        Choice::list("--share", Axis::Share, &args.share),
    ]
}

/// The options that only models read.
fn modelled_axes(args: &DoubleSpendArgs) -> [Choice; 7] {
    [
        Choice::list("--delay", Axis::Delay, &args.delay),
        Choice::list("--gamma", Axis::Gamma, &args.gamma),
        Choice::list("--held", Axis::Wait, args.held.then_some(Wait::Held).as_slice()),
        Choice::list("--in-hand", Axis::InHand, args.in_hand.as_slice()),
        Choice::list("--merchant-share", Axis::MerchantShare, &args.merchant_share),
        Choice::list("--replacing", Axis::Replacing, &args.replacing),
        Choice::list("--span", Axis::Span, &args.span),
    ]
}

/// Refuses the first of these options that was given.
fn refuse_given(strategy: &Strategy, options: &[(&str, bool)]) -> Result<(), CommandError> {
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => Err(without_effect(option, strategy)),
        None => Ok(()),
    }
}

/// The eight simulated wallets share the million coins that the rewards leave for the genesis.
const AMOUNT_MAX: Amount = Amount::from_coins(100_000);

/// Plays the script that real nodes would, against a network like that of `synod up`.
fn validators(shell: Shell, args: &DoubleSpendArgs, engine: &About) -> Result<Exit, CommandError> {
    let nodes = args.nodes.map_or_else(|| engine.small_committee(), usize::from);
    let mut scenario = simulated::validators(engine, nodes, Settings::default().block_time)
        .map_err(|error| CommandError::usage(format!("`--nodes {nodes}`: {}", error.unplaced())))?;
    let amount = args.amount.unwrap_or_default();
    if amount > AMOUNT_MAX {
        let message = format!("`--amount {amount}`: a simulated attacker has {AMOUNT_MAX} coins");
        return Err(CommandError::usage(message));
    }
    scenario.chain.balance.0 = scenario.chain.balance.0.max(amount);
    let chain = scenario.chain().map_err(CommandError::usage)?;
    let names: Vec<String> = NodeId::all().take(nodes).map(peer_name).collect();
    let merchant = args.roles.peer.as_ref().unwrap_or(&names[nodes - 1]);
    let merchant = names.iter().position(|name| name == merchant).ok_or_else(|| {
        CommandError::usage(format!("`--peer {merchant}`: expected peer1 to peer{nodes}"))
    })?;
    let attack = args.attack(Target::new(chain, names, merchant))?;
    refuse_given(attack.strategy, &modelled_axes(args).map(|it| (it.option, it.count > 0)))?;
    let unread = [
        ("--amount-svg", args.amount_svg.is_some()),
        ("--depth-svg", args.depth_svg.is_some()),
        ("--reward", args.reward.is_some()),
        ("--runs-max", args.runs_max.is_some()),
        ("--stake", args.stake),
    ];
    refuse_given(attack.strategy, &unread)?;
    if args.simulation.svg.is_some() {
        return Err(CommandError::usage(
            "`--svg`: to plot validators, use `synod compare double-spend`",
        ));
    }
    let options = args.options()?;
    let seed = args.simulation.seed;
    let report = workers::compute(move || {
        let mut narrator = Narrator::new(shell, options.tries);
        let plan = DoubleSpendReport::new(&attack, options, &[], Vec::new());
        narrator.show(AttackProgress::Begun(&plan));
        let mut runs = Vec::new();
        for number in 1..=options.tries {
            let is_stopped = || workers::watch() == Watch::Stop;
            let seed = seed.wrapping_add(number - 1);
            let Some(ended) = simulated::play(&scenario, &attack, seed, &is_stopped)? else {
                break;
            };
            let run = DoubleSpendRun::new(number, &attack, ended);
            for event in &run.timeline {
                narrator.show(AttackProgress::Event(event));
            }
            narrator.show(AttackProgress::Run(&run));
            runs.push(run);
        }
        Ok::<_, String>(DoubleSpendReport::new(&attack, options, &[], runs))
    })?;
    let mut report = report.map_err(|what| LocalnetError::Check { what })?;
    report.is_on_copy = false;
    args.finish(shell, &report)
}
