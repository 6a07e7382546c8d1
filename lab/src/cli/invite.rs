//! `synod invite` prints an invitation to a network; `synod join` runs a node that follows one.

use std::path::PathBuf;

use clap::Args;
use synod_localnet::join::invitation::Invitation;
use synod_localnet::join::{NewPeer, create_or_update_peer};

use super::context::Context;
use super::node::{self, Origin, RoleArgs};
use crate::error::CommandError;
use crate::shell::write_remark;

/// `synod join`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod join invitation.toml                 # runs the node until Ctrl-C
  synod join invitation.toml --out carl --light

The node keeps its key and its chain in its directory. The same command continues there, also with
a newer invitation to the same network, which it needs after each switch of the consensus. Its API
listens on loopback. It is ready when it has reached a peer. If it reaches none, it says why, and
keeps trying.")]
pub(super) struct JoinArgs {
    /// The file that `synod invite` has printed
    #[arg(value_name = "FILE")]
    invitation: PathBuf,
    /// The node's directory
    #[arg(long, value_name = "DIR", default_value = ".synod/guest")]
    out: PathBuf,
    #[command(flatten)]
    role: RoleArgs,
}

pub(super) fn invite(context: &Context) -> Result<(), CommandError> {
    let invitation = Invitation::to(&context.dir)?;
    if invitation.is_on_loopback() {
        let advice = "for nodes on other machines, start it with `synod up --hosts`";
        write_remark("note", &format!("this network listens on loopback; {advice}"));
    }
    context.shell.result_verbatim(&invitation, || invitation.to_toml().trim_end().to_owned());
    Ok(())
}

pub(super) fn join(context: &Context, args: &JoinArgs) -> Result<(), CommandError> {
    let target = Invitation::accept(&args.invitation)?;
    let peer = args.role.peer(context, &target.genesis, target.transport())?;
    let peer = NewPeer { ip: target.own_address()?, ..peer };
    let config = create_or_update_peer(&args.out, target, peer)?;
    node::serve(context, &config, false, None, Origin::Invitation)
}
