//! The commands of the README's tour, run as they are written there.

use std::path::Path;
use std::process::Command;

use crate::support::program;

#[test]
fn the_tour_of_the_readme_works_as_written() {
    run(&blocks().concat());
}

#[test]
fn the_network_to_play_with_of_the_readme_works_as_written() {
    run(blocks().iter().find(|block| block.contains("--dir play")).expect("the tour has one"));
}

/// The tour's blocks of commands.
fn blocks() -> Vec<&'static str> {
    let readme = include_str!("../../README.md");
    let tour = readme
        .split("## A tour")
        .nth(1)
        .and_then(|rest| rest.split("\n## ").next())
        .expect("the README has a tour");
    let blocks: Vec<&str> =
        tour.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    assert!(blocks.len() >= 3, "the tour must have at least 3 blocks of commands: {tour}");
    blocks
}

fn run(commands: &str) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let _cleanup = StopNetworks(folder.path());
    let output = shell(folder.path(), commands);
    let text = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "the tour ended with {}:\n{}",
        output.status,
        String::from_utf8_lossy(&text)
    );
}

/// Runs `script` in `folder`, stops at the first command that fails, and prints each command before
/// it runs.
fn shell(folder: &Path, script: &str) -> std::process::Output {
    let binaries = program().parent().expect("the program lies in a folder").display();
    let path = format!("{binaries}:{}", std::env::var("PATH").unwrap_or_default());
    let mut bash = Command::new("bash");
    bash.args(["-euxo", "pipefail", "-c", script])
        .current_dir(folder)
        .env("PATH", path)
        .env_remove("SYNOD_DIR");
    bash.output().expect("bash runs")
}

/// Stops the tour's networks if the test fails in the middle.
struct StopNetworks<'a>(&'a Path);

impl Drop for StopNetworks<'_> {
    fn drop(&mut self) {
        shell(
            self.0,
            "for dir in .synod/net votes finders play; do synod down --dir $dir || true; done",
        );
    }
}
