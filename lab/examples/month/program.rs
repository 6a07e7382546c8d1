//! Runs commands of `synod`, as people do.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use tokio::process::{Child, Command};

/// `synod` with the directory of a network.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    pub(crate) path: PathBuf,
    /// The network's directory.
    pub(crate) dir: PathBuf,
}

impl Program {
    /// Runs a command and returns its result. The error has the command, its exit code and what it
    /// said.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Result<Value, String> {
        self.run_by(&[], arguments).await
    }

    /// Like [`run`](Self::run), but through another program, such as `env NAME=VALUE`.
    pub(crate) async fn run_by(
        &self,
        runner: &[String],
        arguments: &[&str],
    ) -> Result<Value, String> {
        let mut command = self.command(runner, arguments);
        command.arg("--json").stdout(Stdio::piped()).stderr(Stdio::piped());
        let text = arguments.join(" ");
        let output = command
            .output()
            .await
            .map_err(|error| format!("`synod {text}` cannot be started: {error}"))?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let value: Value = serde_json::from_str(&stdout).unwrap_or_default();
        if output.status.success() && !value.is_null() {
            return Ok(value);
        }
        let error = &value["error"];
        let message = match error["message"].as_str() {
            Some(message) => [message, error["hint"].as_str().unwrap_or_default()].join("; "),
            None => format!("{stdout}{}", String::from_utf8_lossy(&output.stderr)),
        };
        Err(format!(
            "`synod {text}` failed ({}): {}",
            output.status,
            message.trim_end_matches("; ").trim()
        ))
    }

    /// Starts a command that runs until it is stopped. What it says on standard error goes to
    /// `net.log`.
    pub(crate) fn spawn(&self, arguments: &[&str], output: Stdio) -> Result<Child, String> {
        let mut command = self.command(&[], arguments);
        let log = File::options().create(true).append(true).open(self.dir.with_extension("log"));
        let log = log.map_err(|error| format!("the log of commands cannot be written: {error}"))?;
        command.arg("--json").stdout(output).stderr(log);
        command
            .spawn()
            .map_err(|error| format!("`synod {}` cannot be started: {error}", arguments.join(" ")))
    }

    fn command(&self, runner: &[String], arguments: &[&str]) -> Command {
        let path = self.path.as_path();
        let words: Vec<&Path> = runner.iter().map(Path::new).chain([path]).collect();
        let mut command = Command::new(words[0]);
        command
            .args(&words[1..])
            .args(arguments)
            .env("SYNOD_DIR", &self.dir)
            .env("NO_COLOR", "1")
            .stdin(Stdio::null());
        // Ctrl-C in a terminal reaches this process only, which then ends the others in order.
        command.process_group(0).kill_on_drop(true);
        command
    }
}
