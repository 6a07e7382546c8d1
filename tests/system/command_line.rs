//! `synod up`, a payment and `synod down` on the command line, and commands that fail.

use serde_json::Value;

use crate::support::{Net, json, synod_in};

/// Also checks that all peers report the exact balance after the payment, and that the supply is
/// the sum of the genesis coins and the subsidies.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_survives_a_restart_of_the_network() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dir = folder.path().join("net");
    let _guard = DownOnDrop(dir.clone());
    let up = ["up", "--nodes", "5", "--block-time", "1s", "--detach", "--json"];
    json(&up, &synod_in(&dir, &up));

    let send = [
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "12.5", "--wait", "3", "--json",
    ];
    let sent = json(&send, &synod_in(&dir, &send));
    let id = sent["id"].as_str().expect("an id").to_owned();

    let balance = ["wallet", "balance", "bob", "--all", "--json"];
    let balances = json(&balance, &synod_in(&dir, &balance));
    let amounts: Vec<u64> = find_all(&balances, "balance");
    assert_eq!(amounts.len(), 5, "{balances}");
    // Bob has 1,000 coins in the genesis and receives 12.5.
    assert!(
        amounts.iter().all(|&amount| amount == (1_000 + 12) * 100_000_000 + 50_000_000),
        "{balances}"
    );

    let status = ["status", "--json"];
    let status = json(&status, &synod_in(&dir, &status));
    let supplies: Vec<u64> = find_all(&status, "supply");
    let heights: Vec<u64> = find_all(&status, "height");
    assert!(supplies.len() >= 5, "{status}");
    for (supply, height) in supplies.iter().zip(&heights) {
        assert_eq!(
            *supply,
            (5 * 1_000 + 50 * height) * 100_000_000,
            "the supply must be the sum of the genesis coins and the subsidies: {status}"
        );
    }

    let show = ["tx", "show", &id, "--json"];
    let shown = json(&show, &synod_in(&dir, &show));
    assert_eq!(shown["status"], "confirmed", "{shown}");

    // A second `up` in the same directory fails, because the network is running.
    let again = synod_in(&dir, &["up", "--detach", "--json"]);
    assert_eq!(again.status.code(), Some(4), "{again:?}");
    json(&["down"], &synod_in(&dir, &["down", "--json"]));

    // After `down`, `up` continues the same chain.
    json(&["up"], &synod_in(&dir, &["up", "--detach", "--json"]));
    let shown = json(&show, &synod_in(&dir, &show));
    assert_eq!(shown["status"], "confirmed", "{shown}");
    json(&["down"], &synod_in(&dir, &["down", "--json"]));
}

/// With `--json`, a failed command prints a single JSON object that has an error code and a
/// message. `lab/src/exit.rs` explains the exit codes.
#[tokio::test(flavor = "multi_thread")]
async fn failed_commands_have_an_exit_code_and_print_one_json_object() {
    let net = Net::up(2, |_| {}).await;
    let table: [(&[&str], i32); 8] = [
        (&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--nonsense"], 2),
        (&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "minus one"], 2),
        (&["tx", "send", "--from", "nobody", "--to", "bob", "--amount", "1"], 7),
        (&["tx", "send", "--from", "alice", "--to", "bob", "--amount", "20000000"], 7),
        (&["wallet", "new", "alice"], 7),
        (&["up", "--nodes", "9", "--detach"], 3),
        (&["logs", "peer77"], 2),
        (&["fault", "crash", "peer77"], 2),
    ];
    for (args, exit_code) in table {
        let output = net.synod(&[args, &["--json"]].concat());
        let text = [output.stdout.clone(), output.stderr.clone()].concat();
        let text = String::from_utf8_lossy(&text);
        assert_eq!(output.status.code(), Some(exit_code), "{args:?}: {text}");
        let value: Value = serde_json::from_str(&text)
            .unwrap_or_else(|error| panic!("{args:?} ({error}): {text}"));
        assert!(value["error"]["code"].is_string(), "{args:?}: {value}");
        assert!(value["error"]["message"].is_string(), "{args:?}: {value}");
    }
}

#[test]
fn man_pages_explain_commands_and_options() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let pages = folder.path().to_str().expect("a path in UTF-8");
    let written = synod_in(folder.path(), &["man-pages", pages]);
    assert!(written.status.success(), "{written:?}");
    for (page, option) in
        [("synod.1", "Exit codes"), ("synod-up.1", "block\\-time"), ("synod-tx-send.1", "amount")]
    {
        let text = std::fs::read_to_string(folder.path().join(page)).expect(page);
        assert!(text.contains(option), "{page} must explain {option}: {text}");
    }
    let missing = synod_in(folder.path(), &["man-pages", &format!("{pages}/missing")]);
    assert_eq!(missing.status.code(), Some(1), "{missing:?}");
}

/// Returns the numbers of all fields with this name, at any depth, in order.
fn find_all(value: &Value, name: &str) -> Vec<u64> {
    let mut found = Vec::new();
    collect(value, name, &mut found);
    found
}

fn collect(value: &Value, name: &str, found: &mut Vec<u64>) {
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                match field.as_u64() {
                    Some(number) if key == name => found.push(number),
                    _ => collect(field, name, found),
                }
            }
        }
        Value::Array(values) => values.iter().for_each(|value| collect(value, name, found)),
        _ => {}
    }
}

/// Stops the network in a directory when dropped.
struct DownOnDrop(std::path::PathBuf);

impl Drop for DownOnDrop {
    fn drop(&mut self) {
        synod_in(&self.0, &["down"]);
    }
}
