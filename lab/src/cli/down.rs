//! `synod down` stops a network.

use synod_localnet::control::down;
use synod_text::counted;

use super::context::{Context, program};
use super::machines;
use crate::error::CommandError;

pub(super) async fn run(context: &Context) -> Result<(), CommandError> {
    let bar = context.shell.spinner("stopping");
    let result = down::stop_in(&context.dir, &program()?).await;
    bar.finish_and_clear();
    let result = result?;
    machines::warn_of(&result.uncollected);
    machines::note_set_aside(&context.dir);
    let mut text = match result.stopped.len() {
        0 if !result.uncollected.is_empty() => "no node could be stopped".to_owned(),
        0 => "no node was running".to_owned(),
        count if result.killed.is_empty() => format!("stopped {}", counted(count, "node")),
        count => format!(
            "stopped {}; these did not react and were killed: {}",
            counted(count, "node"),
            result.killed.join(", ")
        ),
    };
    if !result.collected.is_empty() {
        text += &format!("; collected the stores and logs from {}", result.collected.join(", "));
    }
    context.shell.result(&result, || text);
    Ok(())
}
