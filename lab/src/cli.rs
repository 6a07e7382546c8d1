//! The commands and global options, and the dispatch to the module of each command.
//!
//! # Adding a command
//!
//! 1. Write the operation as a function in a library, such as `synod_localnet`. It returns a
//!    report.
//! 2. Add a module below this one with the command's `Args`. It calls the operation, and prints the
//!    report through `Shell`, as text or as JSON.
//! 3. Add a variant to the enum of commands here, and its name to a group in `groups`. A
//!    subcommand, such as one of `synod node`, needs only a variant in its parent's module.
//!
//! A test writes the command's help into the manual's reference; see `CONTRIBUTING.md`.

mod absent;
mod adversaries;
mod attack;
mod bench;
mod chain;
mod choices;
mod classic;
mod conformance;
mod context;
mod discover;
mod down;
mod engine_args;
mod era_figures;
mod experiment;
mod fault;
mod files;
mod groups;
mod invite;
mod layout;
mod limits;
mod load;
mod loans;
mod logs;
mod machines;
#[cfg(test)]
mod manual_tests;
mod merchant;
mod new;
mod node;
mod obstacles;
mod outputs;
mod overlay;
mod play;
mod protocols;
mod reset;
mod scenario;
mod shares;
mod short_help;
pub(crate) mod signals;
mod sim;
mod slow_build;
#[cfg(test)]
mod spelling_tests;
mod spread;
mod stake;
mod stall;
mod status;
mod swarm;
mod switch;
mod timeline;
mod tips;
mod tour;
mod tx;
mod up;
mod validator;
mod view;
mod violation;
mod wait;
mod wallet;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use synod_text::escape;

use crate::error::CommandError;
use crate::exit::Exit;
use crate::hints;
use crate::quote::quote_path;
use crate::shell::{Color, Shell, error_value, pretty, unwritten, write_line, write_remark};
use crate::suggestions::{self, NetworkOptions};
use context::Context;
use outputs::Outputs;
use signals::unless_interrupted;

/// Run, attack and compare peer-to-peer overlays and blockchains, on real sockets or in a simulator
#[derive(Debug, Parser)]
#[command(name = "synod", version = env!("SYNOD_VERSION"))]
#[command(propagate_version = true, arg_required_else_help = true)]
#[command(after_help = EXAMPLES)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
    #[arg(skip)]
    outputs: Outputs,
    #[arg(skip)]
    needs_speed: bool,
    /// Whether the command line has `--dir`.
    #[arg(skip)]
    has_dir: bool,
}

const EXAMPLES: &str = "\
Example:
  synod up                                            # starts five nodes; Ctrl-C stops them
  synod tx send --from alice --to bob --amount 12.5   # in another terminal
  synod wallet balance bob --all

Exit codes: 0 success, 1 failed or refused, 2 wrong command line, 3 wrong configuration, 4
network not in the required state, 5 a check failed, 6 node unreachable, 7 wallet, key or funds,
8 interrupted, 9 unknown result, 10 the output could not be written.";

#[derive(Debug, Args)]
struct Global {
    /// The network's directory
    #[arg(
        long,
        global = true,
        env = "SYNOD_DIR",
        hide_env_values = true,
        default_value = DEFAULT_DIR,
        value_name = "DIR"
    )]
    #[arg(help_heading = "Global options")]
    dir: PathBuf,
    /// Print results and errors as JSON on standard output
    #[arg(long, global = true, help_heading = "Global options")]
    json: bool,
    /// When to use colours; `auto` respects NO_COLOR
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(help_heading = "Global options")]
    color: Color,
    /// Load a protocol of your own: a Python file, or a command such as "node mine.js"; can be
    /// repeated
    #[arg(id = "protocol", long = "protocol", global = true, value_name = "FILE|COMMAND")]
    #[arg(env = protocols::VARIABLE, hide_env_values = true, help_heading = "Global options")]
    _protocols: Vec<OsString>, // They are loaded before the line is parsed.
}

/// The default of `--dir`, which suggested commands leave out.
const DEFAULT_DIR: &str = ".synod/net";

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a network of real nodes, on this machine or on several; create it if needed
    Up(Box<up::UpArgs>),
    /// Stop every node of the network
    #[command(after_help = "Example:\n  synod down")]
    Down,
    /// Delete the chain and begin a new one, with the same settings, nodes and wallets
    Reset(reset::ResetArgs),
    /// Change the consensus engine, its parameters or its validators, and keep the ledger
    Switch(switch::SwitchArgs),
    /// Add, remove or list validators
    #[command(
        subcommand,
        after_help = "Example:\n  synod validator list\n  synod validator add peer6"
    )]
    Validator(validator::ValidatorCommand),
    /// Show the height, tip, connections and hash rate of every node
    Status(status::StatusArgs),
    /// Show the network, or a recording, as a live page in the browser
    View(view::ViewArgs),
    /// Wait for agreement, a height, a final height, a quorum or a transaction
    Wait(wait::WaitArgs),
    /// Show the logs of the nodes, in the order of time
    Logs(logs::LogsArgs),
    /// Add, change or remove nodes, or run one in the foreground
    Node(node::NodeArgs),
    /// Print an invitation, with which a node on another machine joins the network
    #[command(after_help = "Example:\n  synod invite > invitation.toml")]
    Invite,
    /// Run a node that joins a network by its invitation
    Join(invite::JoinArgs),
    /// Run one machine's share of a network, for `synod up`
    #[command(hide = true)]
    Machine(machines::MachineArgs),
    /// Create, list, import and export wallets, and show balances and UTXOs
    #[command(
        subcommand,
        after_help = "Example:\n  synod wallet balance\n  synod wallet new frank"
    )]
    Wallet(wallet::WalletCommand),
    /// Send, sign, submit, show and list transactions
    #[command(
        subcommand,
        after_help = "Example:\n  synod tx send --from alice --to bob --amount 12.5 --wait 3\n  \
                      synod tx list"
    )]
    Tx(tx::TxCommand),
    /// Lock, unlock and show stake on a proof-of-stake network
    #[command(
        subcommand,
        after_help = "Example:\n  synod stake show\n  synod stake lock --wallet alice --amount \
                      100 --wait 1"
    )]
    Stake(stake::StakeCommand),
    /// Show a block
    #[command(subcommand, after_help = "Example:\n  synod block show 12")]
    Block(chain::BlockCommand),
    /// Show the latest blocks of the chain, or the tree of all branches
    Chain(chain::ChainArgs),
    /// Show unconfirmed transactions and detected double spends
    Mempool(chain::MempoolArgs),
    /// Share a file, which nodes can find by name, keywords or hash
    Put(discover::PutArgs),
    /// Find and fetch shared files, and compare the cost of each lookup and search protocol
    Find(discover::FindArgs),
    /// List the shared files, with the nodes that hold them
    #[command(after_help = "Example:\n  synod files")]
    Files,
    /// Show a node's connections or its overlay routing tables
    Peers(overlay::PeersArgs),
    /// Show the routing tables of the DHTs and other overlays, or draw them as a graph
    Overlay(overlay::OverlayArgs),
    /// Send transactions at a steady rate and measure throughput and latency
    Load(load::LoadArgs),
    /// Act as a merchant: deliver after enough confirmations and report double spends
    Merchant(merchant::MerchantArgs),
    /// Attack the local network with Byzantine nodes and report the result
    #[command(
        subcommand,
        after_help = "Example:\n  synod attack double-spend --strategy majority --share 0.6 \
                      --confirmations 2"
    )]
    Attack(attack::AttackCommand),
    /// Make blocks now (needs blocks on demand: `synod switch --mine on-demand`)
    #[command(after_help = "\
Example:
  synod mine
  synod mine 6 --to bob
  synod mine --tx pay.tx       # with only this transaction
  synod mine 2 --peer peer4    # on the side of a partition that has peer4
  synod mine --empty --trace")]
    Mine(play::MineArgs),
    /// Replace the last blocks by a longer branch (needs blocks on demand)
    #[command(
        after_help = "Example:\n  synod reorg --depth 3\n  synod reorg --depth 1 --replace 5f1c..."
    )]
    Reorg(play::ReorgArgs),
    /// Send coins from the test wallets to an address, and wait for their block
    #[command(after_help = "Example:\n  synod fund bob 100\n  synod fund syn1... 0.5")]
    Fund(play::FundArgs),
    /// Show the chain's time, or move it forward (needs blocks on demand)
    #[command(subcommand, after_help = "Example:\n  synod time forward 1h\n  synod time show")]
    Time(play::TimeCommand),
    /// Save the network's state, and return to it
    #[command(
        subcommand,
        after_help = "Example:\n  synod snapshot save paid\n  synod snapshot revert paid"
    )]
    Snapshot(play::SnapshotCommand),
    /// Partition the network, degrade links, and pause, crash or restart nodes
    #[command(
        subcommand,
        after_help = "Example:\n  synod fault partition peer1,peer2\n  synod fault delay all \
                      50ms\n  synod fault heal"
    )]
    Fault(fault::FaultCommand),
    /// Export a network and its faults as a scenario, to run it again, simulated or real
    #[command(subcommand, after_help = "Example:\n  synod scenario export > episode.toml")]
    Scenario(scenario::ScenarioCommand),
    /// Run scenarios in the simulator, and replay failures
    #[command(
        subcommand,
        after_help = "Example:\n  synod sim list\n  synod sim run pow-small\n  synod sim schema"
    )]
    Sim(sim::SimCommand),
    /// Run a built-in experiment on consensus, gossip, search, forks, faults, load or attacks
    Compare(experiment::CompareArgs),
    /// Run or resume an experiment: a grid of parameters from a file
    Run(experiment::RunArgs),
    /// Regenerate the tables, plots and web pages of finished experiments
    Report(experiment::ReportArgs),
    /// Show statistically significant differences between two runs of an experiment
    Diff(experiment::DiffArgs),
    /// Check safety and liveness under random faults, by deterministic simulation testing
    Swarm(swarm::SwarmArgs),
    /// Check that an engine works on real nodes, through crashes, a partition and restarts
    Conformance(conformance::ConformanceArgs),
    /// Run, break and draw the classic protocols: generals, Paxos, clocks, elections, replication
    /// and more
    Classic(Box<classic::ClassicArgs>),
    /// Show nine lessons in the browser, on forks, double spends, consensus and search
    Tour(tour::TourArgs),
    /// Run performance benchmarks on this machine
    #[command(subcommand, after_help = "Example:\n  synod bench all\n  synod bench connect --json")]
    Bench(bench::BenchCommand),
    /// Create a crate or a Python file with a protocol of your own
    #[command(
        subcommand,
        after_help = "Example:\n  synod new engine raffle\n  synod new overlay whisper"
    )]
    New(new::NewCommand),
    /// Print a completion script for a shell
    #[command(after_help = "Example:\n  synod completions bash > \
                            ~/.local/share/bash-completion/completions/synod")]
    Completions {
        /// The shell that the script is for
        shell: clap_complete::Shell,
    },
    /// Write a man page for each command to a folder
    #[command(after_help = "Example:\n  synod man-pages ~/.local/share/man/man1")]
    ManPages {
        /// The folder, which must exist
        folder: PathBuf,
    },
}

/// The commit that the program was built from.
pub(crate) const COMMIT: &str = match option_env!("SYNOD_COMMIT") {
    Some(commit) => commit,
    None => "unknown",
};

/// Runs the command line `arguments`, which start with the program's name, and returns the exit
/// code.
pub(crate) fn run(arguments: impl IntoIterator<Item = OsString>) -> Exit {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let loaded = protocols::load(&arguments);
    let parsed = parse(&arguments);
    if let Ok(cli) = &parsed {
        suggestions::set_options(network_options(cli));
    }
    let needs_protocols = match &parsed {
        // A network must stop even while its protocol's file has a mistake.
        Ok(cli) => !matches!(cli.command, Command::Down | Command::Machine(_) | Command::New(_)),
        Err(error) => error.use_stderr(),
    };
    if needs_protocols && let Err(error) = loaded {
        return fail(Shell::new(wants_json(&arguments), Color::Auto), &error);
    }
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) => return usage(error, &arguments),
    };
    if cli.needs_speed && !synod_sim::IS_OPTIMISED {
        write_remark("note", slow_build::NOTE);
    }
    let shell = Shell::new(cli.global.json, cli.global.color);
    protocols::catch_failure(|| dispatch(cli, shell)).unwrap_or_else(|error| fail(shell, &error))
}

/// What suggested commands need to reach the same network as this one.
fn network_options(cli: &Cli) -> NetworkOptions {
    let dir = &cli.global.dir;
    let protocols = synod_subprocess::protocols::options();
    let is_default = dir.as_os_str() == DEFAULT_DIR && std::env::var_os("SYNOD_DIR").is_none();
    let all = match is_default {
        true => protocols.clone(),
        false => format!(" --dir {}{protocols}", quote_path(dir)),
    };
    let groups = groups::GROUPS.iter().filter(|group| group.uses_network);
    NetworkOptions {
        commands: groups.flat_map(|group| group.commands).copied().collect(),
        inline: if cli.has_dir { all.clone() } else { protocols },
        all,
    }
}

fn fail(shell: Shell, error: &CommandError) -> Exit {
    shell.error(error);
    error.exit()
}

/// Whether a command line that was not parsed asks for JSON.
fn wants_json(arguments: &[OsString]) -> bool {
    arguments.iter().any(|argument| argument == "--json")
}

/// The program's commands and options, with a help that lists the commands by group.
fn definition() -> clap::Command {
    let program = Cli::command();
    let template = groups::help_template(&program);
    program.help_template(template)
}

fn parse(arguments: &[OsString]) -> Result<Cli, clap::Error> {
    let mut program = definition();
    let mut matches = program.try_get_matches_from_mut(arguments)?;
    let outputs = Outputs::of(&matches);
    let needs_speed = slow_build::needs_speed(&matches);
    let has_dir = matches.value_source("dir") == Some(ValueSource::CommandLine);
    let cli =
        Cli::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut program))?;
    Ok(Cli { outputs, needs_speed, has_dir, ..cli })
}

fn dispatch(cli: Cli, shell: Shell) -> Result<Exit, CommandError> {
    let context = Context { shell, dir: cli.global.dir, outputs: cli.outputs.check()? };
    match cli.command {
        // A node creates its own runtime.
        Command::Node(args) if args.command.is_none() => node::run(&context, args)?,
        Command::Join(args) => invite::join(&context, &args)?,
        Command::New(command) => new::run(&context, &command)?,
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut definition(), "synod", &mut script);
            context.shell.print_verbatim(String::from_utf8_lossy(&script).trim_end());
        }
        Command::ManPages { folder } => {
            clap_mangen::generate_to(definition(), &folder)
                .map_err(|error| CommandError::io(&folder, error))?;
        }
        command => {
            let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
            let runtime =
                runtime.map_err(|error| CommandError::io("the async runtime".as_ref(), error))?;
            // The command runs on the main thread, because nodes stop when the thread that started
            // them ends.
            let result = runtime.block_on(dispatch_async(&context, command));
            // A thread that still waits for a file's lock must not keep an interrupted command.
            runtime.shutdown_background();
            return result;
        }
    }
    Ok(Exit::Ok)
}

impl Command {
    /// Whether the command shows or spends the coins of a running network. `load` and `up` repay
    /// loans themselves, once they have their wallets and nodes.
    const fn needs_repaid_loans(&self) -> bool {
        matches!(
            self,
            Self::Attack(_)
                | Self::Fund(_)
                | Self::Mine(_)
                | Self::Stake(_)
                | Self::Status(_)
                | Self::Tx(_)
                | Self::Wallet(_)
        )
    }
}

async fn dispatch_async(context: &Context, command: Command) -> Result<Exit, CommandError> {
    signals::listen(context.shell);
    if command.needs_repaid_loans() {
        loans::repay(context, None, &[]).await?;
    }
    let result = match command {
        // These commands choose their own exit code.
        Command::Attack(command) => return attack::run(context, command).await,
        Command::Classic(args) => return classic::run(context, *args).await,
        Command::Load(args) => return load::run(context, args).await,
        Command::Mine(args) => return play::mine(context, args).await,
        Command::Sim(command) => return sim::run(context, command).await,
        Command::Compare(args) => return experiment::compare(context, args),
        Command::Diff(args) => return experiment::diff(context, &args),
        Command::Report(args) => return experiment::report(context, &args),
        Command::Run(args) => return experiment::run(context, args),
        Command::Swarm(args) => return swarm::run(context.shell, &args),
        Command::Wallet(command) => return wallet::run(context, command).await,
        Command::Bench(command) => return bench::run(context, command).await,
        Command::Chain(args) => return chain::chain(context, args).await,
        Command::Find(args) => return discover::find(context, args).await,
        Command::Status(args) => return status::run(context, args).await,
        Command::Conformance(args) => conformance::run(context.shell, args),
        Command::Invite => invite::invite(context),
        Command::Machine(args) => machines::supervise(args).await,
        Command::Merchant(args) => merchant::run(context, args).await,
        Command::Up(args) => up::run(context, *args).await,
        Command::Reset(args) => reset::run(context, args).await,
        Command::Switch(args) => switch::run(context, args).await,
        Command::Validator(command) => validator::run(context, command).await,
        Command::View(args) => view::run(context, args).await,
        Command::Tour(args) => tour::run(context.shell, args).await,
        Command::Logs(args) => logs::run(context, args).await,
        Command::Block(command) => chain::block(context, command).await,
        Command::Wait(args) => unless_interrupted(wait::run(context, args)).await,
        Command::Files => unless_interrupted(files::run(context)).await,
        Command::Down => unless_interrupted(down::run(context)).await,
        Command::Fault(command) => unless_interrupted(fault::run(context, command)).await,
        Command::Node(node::NodeArgs { command: Some(command), .. }) => {
            node::run_subcommand(context, command).await
        }
        Command::Overlay(args) => overlay::overlay(context, args).await,
        Command::Peers(args) => overlay::peers(context, args).await,
        Command::Put(args) => discover::put(context, args).await,
        Command::Reorg(args) => unless_interrupted(play::reorg(context, args)).await,
        Command::Fund(args) => play::fund(context, args).await,
        Command::Time(command) => unless_interrupted(play::time(context, command)).await,
        Command::Scenario(command) => unless_interrupted(scenario::run(context, command)).await,
        Command::Snapshot(command) => unless_interrupted(play::snapshot(context, command)).await,
        Command::Mempool(args) => chain::mempool(context, args).await,
        Command::Tx(command) => tx::run(context, command).await,
        Command::Stake(command) => stake::run(context, command).await,
        Command::Completions { .. }
        | Command::Join(_)
        | Command::ManPages { .. }
        | Command::New(_)
        | Command::Node(_) => {
            unreachable!("`dispatch` runs these commands without the async runtime")
        }
    };
    result.map(|()| Exit::Ok)
}

/// Prints clap's error, which can also be a requested help text or version, and returns the exit
/// code.
fn usage(mut error: clap::Error, arguments: &[OsString]) -> Exit {
    if let Some(tip) =
        attack::strategy_tip(&error, arguments).or_else(|| tips::of(&error, arguments))
    {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    if error.use_stderr() && wants_json(arguments) {
        let value = error_value(
            "usage",
            &usage_message(&error),
            Some("`synod help` shows the commands and options"),
        );
        if write_line(&pretty(&value)).is_ok() {
            return Exit::Usage;
        }
    }
    // clap repeats arguments as they are, amid its own colours.
    let has_control = |argument: &OsString| argument.to_string_lossy().contains(escape::is_control);
    if error.use_stderr() && arguments.iter().any(has_control) {
        for (kind, text) in quoted_arguments(&error) {
            error.insert(kind, ContextValue::String(escape::line(&text).into_owned()));
        }
        write_remark("error", &usage_message(&error));
        return Exit::Usage;
    }
    let is_engine = |text: &str| text.ends_with(" <ENGINE>") || text == "[ENGINE]";
    let quoted = quoted_arguments(&error);
    let is_python = quoted.iter().any(|(_, text)| text.ends_with(".py"));
    if is_python || quoted.iter().any(|(_, text)| is_engine(text)) {
        let tip = if is_python { hints::PYTHON_FILE.to_owned() } else { hints::unknown_engine() };
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    match short_help::print_in_place_of(&error, arguments).unwrap_or_else(|| error.print()) {
        _ if error.use_stderr() => Exit::Usage,
        Ok(()) => Exit::Ok,
        Err(error) => unwritten(&error),
    }
}

/// The texts that clap's message quotes, among them the argument that it has refused.
fn quoted_arguments(error: &clap::Error) -> Vec<(ContextKind, String)> {
    let text = |(kind, value): (ContextKind, &ContextValue)| match value {
        ContextValue::String(text) => Some((kind, text.clone())),
        _ => None,
    };
    error.context().filter_map(text).collect()
}

/// The first part of clap's message, which names the missing arguments or the possible values.
fn usage_message(error: &clap::Error) -> String {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return "the command is incomplete".to_owned();
    }
    let text = error.render().to_string();
    // The usage text that follows is the same for every error of a command.
    let end = ["\n\nUsage:", "\n\nFor more information"]
        .iter()
        .filter_map(|heading| text.find(heading))
        .min();
    text[..end.unwrap_or(text.len())].trim_start_matches("error: ").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    #[test]
    fn clap_accepts_the_command_definitions() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_help_with_an_example() {
        fn check(command: &clap::Command, path: &str) {
            assert!(command.get_about().is_some(), "{path} has no help");
            for sub in command.get_subcommands() {
                check(sub, &format!("{path} {}", sub.get_name()));
            }
            let after = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(after.contains("Example"), "{path} has no example");
        }
        check(&Cli::command(), "synod");
    }

    #[test]
    fn a_usage_error_names_missing_arguments_and_possible_values() {
        let message = |line: &str| {
            usage_message(
                &Cli::try_parse_from(line.split_whitespace())
                    .expect_err("the command line must be refused"),
            )
        };
        let missing = message("synod tx send --to bob --amount 1");
        assert!(missing.contains("--from <WALLET>") && !missing.contains("Usage"), "{missing}");
        let possible = message("synod up --transport tpc");
        assert!(possible.contains("quic") && !possible.contains("For more"), "{possible}");
        for line in [
            "synod tx send --from alice --to bob --amount -1",
            "synod load --rate -1 --duration 1s",
        ] {
            assert!(message(line).starts_with("invalid value '-1'"), "{}", message(line));
        }
    }

    #[test]
    fn values_are_read_as_people_type_them() {
        for line in [
            "up|--block-time|500 ms|--hash-rate|50 k",
            "tx|send|--from|alice|--to|bob|--amount|.5|--fee|1e-05|--timeout|1min",
            "load|--rate|1e1|--duration|10 s|--settle|0",
            "fault|bandwidth|all|20 Mbit/s",
            "fault|loss|all|1%",
            "attack|double-spend|--share|60 %",
            "sim|run|a.toml|--trace|a.json|--trace-from|1h 30m",
        ] {
            let parsed = Cli::try_parse_from(["synod"].into_iter().chain(line.split('|')));
            assert!(parsed.is_ok(), "{line}: {}", parsed.expect_err("an error"));
        }
    }

    /// Gives each option and argument of each command every one of these values.
    #[test]
    fn no_value_makes_the_parser_panic() {
        fn check(program: &mut clap::Command, command: &clap::Command, path: &[&str]) {
            for sub in command.get_subcommands() {
                check(program, sub, &[path, &[sub.get_name()]].concat());
            }
            for argument in
                command.get_arguments().filter(|argument| argument.get_action().takes_values())
            {
                let option = argument.get_long().map(|name| OsString::from(format!("--{name}")));
                for value in VALUES {
                    let line = path.iter().map(OsString::from).chain(option.clone());
                    let line = line.chain([OsStr::from_bytes(value).to_owned()]);
                    // Most lines are refused, because other arguments are missing. A message is
                    // made for them, too.
                    let matches = program.try_get_matches_from_mut(line);
                    let parsed = matches.and_then(|matches| Cli::from_arg_matches(&matches));
                    let _ = parsed.map_err(|error| usage_message(&error));
                }
            }
        }
        check(&mut Cli::command(), &Cli::command(), &["synod"]);
    }

    const VALUES: [&[u8]; 16] = [
        b"",
        b"-1",
        b"1e-05",
        b"1e999999999999",
        b"18446744073709551615",
        b"340282366920938463463374607431768211456",
        b"99999999999 years",
        b"100%",
        b"..",
        b"1..=",
        b"a=",
        b"=,",
        b"-",
        b"/",
        "\u{202e}\u{b5}s".as_bytes(),
        b"\xff",
    ];

    #[test]
    fn option_values_are_validated_while_parsing() {
        let parse = |line: &str| Cli::try_parse_from(line.split_whitespace());
        assert!(
            parse(
                "synod up --nodes 3 --hash-rate 1.5M --block-time 500ms --transport quic --detach"
            )
            .is_ok()
        );
        assert!(parse("synod up --block-time 2").is_err());
        assert!(parse("synod up --hash-rate fast").is_err());
        assert!(parse("synod tx send --from alice --to bob --amount 12.5 --json").is_ok());
        assert!(parse("synod tx send --from alice --to bob --amount 0.000000001").is_err());
        assert!(parse("synod tx show xyz").is_err());
        assert!(parse("synod load --rate 50 --duration 60s").is_ok());
        assert!(parse("synod load --rate 0 --duration 60s").is_err());
        assert!(parse("synod fault delay peer1,peer2 50ms --jitter 5ms").is_ok());
        assert!(parse("synod fault loss all 1.5").is_err());
        assert!(parse("synod load --rate 50 --duration 0s").is_err());
        assert!(
            parse(
                "synod sim run a.toml --seed-range 1..=20 --jobs 2 --nodes 50 --codec --out \
                 results"
            )
            .is_ok()
        );
        assert!(
            parse(
                "synod sim run a.toml --seed 1 --trace a.json --trace-nodes 0,4-7 --trace-from 10s"
            )
            .is_ok()
        );
        assert!(parse("synod sim run a.toml --seed 1 --seed-range 1..3").is_err());
        assert!(parse("synod sim run a.toml --seed-range 3..1").is_err());
        assert!(parse("synod sim run a.toml --trace a.txt").is_err());
        assert!(parse("synod sim run a.toml --real --gossip gossipsub").is_ok());
        assert!(parse("synod sim run a.toml --gossip gossipsub").is_err());
        assert!(parse("synod sim replay a.toml --seed 3 --until-step 100").is_ok());
        assert!(parse("synod sim replay a.toml").is_err());
        assert!(parse("synod sim replay --swarm pow --seed 3").is_ok());
        assert!(parse("synod sim replay a.toml --swarm pow --seed 3").is_err());
        assert!(parse("synod sim shrink --seed 3").is_err());
        assert!(parse("synod swarm --consensus pow --seeds 1000 --first-seed 7 --jobs 2").is_ok());
        assert!(parse("synod swarm --seeds 0").is_err());
        assert!(parse("synod swarm --consensus pos").is_ok());
        assert!(parse("synod swarm --consensus work").is_err());
        assert!(parse("synod sim shrink a.toml --seed 3 --tries 10").is_ok());
        assert!(parse("synod node --config a/node.toml").is_ok());
        assert!(parse("synod node").is_err());
        assert!(parse("synod node init --out x --from-dir y --name carl").is_ok());
    }
}
