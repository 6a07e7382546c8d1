//! `--protocol`: loads protocols that run in child processes, and reports their failures.

use std::env;
use std::ffi::OsString;
use std::panic::{self, AssertUnwindSafe};
use std::sync::OnceLock;

use synod_localnet::LocalnetError;
use synod_node_startup::StartError;
use synod_subprocess::Protocol;
use synod_subprocess::protocols::{ProtocolError, inherited, is_failure};

use crate::error::CommandError;
use crate::exit::Exit;

/// The variable that counts if no option is given. It has `;` between several commands.
pub(super) const VARIABLE: &str = "SYNOD_PROTOCOL";

/// Loads the protocols that the user has named. This comes before the command line is parsed,
/// because options such as `--consensus` accept their names.
pub(super) fn load(arguments: &[OsString]) -> Result<(), CommandError> {
    let text = |value: OsString| {
        value.into_string().map_err(|_| CommandError::usage("`--protocol`: expected UTF-8"))
    };
    let given = given(arguments);
    let commands = match inherited() {
        Some(commands) => commands,
        None if given.is_empty() => {
            let all = text(env::var_os(VARIABLE).unwrap_or_default())?;
            all.split(';').map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
        }
        None => given.into_iter().map(text).collect::<Result<_, _>>()?,
    };
    for command in commands {
        synod_subprocess::load(&command)
            .map_err(ProtocolError::Load)
            .map_err(LocalnetError::from)?;
    }
    Ok(())
}

/// Runs a command. If a protocol fails where no run reports that, as in a node, the failure becomes
/// the command's error.
pub(super) fn catch_failure(
    command: impl FnOnce() -> Result<Exit, CommandError>,
) -> Result<Exit, CommandError> {
    static FIRST: OnceLock<String> = OnceLock::new();
    if synod_subprocess::loaded().is_empty() {
        return command();
    }
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| match panic.payload().downcast_ref::<String>() {
        Some(reason) if is_failure(reason) => _ = FIRST.set(reason.clone()),
        Some(_) | None => print(panic),
    }));
    let result = panic::catch_unwind(AssertUnwindSafe(command));
    synod_subprocess::end_unused_children();
    match (result, FIRST.get()) {
        (Err(_) | Ok(Err(CommandError::Start(StartError::Internal))), Some(reason)) => {
            Err(LocalnetError::from(ProtocolError::Failed(reason.clone())).into())
        }
        (Err(panic), None) => panic::resume_unwind(panic),
        (Ok(result), _) => result,
    }
}

/// Refuses to take the default engine if the user has loaded a protocol, which would not run.
pub(super) fn check_default_engine() -> Result<(), CommandError> {
    let Some(name) = synod_subprocess::loaded().into_iter().map(Protocol::name).next() else {
        return Ok(());
    };
    Err(CommandError::usage(format!(
        "`{name}` is loaded, but no engine is chosen; add `--consensus {name}`, or name another"
    )))
}

/// The values of `--protocol`.
fn given(arguments: &[OsString]) -> Vec<OsString> {
    let mut values = Vec::new();
    let mut words = arguments.iter().skip(1).take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        if word == "--protocol" {
            // Without a value, the parser refuses the line.
            let is_value = |value: &&OsString| !value.as_encoded_bytes().starts_with(b"-");
            values.extend(words.next().filter(is_value).cloned());
        } else if let Some(value) = word.to_str().and_then(|it| it.strip_prefix("--protocol=")) {
            values.push(value.into());
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_counts_anywhere_before_the_end_of_the_options() {
        let line =
            "synod --protocol a.py find --protocol=b.py --protocol --json -- --protocol c.py";
        assert_eq!(given(&Vec::from_iter(line.split(' ').map(OsString::from))), ["a.py", "b.py"]);
    }
}
