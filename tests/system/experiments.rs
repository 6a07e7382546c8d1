//! The commands `synod compare`, `run`, `report` and `diff`, and their JSON output.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::support::program;

fn synod(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(program()).current_dir(folder).args(arguments).output().expect("the program runs")
}

/// Returns everything that the program printed.
fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", text(output)))
}

/// The smallest comparison: two engines, four peers, one load, two seeds.
const SMALL: [&str; 10] = [
    "compare",
    "consensus",
    "--only",
    "peers=4",
    "--only",
    "engine=pow,pbft",
    "--only",
    "load=5",
    "--repetitions",
    "2",
];

#[test]
fn repeating_a_comparison_writes_identical_results() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = || json(&synod(folder.path(), &[&SMALL[..], &["--json"]].concat()));
    let first = run();
    let second = run();
    assert_eq!(first["interrupted"], false);
    let cells = first["summary"]["cells"].as_array().expect("a list of cells");
    assert_eq!(cells.len(), 2);
    // Proof of work waits for six blocks of five seconds, PBFT for a few link delays of 50 ms.
    let latency =
        |cell: usize| cells[cell]["figures"]["latency_p50"]["mean"].as_f64().expect("a latency");
    assert!(latency(0) > 10.0 && latency(1) < 2.0, "{first}");
    let folder_of =
        |run: &Value| folder.path().join(run["folder"].as_str().expect("a folder's path"));
    for name in ["records.csv", "records.jsonl", "traffic.csv", "payments.csv", "summary.json"] {
        let read = |run: &Value| fs::read(folder_of(run).join(name)).expect(name);
        assert_eq!(read(&first), read(&second), "{name}");
    }
    let page = fs::read_to_string(folder_of(&first).join("report.html")).expect("a readable file");
    assert!(page.contains("latency_p50") && page.contains("uPlot"));
    let paths =
        [&first, &second].map(|run| run["folder"].as_str().expect("a folder's path").to_owned());
    let diff = synod(folder.path(), &["diff", &paths[0], &paths[1], "--check"]);
    assert_eq!(diff.status.code(), Some(0), "{}", text(&diff));
    assert!(text(&diff).starts_with("no significant change in "), "{}", text(&diff));
    let both = synod(folder.path(), &["report", &paths[0], &paths[1], "--out", "both.html"]);
    assert_eq!(both.status.code(), Some(0), "{}", text(&both));
    assert!(folder.path().join("both.html").is_file());
}

#[test]
fn any_value_runs_and_the_terminal_answers_within_80_columns() {
    assert_answers_fit(&["engine=pow,pbft"]);
}

#[test]
fn the_answer_about_all_engines_fits_into_80_columns() {
    assert_answers_fit(&[]);
}

#[test]
fn a_refused_comparison_names_itself_and_no_line() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let output = synod(folder.path(), &["compare", "gossip", "--only", "load=0"]);
    let said = text(&output);
    assert_eq!(output.status.code(), Some(3), "{said}");
    assert!(said.contains("compare gossip --full --print") && !said.contains("column"), "{said}");
}

fn assert_answers_fit(engines: &[&str]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let compare = |what: &str, only: &[&str]| {
        let only = only.iter().flat_map(|only| ["--only", only]);
        let output = synod(
            folder.path(),
            &["compare", what, "--repetitions", "2"].into_iter().chain(only).collect::<Vec<_>>(),
        );
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        let widest =
            String::from_utf8_lossy(&output.stdout).lines().map(|line| line.chars().count()).max();
        assert!(widest <= Some(80), "{}", text(&output));
        text(&output).split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let said = compare("consensus", &[&["peers=10", "load=3"], engines].concat());
    assert!(said.contains("pow 29.0 ± ") && said.contains("pbft 215 ± "), "{said}");
    let opening = said.find("10 simulated nodes; network wan; 3 tx/s");
    assert!(opening.is_some() && opening < said.find("ENGINE"), "{said}");
    let page = fs::read_to_string(folder.path().join("runs/consensus/latest/report.html"))
        .expect("a report");
    assert!(
        page.contains("synod compare consensus --only peers=10 --only load=3")
            && ["Antminer", "2n(n − 1)", "network lan, world"].iter().all(|it| page.contains(it))
    );
    compare("gossip", &["peers=8"]);
    compare("double-spend", &["share=0.1", "confirmations=1,2"]);
    let details = synod(folder.path(), &["report", "runs/double-spend/latest", "--details"]);
    let said = Vec::from_iter(text(&details).split_whitespace()).join(" ");
    assert!(said.contains("below 1 % from 4 confirmations (Nakamoto: 4)"), "{said}");
}

#[test]
fn a_report_plots_one_metric_against_another_and_says_what_a_commit_waited_for() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let experiment = "name = 'curve'
        repetitions = 1
        warm-up = '2 s'
        duration = '3 s'
        settle = '2 s'
        explain = true
        plots = ['client_latency_p50 against payments_per_second']
        axes = [{ name = 'load', fields = ['load.rate'], values = [5.0, 20.0] }]
        [scenario]
        peers = 4
        topology.kind = 'complete'
        links = { regions = 'aws', locations = ['us-east-1', 'ap-northeast-1'] }
        chain.engine.kind = 'jolteon'";
    fs::write(folder.path().join("curve.toml"), experiment).expect("a writable folder");
    let output = synod(folder.path(), &["run", "curve.toml"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let page = fs::read_to_string(folder.path().join("runs/curve/latest/report.html"));
    let page = page.expect("a report");
    for part in
        ["latency against throughput", "A slow commit", "for vote from p", "northeast-1) to"]
    {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
fn real_nodes_accept_every_engine_of_their_comparison() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let short = [
        "--full",
        "--only",
        "network=wan",
        "--only",
        "load=5",
        "--only",
        "peers=4",
        "--only",
        "warm-up=1s",
        "--only",
        "duration=2s",
        "--only",
        "settle=1s",
    ];
    let output = synod(
        folder.path(),
        &[&["compare", "consensus", "--real", "--repetitions", "1"], &short[..]].concat(),
    );
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
}

#[test]
fn real_nodes_relay_compact_blocks_and_their_report_has_the_simulated_figures() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = "compare consensus --real --json --repetitions 1 --only consensus=pow \
                --only load=20 --only chain.block-time=500ms --only warm-up=3s --only duration=10s";
    let summary = &json(&synod(folder.path(), &Vec::from_iter(line.split(' '))))["summary"];
    let bytes = |source: &str| summary["cells"][0][source]["bytes_per_payment"]["mean"].as_f64();
    let ratio = bytes("figures").zip(bytes("simulated")).map(|(real, simulated)| real / simulated);
    assert!(ratio.is_some_and(|ratio| (0.75..1.25).contains(&ratio)), "{summary}");
    let traffic = fs::read_to_string(folder.path().join("runs/consensus-real/latest/traffic.csv"));
    let traffic = traffic.expect("a readable file");
    assert!(traffic.contains("compact_block") && !traffic.contains("push_block"), "{traffic}");
}

/// Nodes that wait for a core put more transactions into a block, so this needs an idle machine.
#[test]
fn real_and_simulated_chains_grow_alike_and_both_have_a_bill() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = "compare consensus --real --json --repetitions 1 --only load=20 \
                --only consensus=pow,raft,pbft,jolteon --only chain.block-time=1s \
                --only load.arrivals=constant --only warm-up=5s --only duration=30s";
    let summary = &json(&synod(folder.path(), &Vec::from_iter(line.split_whitespace())))["summary"];
    for cell in summary["cells"].as_array().expect("a list") {
        let [real, simulated] = ["figures", "simulated"]
            .map(|source| cell[source]["chain_bytes_per_payment"]["mean"].as_f64().expect(source));
        println!("{}: {real:.0} B real, {simulated:.0} B simulated", cell["values"]);
        assert!((simulated / real - 1.0).abs() <= 0.1);
        assert!(cell["figures"]["resource_cost"]["mean"].is_f64());
    }
}

#[test]
fn lotteries_have_compact_blocks_unless_a_chosen_gossip_cannot_relay_them() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (gossip, is_compact) in [("gossip=mesh,flood", true), ("gossip=mesh,chord", false)] {
        let output = synod(folder.path(), &[&SMALL[..], &["--only", gossip, "--print"]].concat());
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        assert_eq!(text(&output).contains("compact"), is_compact, "{gossip}");
    }
}

#[test]
fn a_simulated_run_draws_how_a_block_spread() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (file, start) in [("block.svg", "<svg"), ("block.pdf", "%PDF-")] {
        let output = synod(folder.path(), &["sim", "run", "pow-small", "--spread", file]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        assert!(
            fs::read(folder.path().join(file)).expect(file).starts_with(start.as_bytes()),
            "{file}"
        );
    }
}

#[test]
fn gaspers_window_holds_whole_epochs_at_any_slot_time_unless_the_user_has_set_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let warns = |more: &str| {
        let line = format!(
            "compare consensus --repetitions 1 --only consensus=gasper --only nodes=4 \
             --only load=1 --only chain.block-time=7s{more}"
        );
        let output = synod(folder.path(), &Vec::from_iter(line.split(' ')));
        assert!(output.status.success(), "{output:?}");
        text(&output).contains("The window is too short")
    };
    assert_eq!([warns(""), warns(" --only duration=30s")], [false, true]);
}

#[test]
fn an_interrupted_experiment_can_be_resumed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let printed = synod(folder.path(), &[&SMALL[..], &["--print"]].concat());
    assert_eq!(printed.status.code(), Some(0), "{}", text(&printed));
    let experiment = String::from_utf8(printed.stdout)
        .expect("UTF-8 text")
        .replace("name = \"consensus\"", "name = \"mine\"");
    let experiment = experiment.replace("repetitions = 2", "repetitions = 200");
    fs::write(folder.path().join("mine.toml"), &experiment).expect("a writable folder");
    let mut child = Command::new(program())
        .current_dir(folder.path())
        .args(["run", "mine.toml", "--jobs", "1"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("the program runs");
    // This folder has one file per finished run.
    let cells = folder.path().join("runs/mine/latest/cells");
    let count_finished = || fs::read_dir(&cells).map_or(0, Iterator::count);
    let deadline = Instant::now() + Duration::from_secs(60);
    while count_finished() < 2 {
        assert!(Instant::now() < deadline, "fewer than 2 runs ended within 60 s");
        std::thread::sleep(Duration::from_millis(20));
    }
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("a running process");
    assert_eq!(
        child.wait().expect("an exit status").code(),
        Some(8),
        "expected the exit code of an interruption"
    );
    let finished = count_finished();
    assert!(
        (2..400).contains(&finished),
        "expected an interruption before the last of 400 runs, got {finished} runs"
    );
    assert!(
        folder.path().join("runs/mine/latest/report.html").is_file(),
        "an interrupted experiment must have a report, too"
    );
    // Three repetitions suffice to check that the experiment continues.
    let file = folder.path().join("runs/mine/latest/experiment.toml");
    let shorter = fs::read_to_string(&file)
        .expect("a readable file")
        .replace("repetitions = 200", "repetitions = 3");
    fs::write(&file, shorter).expect("a writable folder");
    let resumed = synod(folder.path(), &["run", "--resume", "runs/mine/latest", "--json"]);
    assert_eq!(resumed.status.code(), Some(0), "{}", text(&resumed));
    assert_eq!(json(&resumed)["summary"]["cells"][1]["runs"], 3);
}

#[test]
fn every_command_refuses_an_edited_experiment_and_accepts_a_larger_one() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let latest = "runs/double-spend/latest";
    let first = "compare double-spend --only share=0.1 --only confirmations=2 --only engine=pow \
                 --only attack.tries=20";
    let first: Vec<&str> = first.split(' ').chain(["--repetitions", "2"]).collect();
    let output = synod(folder.path(), &first);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let file = folder.path().join(latest).join("experiment.toml");
    let original = fs::read_to_string(&file).expect("a readable file");
    let edited = original.replace("[attack]", "[attack]\ndelay = 0.5");
    fs::write(&file, edited).expect("a writable folder");
    let commands: [&[&str]; 6] = [
        &["run", "--resume", latest],
        &["run", "--resume", latest, "--part", "1/2"],
        &["run", "--resume", latest, "--on", "slurm"],
        &["report", latest],
        &["report", latest, "--record-pages"],
        &["diff", latest, latest],
    ];
    for arguments in commands {
        let output = synod(folder.path(), arguments);
        assert_eq!(output.status.code(), Some(3), "{arguments:?}: {}", text(&output));
        assert!(text(&output).contains("`attack.delay` was 0.0"), "{}", text(&output));
    }
    let larger = original.replace("values = [2]", "values = [1, 2]");
    fs::write(&file, larger).expect("a writable folder");
    let summary = &json(&synod(folder.path(), &["run", "--resume", latest, "--json"]))["summary"];
    assert_eq!(summary["cells"].as_array().map(Vec::len), Some(2), "{summary}");
    assert_eq!(summary["answer"]["command"], "synod run experiment.toml");
}

#[test]
fn an_edited_notebook_stays_when_the_report_is_written_again() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let experiment = "name = 'mine'\nrepetitions = 1\nattack.tries = 5";
    fs::write(folder.path().join("mine.toml"), experiment).expect("a writable folder");
    assert!(synod(folder.path(), &["run", "mine.toml"]).status.success());
    let notebook = folder.path().join("runs/mine/latest/notebook.ipynb");
    assert!(notebook.is_file());
    fs::write(&notebook, "my analysis").expect("a writable folder");
    assert!(synod(folder.path(), &["report", "runs/mine/latest"]).status.success());
    assert_eq!(fs::read_to_string(notebook).expect("a readable file"), "my analysis");
}

#[test]
fn another_build_reports_an_experiment_but_adds_nothing_to_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let latest = "runs/mine/latest";
    let experiment = "name = 'mine'\nrepetitions = 1\nattack.tries = 5";
    fs::write(folder.path().join("mine.toml"), experiment).expect("a writable folder");
    let output = synod(folder.path(), &["run", "mine.toml"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let replace = |name: &str, old: &str, new: &str| {
        let file = folder.path().join(latest).join(name);
        let before = fs::read_to_string(&file).expect("a readable file");
        assert!(before.contains(old), "{name} lacks `{old}`");
        fs::write(file, before.replace(old, new)).expect("a writable folder");
    };
    // That build has the same version and commit.
    replace("manifest.json", r#""program": ""#, r#""program": "0"#);
    replace("cells/0000-1.json", r#""program":""#, r#""program":"0"#);
    let commands: [&[&str]; 2] = [&["report", latest], &["run", "--resume", latest]];
    for arguments in commands {
        let output = synod(folder.path(), arguments);
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output));
    }
    replace("experiment.toml", "repetitions = 1", "repetitions = 2");
    let commands: [&[&str]; 4] = [
        &["run", "--resume", latest],
        &["run", "--resume", latest, "--part", "2/2"],
        &["run", "--resume", latest, "--on", "slurm"],
        &["report", latest, "--record-pages"],
    ];
    for arguments in commands {
        let output = synod(folder.path(), arguments);
        assert_eq!(output.status.code(), Some(3), "{arguments:?}: {}", text(&output));
        assert!(text(&output).contains("another build"), "{}", text(&output));
    }
    assert!(!folder.path().join(latest).join("cells/0000-2.json").exists());
}

#[test]
fn errors_name_the_position_or_the_expected_values() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("bad.toml"), "name = \"bad\"\nwarm = 3\n")
        .expect("a writable folder");
    let cases: [(&[&str], i32, &str); 6] = [
        (&["run", "bad.toml"], 3, "bad.toml: line 2, column 1: unknown field `warm`"),
        (&["run", "none.toml"], 1, "none.toml"),
        (&["run"], 2, "required"),
        (
            &["compare", "consensus", "--only", "engine=paxos"],
            3,
            "pow, pos, pbft, raft, tendermint, slots, simplex, jolteon, hotstuff, bullshark, \
             mysticeti, snowman, gasper, got paxos",
        ),
        (&["report", "."], 3, "no experiment was run here"),
        (&["diff", ".", "."], 3, "no experiment was run here"),
    ];
    for (arguments, code, expected) in cases {
        let output = synod(folder.path(), arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {}", text(&output));
        assert!(text(&output).contains(expected), "{arguments:?}: {}", text(&output));
    }
}

/// Runs the same search queries on real peers and in the simulator. With an index, a query costs
/// one hop and two messages in both.
#[test]
fn real_and_simulated_peers_answer_the_same_queries() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let experiment = r#"
        name = "both"
        repetitions = 1
        search = { queries = 40, peers = 8 }
        [[axes]]
        name = "mode"
        fields = ["mode"]
        values = ["chord", "flood", "index"]
    "#;
    fs::write(folder.path().join("both.toml"), experiment).expect("a writable folder");
    let run = |options: &[&str]| {
        let output = synod(folder.path(), &[&["run", "both.toml", "--json"], options].concat());
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        json(&output)
    };
    let real = run(&["--real"]);
    let simulated = run(&[]);
    for cell in 0..3 {
        let figure = |run: &Value, name: &str| {
            let figure = &run["summary"]["cells"][cell]["figures"][name]["mean"];
            figure.as_f64().unwrap_or_else(|| panic!("no {name} in {run}"))
        };
        assert_eq!(figure(&real, "asked"), figure(&simulated, "asked"), "cell {cell}");
        // On a busy machine, single queries may time out.
        assert!(
            figure(&real, "success") > 0.9 && figure(&simulated, "success") > 0.9,
            "cell {cell}: {real}"
        );
        assert!(figure(&real, "latency_p99") < 5.0 && figure(&real, "memory_peak") > 1e6);
    }
    let index_figure =
        |run: &Value, name: &str| run["summary"]["cells"][2]["figures"][name]["mean"].as_f64();
    for run in [&real, &simulated] {
        assert_eq!(index_figure(run, "hops"), Some(1.0));
        // The server is asked, and then one to three holders.
        let messages = index_figure(run, "messages_per_question");
        assert!(messages.is_some_and(|it| (4.0..=8.0).contains(&it)), "{messages:?}");
    }
    let logs =
        folder.path().join(real["folder"].as_str().expect("a folder's path")).join("logs/0000-1");
    assert_eq!(
        fs::read_dir(logs).expect("a folder of logs").count(),
        8,
        "expected one log per peer"
    );
}

#[test]
fn a_small_grid_is_printed_whole_and_names_the_cells_that_confirmed_nothing() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let said = |line: &str| text(&synod(folder.path(), &Vec::from_iter(line.split(' '))));
    let answer = said(
        "compare consensus --repetitions 1 --only consensus=pbft,raft --only nodes=4 \
         --only load=1 --only crashed=0,1,2",
    );
    assert!(answer.contains("No transaction was confirmed with crashed 2."), "{answer}");
    assert!((0..3).all(|crashed| answer.contains(&format!("\nraft    {crashed} "))), "{answer}");
    let details = said("report runs/consensus/latest --details");
    assert!(details.contains("\nWith Raft: "), "{details}");
}

#[test]
fn a_comparison_with_a_plugin_says_that_it_has_no_replicas() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let answer = |modes: &str| {
        let line = format!(
            "compare search --json --repetitions 1 --only mode={modes} --only nodes=8 \
             --only churn=none --only search.queries=10"
        );
        json(&synod(folder.path(), &Vec::from_iter(line.split(' '))))["summary"]["answer"].clone()
    };
    let is_warned = |answer: &serde_json::Value| {
        answer["opening"]["cautions"].to_string().contains("one unsigned copy")
    };
    assert!(is_warned(&answer("chord,pastry")));
    assert!(!is_warned(&answer("chord")));
    let alone = answer("pastry");
    assert!(!is_warned(&alone) && !alone["assumptions"].to_string().contains("replicas = 3"));
}

#[test]
fn an_axis_that_is_set_twice_is_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (options, is_refused) in [
        ("--only network=lan --only delay=10ms", true),
        ("--only links.loss=0 --only links.loss=0.1", true),
        ("--only nodes=4 --only delay=10ms", false),
    ] {
        let line = format!("compare consensus --print {options}");
        let output = synod(folder.path(), &Vec::from_iter(line.split(' ')));
        assert_eq!(output.status.success(), !is_refused, "{output:?}");
        assert_eq!(text(&output).contains("one `--only`"), is_refused, "{output:?}");
    }
}

#[test]
fn growth_is_not_fitted_over_small_networks_that_gossip_their_transactions() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = "compare consensus --json --repetitions 2 --only consensus=raft,tendermint \
                --only nodes=4,5,6 --only load=1";
    let output = json(&synod(folder.path(), &Vec::from_iter(line.split(' '))));
    let growths = output["summary"]["growths"].as_array().expect("a list");
    let is_fitted = |engine: &str| {
        growths.iter().any(|growth| {
            let at = growth["at"].as_array().expect("a list of labels");
            growth["metric"] == "bytes_per_payment" && at.contains(&engine.into())
        })
    };
    assert!(is_fitted("raft"));
    assert!(!is_fitted("tendermint"));
}
