//! Runs one node in the foreground.

use std::path::Path;
use std::sync::Arc;

use synod_localnet::join::{CONTACT_TIME, wait_for_contact};
use synod_localnet::process::system;
use synod_localnet::scenario::emulation;
use synod_node::api::client::Client;
use synod_node::config::{Config, RunFile};
use synod_node::net::Multiaddr;
use synod_node_startup::{NodeFiles, StartError};

use super::log;
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::shell::{Shell, write_remark};

/// Where a node's configuration comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Origin {
    /// The node is ready when its API answers. It may be the first of its network.
    File,
    /// The node is ready when it has reached the network.
    Invitation,
}

pub(in crate::cli) fn serve(
    context: &Context,
    config: &Path,
    light: bool,
    attached: Option<u32>,
    origin: Origin,
) -> Result<(), CommandError> {
    if let Some(supervisor) = attached {
        system::end_with(supervisor).map_err(StartError::System)?;
    }
    system::raise_open_files();
    synod_subprocess::set_mode(synod_subprocess::Mode::Node);
    let files = read_files(config, light)?;
    let names = log::start(context.shell.color, files.emulation.names.clone());
    let is_of_devnet = !files.emulation.names.is_empty();
    let path = config.to_owned();
    let read_again = move || {
        let files = read_files(&path, light).map_err(|error| error.to_string())?;
        if is_of_devnet && files.emulation.names.is_empty() {
            return Err("the network's net.toml is damaged, or lacks this node".to_owned());
        }
        names.send_replace(files.emulation.names.clone());
        Ok(files)
    };
    let bootstrap = files.config.bootstrap.clone();
    synod_node_startup::run(files, Arc::new(read_again), &mut |run| {
        if context.shell.json || origin == Origin::File {
            context.shell.progress(run, || ready_line(run));
        }
        if !bootstrap.is_empty() {
            // The node calls this on its runtime.
            tokio::spawn(report_contact(context.shell, run.clone(), bootstrap.clone(), origin));
        }
    })?;
    Ok(())
}

fn read_files(path: &Path, light: bool) -> Result<NodeFiles, CommandError> {
    let mut config = Config::load(path).map_err(StartError::Config)?;
    if light {
        if config.adversary.is_some() {
            return Err(CommandError::Usage {
                message: "`--light`: a light client cannot run the `adversary` that its \
                          configuration sets"
                    .to_owned(),
            });
        }
        config.light = true;
        config.mining = None;
    }
    Ok(NodeFiles { config, emulation: emulation(path)? })
}

fn ready_line(run: &RunFile) -> String {
    format!("{} is ready: API on http://{}, peers on {}", run.name, run.api, run.listen.join(", "))
}

/// Warns if a node reaches no peer, and says when an invited one has.
async fn report_contact(shell: Shell, run: RunFile, bootstrap: Vec<Multiaddr>, origin: Origin) {
    let advice = match origin {
        Origin::File => "Check that these peers run, and `bootstrap` in the configuration.",
        Origin::Invitation => {
            "If the network was switched, created anew or moved, ask for a new invitation."
        }
    };
    let warn = |reasons: Vec<String>| {
        let text = format!(
            "{} has reached no peer in {} s. It keeps trying, with its API on \
             http://{}\n{}\n{advice}",
            run.name,
            CONTACT_TIME.as_secs(),
            run.api,
            reasons.join("\n"),
        );
        write_remark("warning", &text);
    };
    wait_for_contact(&Client::new(&run.api.to_string()), &bootstrap, warn).await;
    if origin == Origin::Invitation {
        shell.print_text(&ready_line(&run));
    }
}
