//! The option `--timeline` of `synod sim run` and `synod load`.

use std::fs;
use std::path::Path;
use std::process::Command;

use synod_localnet::description::settings::Consensus;

use crate::support::{Net, program};

#[test]
fn a_simulated_timeline_shows_an_outage_between_its_faults() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let scenario = "name = 'outage'
        peers = 4
        topology.kind = 'complete'
        links.delay = '10 ms'
        chain.engine = { kind = 'pbft', validators = 4 }
        load.rate = 20.0
        stop.time = '30 s'
        actions = [{ at = '5 s', do = 'cut', peers = [0, 1] }, { at = '10 s', do = 'reconnect' }]";
    fs::write(folder.path().join("outage.toml"), scenario).expect("a writable folder");
    let printed = synod(folder.path(), "sim run outage.toml --timeline t --explain");
    assert!(printed.contains("A slow commit took"), "{printed}");

    let seconds = seconds(folder.path());
    assert_eq!((&*seconds[5].faults, &*seconds[10].faults), ("cut", "reconnect"));
    assert!(seconds[4].committed > 0.0 && seconds[10..].iter().any(|it| it.committed > 60.0));
    assert!(seconds[6..10].iter().all(|second| second.committed == 0.0));
    let plot = fs::read_to_string(folder.path().join("t-latency.svg")).expect("it is written");
    assert!(plot.lines().any(|line| line == "reconnect"), "{plot}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_timeline_of_a_load_has_its_latencies() {
    let net = Net::up(4, |settings| settings.consensus = Consensus::of("pbft")).await;
    let dir = net.network.dir().display();
    synod(net.folder.path(), &format!("load --dir {dir} --rate 10 --duration 3s --timeline t"));
    let seconds = seconds(net.folder.path());
    assert!(seconds.iter().any(|second| second.has_latency));
    assert!(seconds.iter().all(|second| second.faults.is_empty()));
    assert!(net.folder.path().join("t-throughput.pdf").is_file());
}

/// Runs a command that must succeed, and returns its output.
fn synod(folder: &Path, line: &str) -> String {
    let mut command = Command::new(program());
    let output = command.current_dir(folder).args(line.split(' ')).output().expect("it starts");
    assert!(output.status.success(), "`{line}` failed: {output:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// A row of a timeline.
struct Second {
    committed: f64,
    has_latency: bool,
    faults: String,
}

fn seconds(folder: &Path) -> Vec<Second> {
    let text = fs::read_to_string(folder.join("t.csv")).expect("it is written");
    let second = |line: &str| {
        let cells = Vec::from_iter(line.split(','));
        Second {
            committed: cells[3].parse().expect("a rate"),
            has_latency: !cells[5].is_empty(),
            faults: cells[7].to_owned(),
        }
    };
    text.lines().skip(1).map(second).collect()
}
