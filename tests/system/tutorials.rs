//! Runs the commands of the README and of the tutorials as they are written, and compares their
//! output with what the pages show. `CONTRIBUTING.md` describes the form of such a page.

#[path = "tutorials/transcript.rs"]
mod transcript;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use self::transcript::{Ids, Step};
use crate::support::{PATIENCE, Running, program, synod_in};

/// The commands that change nothing. They are repeated until the network has the state shown.
const QUERIES: [&str; 13] = [
    "cat ",
    "synod block",
    "synod chain",
    "synod fault show",
    "synod find",
    "synod mempool",
    "synod overlay",
    "synod peers",
    "synod status",
    "synod tx list",
    "synod tx show",
    "synod wallet balance",
    "synod wallet utxos",
];
/// The time between two runs of a query.
const POLL: Duration = Duration::from_millis(200);

#[test]
fn the_example_of_the_readme_works_as_written() {
    follow(include_str!("../../README.md"));
}

#[test]
fn breaking_a_network_works_as_written() {
    follow(include_str!("../../docs/tutorials/break-a-network.md"));
}

#[test]
fn the_double_spend_works_as_written() {
    follow(include_str!("../../docs/tutorials/double-spend.md"));
}

#[test]
fn watching_gossip_works_as_written() {
    follow(include_str!("../../docs/tutorials/watch-gossip.md"));
}

#[test]
fn the_finney_attack_works_as_written() {
    follow(include_str!("../../docs/how-to/mount-a-finney-attack.md"));
}

#[test]
fn swapping_the_consensus_works_as_written() {
    follow(include_str!("../../docs/tutorials/swap-the-consensus.md"));
}

#[test]
fn finding_a_file_works_as_written() {
    follow(include_str!("../../docs/tutorials/find-a-file.md"));
}

#[test]
fn comparing_consensus_works_as_written() {
    follow(include_str!("../../docs/tutorials/compare-consensus.md"));
}

#[test]
fn writing_a_protocol_works_as_written() {
    follow(include_str!("../../docs/tutorials/write-a-protocol.md"));
}

fn follow(page: &str) {
    let steps = transcript::steps(page);
    assert!(steps.len() >= 3, "found only {} commands in `console` blocks", steps.len());
    let mut reader = Reader::new();
    for step in &steps {
        reader.take(step);
    }
}

/// Somebody who follows a page in an empty folder. Stops the networks there when dropped.
struct Reader {
    folder: TempDir,
    ids: Ids,
    /// The commands that end with `&`.
    background: Vec<Running>,
}

impl Reader {
    fn new() -> Self {
        Self {
            folder: tempfile::tempdir().expect("a temporary folder"),
            ids: Ids::default(),
            background: Vec::new(),
        }
    }

    fn take(&mut self, step: &Step) {
        for edit in &step.edits {
            let file = self.folder.path().join(edit.file);
            let text = fs::read_to_string(&file).expect("an earlier command has made the file");
            fs::write(file, edit.apply(&text)).expect("the file can be written");
        }
        let command = self.ids.replace_in(step.command);
        if let Some(line) = command.strip_prefix("synod ").and_then(|it| it.strip_suffix(" &")) {
            let mut job = bash(self.folder.path(), &format!("exec \"$PROGRAM\" {line}"));
            return self.background.push(Running(job.spawn().expect("bash runs")));
        }
        let is_query = QUERIES.iter().any(|query| command.starts_with(query));
        let begin = Instant::now();
        loop {
            let (has_succeeded, output) = shell(self.folder.path(), &command);
            match step.compare(has_succeeded, &output) {
                Ok(ids) => {
                    println!("$ {command}\n{output}");
                    self.ids.extend(ids);
                    return;
                }
                Err(difference) => assert!(
                    is_query && begin.elapsed() < PATIENCE,
                    "line {}: {difference}\n$ {command}\n{output}",
                    step.line
                ),
            }
            std::thread::sleep(POLL);
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let entries = fs::read_dir(self.folder.path()).into_iter().flatten().flatten();
        let default = self.folder.path().join(".synod/net");
        for dir in entries.map(|entry| entry.path()).chain([default]) {
            if dir.join("net.toml").exists() {
                synod_in(&dir, &["down"]);
            }
        }
    }
}

/// Runs a command in `folder`. Returns whether it succeeded, and all that it printed.
fn shell(folder: &Path, command: &str) -> (bool, String) {
    let script = format!("synod() {{ \"$PROGRAM\" \"$@\"; }}\nexec 2>&1\n{command}");
    let output = bash(folder, &script).output().expect("bash runs");
    // A reader's terminal has a bar in place of these lines, whose number depends on the machine.
    let text = String::from_utf8_lossy(&output.stdout);
    let shown = text.split_inclusive('\n').filter(|line| !line.starts_with("progress: "));
    (output.status.success(), shown.collect())
}

fn bash(folder: &Path, script: &str) -> Command {
    let mut command = Command::new("bash");
    command
        .args(["-o", "pipefail", "-c", script])
        .current_dir(folder)
        .env("PROGRAM", program())
        .env("NO_COLOR", "1")
        .env_remove("COLUMNS")
        .env_remove("SYNOD_DIR")
        .env_remove("SYNOD_PROTOCOL");
    command
}
