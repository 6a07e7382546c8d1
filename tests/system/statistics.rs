//! Checks that compared nothing fail, and intervals that show nothing confirm nothing.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::support::program;

/// The exit code and the standard output of a command.
fn synod(folder: &Path, command: &str) -> (Option<i32>, String) {
    let output = Command::new(program()).current_dir(folder).args(command.split(' ')).output();
    let output = output.expect("the program runs");
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn a_diff_check_passes_only_if_it_compared_what_it_was_given() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let run = |name: &str, repetitions: u32, span: &str, share: f64| {
        let text = format!(
            "name = '{name}'\nrepetitions = {repetitions}\n\
             attack = {{ kind = 'partition', tries = 20, share = {share} }}\n\
             axes = [{{ name = 'span', fields = ['span'], values = [{span}] }}]"
        );
        fs::write(folder.join("e.toml"), text).expect("the file can be written");
        assert_eq!(synod(folder, "run e.toml --jobs 1").0, Some(0), "{name}");
    };
    run("two", 2, "2", 0.3);
    run("spelt", 2, "2.0", 0.3);
    run("wider", 2, "2, 3", 0.3);
    run("emptied", 2, "2", 0.3);
    run("one", 1, "2", 0.3);
    run("other", 1, "2", 0.4);
    for file in fs::read_dir(folder.join("runs/emptied/latest/cells")).expect("there are runs") {
        fs::remove_file(file.expect("a run").path()).expect("a run can be removed");
    }
    for (before, after, code, says) in [
        ("two", "spelt", 0, "no significant change in 3 comparisons"),
        ("one", "one", 0, "no significant change in 3 comparisons"),
        ("two", "wider", 5, "not compared: cell 3: only the newer experiment has it"),
        ("two", "emptied", 5, "not compared: cell 2: 2 of 2 newer runs are missing"),
        ("one", "other", 5, "a test needs two runs on each side"),
    ] {
        let command = format!("diff runs/{before}/latest runs/{after}/latest");
        let (exit, text) = synod(folder, &format!("{command} --check"));
        assert!(exit == Some(code) && text.contains(says), "{command}: {exit:?}, {text}");
        assert_eq!(synod(folder, &command).0, Some(0), "{command}");
    }
}

#[test]
fn a_simulated_attack_with_too_few_runs_confirms_no_theory() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (attack, says) in [
        ("selfish-mining --share 0.3 --gamma 0.5 --runs 2 --blocks 10", "Undecided"),
        ("grinding --share 0.3 --variants 1 --runs 2 --blocks 2", "Undecided"),
        ("double-spend --share 0.1 --confirmations 6 --runs 5 --runs-max 5", "No cell could be"),
    ] {
        let command = format!("attack {attack} --sim");
        let (exit, text) = synod(folder.path(), &command);
        assert!(exit == Some(0) && text.contains(says), "{command}: {exit:?}, {text}");
        assert!(text.contains("untested") && !text.contains("as expected"), "{text}");
        let json = synod(folder.path(), &format!("{command} --json")).1;
        let report: Value = serde_json::from_str(&json).expect("the report is JSON");
        assert_eq!(report["is_as_expected"], false, "{command}");
        let end = |name: &str| report["cells"][0]["interval"][name].as_f64();
        assert!(end("low") >= Some(0.0) && end("high") <= Some(1.0), "{report}");
    }
}

#[test]
fn the_page_of_a_simulated_attack_is_the_report_of_experiments() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (attack, metric, cells) in [
        ("double-spend --share 0.2,0.3 -z 1,2 --runs 5 --runs-max 5", "attack_success", 4),
        ("double-spend --share 0.2 -z 1,6 --amount 9 --runs 5 --runs-max 5", "break_even", 2),
        ("double-spend --strategy partition --share 0.5 --span 2 --runs 5", "theory", 3),
        ("selfish-mining --share 0.3 --gamma 0,1 --runs 2 --blocks 10", "revenue_share", 2),
        ("grinding --share 0.3 --variants 1 --runs 2 --blocks 2", "revenue_theory", 2),
        ("censor notes.txt --nodes 20 --searches 3", "found", 6),
    ] {
        let command = format!("attack {attack} --sim --html page.html");
        assert_eq!(synod(folder.path(), &command).0, Some(0), "{command}");
        let page = fs::read_to_string(folder.path().join("page.html")).expect("it was written");
        assert!(page.contains("<svg") && page.contains("Every metric of every cell"), "{command}");
        let (_, data) = page.split_once("id=\"data\">").expect("the page has its summary");
        let (data, _) = data.split_once("</script>").expect("the script ends");
        let data: Value = serde_json::from_str(data).expect("the summary is JSON");
        let summary = &data[0][1];
        assert_eq!(summary["cells"].as_array().map(Vec::len), Some(cells), "{command}");
        let headline = summary["answer"]["headline"].as_array().expect("a list");
        assert!(headline.contains(&Value::from(metric)), "{command}: {headline:?}");
    }
}
