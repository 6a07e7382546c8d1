//! `synod scenario`: writes a network's episode as a scenario.

use std::path::PathBuf;

use clap::Subcommand;
use synod_localnet::network::Network;
use synod_localnet::process::system;
use synod_localnet::{export, scenario};

use super::context::{Context, program};
use crate::error::CommandError;
use crate::shell::{warn_once, write_remark};

/// `synod scenario`.
#[derive(Debug, Subcommand)]
pub(super) enum ScenarioCommand {
    /// Print a scenario of the network, with all faults and switches since `synod up`
    #[command(after_help = "\
Example:
  synod scenario export > episode.toml
  synod sim run episode.toml
  synod up --dir again --scenario episode.toml

The scenario ends 30 seconds after its last action. Transactions are not part of it. An added
node starts late, and a removed one crashes for good. Warnings, and comments in the file, name what
a scenario cannot say, such as a hash rate that changes.")]
    Export,
    /// Submit the transactions and execute the actions of a network's scenario, for `synod up`
    #[command(
        hide = true,
        after_help = "Example:\n  synod scenario play --config net/scenario.toml"
    )]
    Play {
        /// The scenario in the network's directory
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Stop when the process with this id ends
        #[arg(long, value_name = "PID")]
        attached: Option<u32>,
    },
}

pub(super) async fn run(context: &Context, command: ScenarioCommand) -> Result<(), CommandError> {
    match command {
        ScenarioCommand::Export => {
            let export = export::run(&context.network()?).await?;
            warn_once(&export.caveats);
            context
                .shell
                .result_verbatim(&export.scenario, || export.to_toml().trim_end().to_owned());
            Ok(())
        }
        ScenarioCommand::Play { config, attached } => {
            attached
                .map_or(Ok(()), system::end_with)
                .map_err(|it| CommandError::io(&config, it))?;
            let mut network = Network::open(config.parent().unwrap_or(&config), &program()?)?;
            let warn = |error| write_remark("warning", &format!("an action has failed: {error}"));
            Ok(scenario::play(&mut network, warn).await?)
        }
    }
}
