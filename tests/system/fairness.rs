//! Comparisons favour no side and state what is true. Every file here is one that the first release
//! reads, too, so that `SYNOD_TEST_PROGRAM` shows that release's wrong results.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::support::program;

/// Runs the program in a folder with this file, which `FILE` stands for. Returns what it printed.
fn printed(file: &str, arguments: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("FILE"), file).expect("a writable folder");
    let output = Command::new(program())
        .current_dir(folder.path())
        .args(arguments)
        .output()
        .expect("the program runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the output is text")
}

fn summary_of(experiment: &str) -> Value {
    let output: Value =
        serde_json::from_str(&printed(experiment, &["run", "./FILE", "--json"])).expect("JSON");
    output["summary"].clone()
}

/// The mean of a metric in each cell.
fn means(summary: &Value, metric: &str) -> Vec<f64> {
    let cells = summary["cells"].as_array().expect("a list of cells");
    cells.iter().map(|cell| cell["figures"][metric]["mean"].as_f64().unwrap_or(0.0)).collect()
}

/// An experiment on linked peers. `scenario` has further lines of its scenario, and then the axes.
fn chains(name: &str, repetitions: u32, scenario: &str) -> String {
    format!(
        "name = '{name}'\nrepetitions = {repetitions}\nwarm-up = '60 s'\nduration = '120 \
         s'\nsettle = '30 s'\n[scenario]\nconfirmations = 1\ntopology.kind = \
         'complete'\n{scenario}"
    )
}

const ENGINES: &str = "[[axes]]\nname = 'engine'\n[[axes.cases]]\nname = \
                       'pow'\n[[axes.cases]]\nname = 'pbft'\nset.chain.engine = { kind = 'pbft', \
                       validators = 8 }";

#[test]
fn miners_with_the_last_numbers_lose_no_more_blocks_than_those_with_the_first() {
    let scenario = "peers = 16\ngossip.kind = 'flood'\nlinks = { delay = '50 ms', upload = '1 \
                    Mbit/s' }\nchain.block-time = '5 s'\nload = { rate = 0.5, outputs = 150 }";
    let rate = |miners: &str| {
        let summary =
            summary_of(&chains("order", 20, &format!("mining.miners = ['{miners}']\n{scenario}")));
        means(&summary, "stale_rate")[0]
    };
    let first = rate("0-3");
    let last = rate("12-15");
    assert!(first > 0.0 && (first / last).max(last / first) < 1.5, "{first} against {last}");
}

#[test]
fn work_takes_the_energy_of_a_real_network_and_votes_take_some() {
    let scenario = format!(
        "peers = 8\nlinks.delay = '50 ms'\nchain.block-time = '5 s'\nload.rate = 2.0\n{ENGINES}"
    );
    let experiment = format!("energy.hash-rate = 5e20\n{}", chains("energy", 2, &scenario));
    let joules = means(&summary_of(&experiment), "joules_per_payment");
    assert!(joules[0] > 1e9 && (0.1..100.0).contains(&joules[1]), "{joules:?}");
}

#[test]
fn validators_send_no_more_on_long_links_than_on_short_ones() {
    let scenario = "peers = 7\nchain.engine = { kind = 'pbft', validators = 7 }\nload = { rate = \
                    0.25, arrivals = 'constant' }\n[[axes]]\nname = 'delay'\nfields = \
                    ['links.delay']\nvalues = ['30 ms', '300 ms']";
    let messages = means(&summary_of(&chains("far", 2, scenario)), "messages_per_payment");
    assert!(messages[1] < 1.1 * messages[0], "{messages:?}");
}

#[test]
fn a_flood_that_ends_early_is_named() {
    let said = printed(
        "name = 'floods'\nrepetitions = 2\nsearch = { mode = 'flood', peers = 8000, queries = 5 }",
        &["run", "./FILE"],
    );
    assert!(said.contains("Floods end before they reach every node"), "{said}");
}

#[test]
fn a_double_spend_names_both_theories_and_the_safe_depth() {
    let arguments = [
        "attack",
        "double-spend",
        "--sim",
        "--share",
        "0.2",
        "--confirmations",
        "1",
        "--runs",
        "500",
    ];
    let said = printed("", &arguments).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        said.contains("NAKAMOTO")
            && said.contains("ROSENFELD")
            && said.contains("below 1 % from 8"),
        "{said}"
    );
}

#[test]
fn engines_are_compared_at_several_loads() {
    let preset: toml::Table =
        printed("", &["compare", "scaling", "--print"]).parse().expect("an experiment");
    let axes = preset["axes"].as_array().expect("a list of axes");
    let loads =
        axes.iter().find(|axis| axis["name"].as_str() == Some("load")).map(|axis| &axis["values"]);
    assert!(
        loads.and_then(toml::Value::as_array).is_some_and(|loads| loads.len() >= 2),
        "{loads:?}"
    );
}

#[test]
fn sizes_have_lotteries_of_their_own_and_a_name_has_none() {
    let scenario = "links.delay = '1 ms'\nchain.block-time = '2 s'\n";
    let sizes = format!("{scenario}[[axes]]\nname = 'peers'\nfields = ['peers']\nvalues = [4, 8]");
    let blocks = means(&summary_of(&chains("sizes", 3, &sizes)), "blocks_per_second");
    assert_ne!(blocks[0], blocks[1]);
    let stake = format!("{scenario}peers = 4\nchain.engine = {{ kind = 'pos', minters = 4 }}");
    let blocks = |name| means(&summary_of(&chains(name, 3, &stake)), "blocks_per_second");
    assert_eq!(blocks("one"), blocks("other"));
}

#[test]
fn an_index_server_leaves_like_every_peer() {
    let experiment = "name = 'servers'\nrepetitions = 3\n[search]\nmode = 'index'\npeers = \
                      50\nqueries = 200\n[[axes]]\nname = 'churn'\n[[axes.cases]]\nname = \
                      'short'\nset.churn = { sessions = '10 min', gaps = '10 min' }";
    let success = means(&summary_of(experiment), "success")[0];
    assert!((0.1..0.9).contains(&success), "{success}");
}

#[test]
fn throughput_is_what_was_carried() {
    let scenario = "peers = 4\nlinks.delay = '50 ms'\nchain = { block-time = '1 s', \
                    block-bytes-max = 4500 }\nload = { rate = 22.0, arrivals = 'constant' }";
    let experiment = chains("full", 3, scenario).replace("settle = '30 s'", "settle = '300 s'");
    let summary = summary_of(&experiment);
    let [carried, blocks, per_block] =
        ["payments_per_second", "blocks_per_second", "payments_per_block"]
            .map(|metric| means(&summary, metric)[0]);
    assert!(carried < 1.05 * blocks * per_block, "{carried} in {blocks} blocks of {per_block}");
}

/// A flood takes n² messages in a complete graph, and 3n with degree 4. A fit over both has neither
/// exponent.
#[test]
fn growth_is_fitted_within_one_topology() {
    let case = |peers: u32| {
        let topology =
            if peers > 10 { "kind = 'random-regular', degree = 4" } else { "kind = 'complete'" };
        format!(
            "[[axes.cases]]\nname = '{peers}'\nset = {{ peers = {peers}, topology = {{ {topology} \
             }} }}\n"
        )
    };
    let cases = [8, 10, 16, 32, 64].map(case).concat();
    let scenario = "peers = 4\nlinks.delay = '50 ms'\ngossip.kind = 'flood'\nchain.block-time = \
                    '5 s'\nload.rate = 2.0";
    let summary =
        summary_of(&chains("sizes", 2, &format!("{scenario}\n[[axes]]\nname = 'peers'\n{cases}")));
    let mut growths = summary["growths"].as_array().expect("a list").iter();
    let growth = growths
        .find(|growth| growth["metric"] == "messages_per_payment")
        .expect("messages are fitted");
    assert!(
        growth["exponent"].as_f64().is_some_and(|exponent| (exponent - 1.0).abs() < 0.1),
        "{growth}"
    );
}
