//! What the commands share for networks that span machines: their options, the lines about
//! machines, and `synod machine`, which runs on each.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use synod_localnet::control::collect::Uncollected;
use synod_localnet::network::Network;
use synod_localnet::process::machines::{ClockOffset, Host, Placement, set_aside};
use synod_localnet::query::machines::MachineStatus;
use synod_localnet::supervisor;
use synod_text::{counted, escape};

use super::context::{Context, program};
use super::signals::wait_for_signal;
use crate::error::CommandError;
use crate::shell::{write_line, write_remark};

/// The options of `synod up` that say where the nodes run.
#[derive(Debug, Args)]
#[command(next_help_heading = "Several machines")]
pub(super) struct PlacementArgs {
    /// Spread the nodes over machines that `ssh` reaches. The file has one destination in each
    /// line, with an optional number of nodes and a region
    #[arg(long, value_name = "FILE", conflicts_with_all = ["on", "sbatch", "copy_of"])]
    hosts: Option<PathBuf>,
    /// Where the nodes run [default: where they last ran, or here]
    #[arg(long, value_enum, value_name = "WHERE", conflicts_with = "copy_of")]
    on: Option<Location>,
    /// An option for Slurm's sbatch, such as --sbatch=--nodes=10; can be repeated
    #[arg(long, value_name = "OPTION", allow_hyphen_values = true)]
    sbatch: Vec<String>,
    /// Give up a machine that has failed for good: its nodes continue with the stores that they had
    /// before they moved there; can be repeated
    #[arg(long, value_name = "MACHINE")]
    pub(super) abandon: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Location {
    /// This machine, on loopback
    Here,
    /// The machines of a Slurm job, which see the network's directory and this program
    Slurm,
}

impl PlacementArgs {
    pub(super) fn placement(&self, context: &Context) -> Result<Placement, CommandError> {
        if self.on != Some(Location::Slurm) && !self.sbatch.is_empty() {
            return Err(CommandError::usage("`--sbatch` needs `--on slurm`"));
        }
        Ok(match (&self.hosts, self.on) {
            (Some(file), _) => Placement::Hosts(Host::load_all(file)?),
            (None, Some(Location::Here)) => Placement::Here,
            (None, Some(Location::Slurm)) => Placement::Slurm(self.sbatch.clone()),
            (None, None) => Placement::last(&context.dir)?.without(&self.abandon),
        })
    }
}

/// `synod machine`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod up --hosts hosts.txt    # runs this command on each host"
)]
pub(super) struct MachineArgs {
    /// The network's directory, in a job of Slurm
    #[arg(long, value_name = "DIR")]
    job: Option<PathBuf>,
}

pub(super) async fn supervise(args: MachineArgs) -> Result<(), CommandError> {
    // If the greeting is lost, no command connects, and the supervisor times out.
    let print = |greeting: &str| _ = write_line(greeting);
    Ok(supervisor::run(&program()?, args.job.as_deref(), print, wait_for_signal()).await?)
}

/// A machine's line below the table of nodes.
pub(super) fn status_line(machine: &MachineStatus) -> String {
    let MachineStatus { name, state, address, peers, .. } = machine;
    let line = match (&machine.error, machine.clock) {
        (Some(error), _) => format!("machine {name} has FAILED with {}: {error}", peers.join(", ")),
        (None, Some(clock)) => {
            let peers = counted(peers.len(), "node");
            format!("machine {name} runs {peers} at {address}; {}", clock_text(clock))
        }
        (None, None) => format!("machine {name} is {state}"),
    };
    escape::line(&line).into_owned()
}

pub(super) fn clock_text(clock: ClockOffset) -> String {
    format!("its clock differs by {:+.2} ± {:.2} ms", clock.ahead_ms, clock.error_ms)
}

/// Names the machines that a command leaves out.
pub(super) fn warn_of_silent(network: &Network) {
    for machine in network.silent_machines() {
        let text = format!("machine {machine} does not answer, and is left out");
        write_remark("warning", &escape::line(&text));
    }
}

/// Names the older stores that the network's directory keeps.
pub(super) fn note_set_aside(dir: &Path) {
    for path in set_aside(dir) {
        let text = format!(
            "{} has an older store, which its node no longer uses; delete it if you do not need it",
            path.display()
        );
        write_remark("note", &escape::line(&text));
    }
}

/// Names what failed machines hold.
pub(super) fn warn_of(uncollected: &[Uncollected]) {
    for Uncollected { machine, peers, reason, .. } in uncollected {
        let text = format!(
            "machine {machine} has not returned the stores and logs of {} ({reason}); they may \
             still run there. `synod down` collects them once it is back. Until then, leave it \
             out of the hosts; if it is lost for good, use `synod up --abandon {machine}`",
            peers.join(", ")
        );
        write_remark("warning", &escape::line(&text));
    }
}
