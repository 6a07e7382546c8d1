//! `synod conformance`: the [conformance suite](crate::check::conformance) as a command, for those
//! who write no Rust.

use clap::Args;
use serde_json::json;
use synod_localnet::LocalnetError;
use synod_localnet::description::settings::{Consensus, Settings};

use super::context::program;
use super::signals::is_interrupted;
use super::signals::workers::Awaited;
use super::sim::single;
use super::{choices, engine_args};
use crate::check::conformance;
use crate::error::CommandError;
use crate::shell::{Shell, render};
use crate::units;

/// `synod conformance`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod conformance --consensus jolteon --param timeout_ms=300

Four real validators get transactions, a crash of their leader, a partition, a restart, a Byzantine
node and a lost disk. The networks are temporary. The exit code is 5 if a feature that the engine
offers does not work.")]
pub(super) struct ConformanceArgs {
    /// The consensus engine
    #[arg(long, value_name = "ENGINE", value_parser = choices::consensus())]
    consensus: Consensus,
    /// Set a parameter of the engine; can be repeated
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = units::assignment)]
    params: Vec<(String, String)>,
}

pub(super) fn run(shell: Shell, args: ConformanceArgs) -> Result<(), CommandError> {
    let ConformanceArgs { consensus, params } = args;
    // A wrong parameter is the user's mistake, and no failure of the engine.
    let fields = engine_args::fields(&params);
    Settings { consensus, params: fields, validators: 4, ..Settings::default() }.describe()?;
    let engine = consensus.about().name;
    let program = program()?;
    let options = Vec::from_iter(params.iter().map(|(name, it)| format!("--param={name}={it}")));
    let spinner = shell.spinner("testing real nodes");
    // The nodes must be stopped after a signal, too.
    let _awaited = Awaited::begin();
    let seen = single(0, move |_| {
        conformance(&program, engine, &Vec::from_iter(options.iter().map(String::as_str)))
    });
    spinner.finish_and_clear();
    let seen = match seen.filter(|_| !is_interrupted()) {
        Some(Ok(seen)) => seen,
        Some(Err(broken)) => return Err(LocalnetError::Check { what: broken.reason }.into()),
        None => return Err(LocalnetError::Interrupted.into()),
    };
    let features = Vec::from_iter(seen.features.iter().map(|(feature, result)| {
        json!({ "name": feature.name(), "works": result.is_ok(), "reason": result.as_ref().err() })
    }));
    shell.result(&json!({ "engine": engine, "features": features }), || {
        let mut table = shell.table(&["FEATURE", "WORKS"]);
        for (feature, result) in &seen.features {
            let works = result.as_ref().map_or_else(|why| format!("no: {why}"), |()| "yes".into());
            table.add_row([feature.name().to_owned(), works]);
        }
        format!("{}\n\n{engine} conforms", render(&table))
    });
    Ok(())
}
