//! Executes the page's commands on a real network by running the command line, so that the line
//! that the page shows is the one that did it. No shell is involved.

use std::ffi::OsString;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use synod_attacks::script::Strategy;
use synod_dht::OverlayKind;
use synod_dht::search::Question;
use synod_localnet::description::{NodeId, behaviours};
use synod_localnet::export;
use synod_machine::Bytes;
use synod_peer::observation::{ShortId, short_id};
use synod_sim::model::Span;
use synod_subprocess::protocols;

use super::follow::Merged;
use super::{RealNetwork, lock, modes};
use crate::command::{Command, actions_text};
use crate::paths::Path;
use crate::record::{Note, Search};

/// How long the messages of a search are watched after its result. A flood goes on after the first
/// hit.
const SEARCH_TAIL_MS: f64 = 150.0;
/// A message counts as lost if all nodes have reported this far beyond the search without it.
const LOST_AFTER_MS: f64 = 2_000.0;
/// The longest wait for those reports. On a busy machine they come many seconds late.
const MERGE_WAIT_MAX: Duration = Duration::from_secs(30);

/// When it is dropped, the commands that still run are stopped as by Ctrl-C, and clean up.
pub(super) struct StopCommands<'a>(pub(super) &'a RealNetwork);

impl Drop for StopCommands<'_> {
    fn drop(&mut self) {
        for id in lock(&self.0.running).iter() {
            // It may just have ended.
            let _ = kill(Pid::from_raw(id.cast_signed()), Signal::SIGTERM);
        }
    }
}

impl RealNetwork {
    /// Executes a command to its end. Returns the id of the transaction that it has made, if any.
    pub(crate) async fn execute(
        self: Arc<Self>,
        mut command: Command,
    ) -> Result<Option<ShortId>, String> {
        let network = self.network();
        for node in command.nodes_mut() {
            *node = self.numbering.index(*node).ok_or("the network has no such node")?.0;
        }
        command.check(network.nodes().index_end())?;
        let name = |node: usize| network.nodes()[NodeId(node)].name.clone();
        let arguments = arguments(
            &command,
            &command.nodes().iter().map(|node| name(*node)).collect::<Vec<_>>().join(","),
            !network.validators().is_empty(),
        )?;
        let text = command.text(name);
        let line = Some((self.command_line)(&arguments));
        let time_ms = self.now_ms();
        let action = actions_text(&command.actions(Span::from_millis(time_ms as u64)));
        let note = || {
            // A button must not wait for nodes, which it may just have paused.
            let scenario = export::from_files(&self.network()).ok().map(|it| it.to_toml());
            let (text, line, action) = (text.clone(), line.clone(), action.clone());
            Note::Command { text, line, action, scenario }
        };
        // These take a while, and the page shows them meanwhile. Others are shown if they have
        // worked.
        let takes_long = matches!(command, Command::Attack { .. } | Command::Search { .. });
        if takes_long {
            self.note(&note());
        }
        if let Command::Search { node, words } = &command {
            return self
                .search(self.numbering.number(NodeId(*node)), words, &arguments)
                .await
                .map(|()| None);
        }
        let answer = self.run(&arguments).await?;
        if !takes_long {
            self.feed.note(time_ms, &note());
        }
        let id = answer["id"].as_str().and_then(|id| id.parse::<Bytes<32>>().ok()).map(short_id);
        if let (Command::Pay { node, .. }, Some(id)) = (&command, id) {
            lock(&self.followed).on_own(id, self.numbering.number(NodeId(*node)));
        }
        Ok(id)
    }

    /// What `synod scenario export` writes.
    pub(crate) async fn scenario(&self) -> Result<String, String> {
        export::run(&self.network())
            .await
            .map(|export| export.to_toml())
            .map_err(|error| error.to_string())
    }

    /// Runs the program, and returns its JSON.
    async fn run(&self, arguments: &[OsString]) -> Result<Value, String> {
        let mut process = tokio::process::Command::new(&self.program);
        protocols::pass_to(process.as_std_mut());
        process
            .arg("--json")
            .arg("--dir")
            .arg(self.network().dir())
            .args(arguments)
            .stdin(Stdio::null());
        let io_error = |error| format!("{}: {error}", self.program.display());
        let child =
            process.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(io_error)?;
        let id = child.id();
        lock(&self.running).extend(id);
        let output = child.wait_with_output().await;
        lock(&self.running).retain(|other| Some(*other) != id);
        let output = output.map_err(io_error)?;
        // The result is the last value; those before it report progress.
        let last = |bytes: &[u8]| {
            serde_json::Deserializer::from_slice(bytes)
                .into_iter::<Value>()
                .map_while(Result::ok)
                .last()
        };
        let answer = last(&output.stdout).or_else(|| last(&output.stderr)).unwrap_or_default();
        match (answer["error"]["message"].as_str(), answer["error"]["hint"].as_str()) {
            (Some(message), Some(hint)) => Err(format!("{message}; {hint}")),
            (Some(message), None) => Err(message.to_owned()),
            (None, _) if answer.is_null() => {
                Err(format!("the command has failed: {}", output.status))
            }
            (None, _) => Ok(answer),
        }
    }

    /// Searches by one mode after the other, and watches the messages of each.
    async fn search(&self, node: usize, words: &str, arguments: &[OsString]) -> Result<(), String> {
        let question = Question::words(words).map_err(|error| error.to_string())?;
        let modes: Vec<OverlayKind> = modes(&self.network()).collect();
        if modes.is_empty() {
            return Err(
                "this network has no overlays; start one with `synod up --dht all --search all`"
                    .to_owned(),
            );
        }
        let _searching = self.searching.lock().await;
        for mode in modes {
            let path = Path::new(node, mode, &question);
            let key = path.key;
            *lock(&self.path) = Some((self.now_ms(), path));
            self.note(&Note::Searching { node, words: words.to_owned(), mode: mode.label() });
            let mut arguments = arguments.to_vec();
            arguments.insert(1, format!("--mode={}", mode.node_name()).into());
            let answer = self.run(&arguments).await;
            let ended_ms = self.now_ms() + SEARCH_TAIL_MS;
            let mut merged = self.merged.subscribe();
            let sent = answer
                .as_ref()
                .ok()
                .and_then(|answer| answer["modes"][0]["messages"].as_u64())
                .unwrap_or(0);
            let has_all =
                || lock(&self.path).as_ref().is_some_and(|(_, path)| path.messages >= sent);
            let is_over = |merged: &Merged| {
                (merged.until_ms > ended_ms && has_all())
                    || merged.complete_ms > ended_ms + LOST_AFTER_MS
            };
            // Nothing is merged once the last page has closed.
            let _ = tokio::time::timeout(MERGE_WAIT_MAX, merged.wait_for(is_over)).await;
            let path = lock(&self.path).take().map(|(_, path)| path.hops).unwrap_or_default();
            let result = answer.as_ref().map_or(&Value::Null, |answer| &answer["modes"][0]);
            let failure = result["failure"].as_str().map(str::to_owned);
            let hits = result["hits"].as_array().into_iter().flatten();
            self.note(&Note::Search(Search {
                node,
                words: words.to_owned(),
                mode: mode.label(),
                key,
                holders: hits.filter_map(|hit| self.number_of(hit["holder"].as_str()?)).collect(),
                failure: failure.or_else(|| answer.as_ref().err().cloned()),
                hops: result["hops"].as_u64().map(|hops| hops as u32),
                messages: sent,
                latency_ms: result["latency_us"].as_f64().unwrap_or_default() / 1_000.0,
                path,
            }));
            answer?;
        }
        Ok(())
    }
}

/// The arguments of `synod` for a command on these nodes. Text from the page is never an argument's
/// beginning, where it could be taken for an option. An engine's name has been checked.
fn arguments(
    command: &Command,
    peers: &str,
    has_validators: bool,
) -> Result<Vec<OsString>, String> {
    let fault = |name: &str, rest: &[String]| {
        [&["fault".to_owned(), name.to_owned(), peers.to_owned()], rest].concat()
    };
    let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let arguments = match command {
        Command::Attack { strategy, share, confirmations, tries } => {
            let mut options = format!("--runs {tries}");
            // Twins would halt the network. Other attacks act on the one that the page shows.
            if strategy != Strategy::TWINS.name {
                options += &format!(" --in-place --confirmations {confirmations}");
            }
            if !has_validators {
                options += &format!(" --share {share}");
            }
            [words("attack double-spend"), vec![format!("--strategy={strategy}")], words(&options)]
                .concat()
        }
        Command::Behave { behaviour, .. } => {
            fault("turn", &[behaviours::name(*behaviour).to_owned()])
        }
        Command::Cut { .. } => fault("partition", &[]),
        Command::Delay { delay_ms, .. } => fault("delay", &[format!("{delay_ms}ms")]),
        Command::Devnet { order } => order.arguments(peers),
        Command::Heal => words("fault heal"),
        Command::Kill { .. } => fault("crash", &[]),
        Command::Link { cut: true, .. } => fault("link", &words("--cut")),
        Command::Link { delay_ms, loss, .. } => {
            fault("link", &words(&format!("--delay {delay_ms}ms --loss {loss}")))
        }
        Command::Lose { loss, .. } => fault("loss", &[loss.to_string()]),
        Command::Pace { .. } => return Err("a real network runs in real time".to_owned()),
        Command::Pause { .. } => fault("pause", &[]),
        Command::Pay { from, to, amount, .. } => {
            let options = [("from", &**from), ("to", to), ("amount", amount), ("peer", peers)];
            [words("tx send"), options.map(|(name, value)| format!("--{name}={value}")).into()]
                .concat()
        }
        Command::Restart { .. } => fault("restart", &[]),
        Command::Resume { .. } => fault("resume", &[]),
        Command::Switch { engine } => vec!["switch".to_owned(), engine.clone()],
        Command::Search { words: text, .. } => {
            [words(&format!("find --peer {peers} --no-fetch --")), vec![text.clone()]].concat()
        }
    };
    Ok(arguments.into_iter().map(OsString::from).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_the_page_is_one_value_and_no_option() {
        let pay = Command::Pay {
            node: 0,
            from: "a --dir /".into(),
            to: "--help".into(),
            amount: "1".into(),
        };
        let expected =
            ["tx", "send", "--from=a --dir /", "--to=--help", "--amount=1", "--peer=peer1"];
        assert_eq!(arguments(&pay, "peer1", false), Ok(expected.map(OsString::from).into()));
        let search = Command::Search { node: 0, words: "--out x".into() };
        let expected = ["find", "--peer", "peer1", "--no-fetch", "--", "--out x"];
        assert_eq!(arguments(&search, "peer1", false), Ok(expected.map(OsString::from).into()));
    }
}
