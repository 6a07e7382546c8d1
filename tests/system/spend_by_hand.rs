//! A double spend with `tx sign` and `tx submit`, and what `tx show` says of both transactions.

use std::fs;
use std::process::{Command, Output};
use std::time::Duration;

use serde_json::{Value, json};
use synod_localnet::description::settings::Consensus;

use crate::outside::{list, text};
use crate::support::{Net, program, wait};

#[tokio::test(flavor = "multi_thread")]
async fn under_proof_of_work_a_confirmed_transaction_is_reversed() {
    let net = Net::up(5, |settings| settings.block_time = Duration::from_millis(500)).await;
    let (honest, back) = sign_both(&net);
    run(&net, "fault partition peer1,peer2|rest");

    let receipt = run(&net, "tx submit honest.tx --peer peer1 --wait 1");
    assert_eq!((&receipt["id"], text(&receipt["status"])), (&honest["id"], "confirmed"));
    wait_for_outcome(&net, "honest.tx --peer peer1", "confirmed").await;
    wait("Bob to have the coins", async || balance(&net, "peer1") == 1_005).await;
    run(&net, "fault rest peer1,peer2");
    run(&net, "tx submit back.tx --peer peer5 --wait 6");
    // Bob's side mines again once it is healed, and must not catch up.
    wait("Alice's side to be far ahead", async || {
        net.status(4).await.height.0 > net.status(0).await.height.0 + 5
    })
    .await;
    wait("the sides to disagree", async || {
        let shown = run(&net, "tx show honest.tx");
        let bobs_node = &shown["other_nodes"][0];
        shown["outcome"] == "conflicted"
            && bobs_node["peer"] == "peer1"
            && bobs_node["status"] == "confirmed"
    })
    .await;

    run(&net, "fault heal");
    // Alice's side has never followed Bob's block, and finds the conflict in its chain.
    for (subject, outcome) in [
        ("honest.tx --peer peer1", "reversed"),
        ("honest.tx --peer peer5", "conflicted"),
        ("honest.tx", "reversed"),
        (&text(&honest["id"])[..12], "reversed"),
    ] {
        let shown = wait_for_outcome(&net, subject, outcome).await;
        assert_eq!(shown["status"], "conflicted", "{shown:#}");
        assert_eq!(shown["conflict"]["id"], back["id"], "{shown:#}");
        assert_eq!(shown["conflict"]["utxo"], honest["spends"][0], "{shown:#}");
    }
    wait_for_outcome(&net, "back.tx --peer peer1", "confirmed").await;
    assert_eq!(balance(&net, "peer1"), 1_000);
    let printed = print(&net, "tx show honest.tx --peer peer1");
    for part in ["reversed: it was confirmed", "also spends", "stale block", "5 to bob (syn1"] {
        assert!(printed.contains(part), "no `{part}` in:\n{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn under_pbft_neither_is_final_in_a_partition_and_exactly_one_afterwards() {
    let net = Net::up(5, |settings| settings.consensus = Consensus::of("pbft")).await;
    let (honest, back) = sign_both(&net);
    run(&net, "fault partition peer1,peer2|rest");
    assert!(print(&net, "fault rest peer1,peer2").contains("validators do not mine"));
    for submit in ["honest.tx --peer peer1 --wait 1", "back.tx --peer peer5 --wait 6 --timeout 1s"]
    {
        // The reason is left out if a node is slow to answer.
        wait("the missing quorum to be named", async || {
            let (exit, error) = refuse(&net, &format!("tx submit {submit}"));
            assert_eq!((exit, text(&error["code"])), (9, "unknown_result"), "{error}");
            text(&error["message"]).contains("a block needs 4 of the 5")
        })
        .await;
    }
    assert_eq!(run(&net, "tx show honest.tx --peer peer1")["outcome"], "pending");
    assert_eq!(run(&net, "tx show back.tx --peer peer5")["outcome"], "pending");
    assert_eq!(run(&net, "tx show honest.tx --peer peer5")["outcome"], "conflicted");

    run(&net, "fault heal");
    let is_final = |file: &str| run(&net, &format!("tx show {file}"))["outcome"] == "final";
    wait("one to be final", async || is_final("honest.tx") || is_final("back.tx")).await;
    let (winner, won, lost, bobs_coins) = match is_final("honest.tx") {
        true => (honest, "honest.tx", "back.tx", 1_005),
        false => (back, "back.tx", "honest.tx", 1_000),
    };
    for peer in ["peer1", "peer5"] {
        let mut shown = Value::Null;
        wait("the node to have the winner's block", async || {
            shown = run(&net, &format!("tx show {lost} --peer {peer}"));
            shown["conflict"]["is_final"] == true
        })
        .await;
        assert_eq!(shown["outcome"], "conflicted", "{shown:#}");
        assert_eq!(shown["conflict"]["id"], winner["id"], "{shown:#}");
        wait_for_outcome(&net, &format!("{won} --peer {peer}"), "final").await;
        assert_eq!(balance(&net, peer), bobs_coins);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn signing_reserves_nothing_and_a_node_accepts_only_the_first_spend() {
    let net = Net::up(1, |settings| settings.hash_rate = 0).await;
    let signed = run(&net, "tx sign --from alice --to bob --amount 5 --out bob.tx");
    let rival = run(&net, "tx sign --from alice --to carol --amount 5 --out carol.tx");
    assert_eq!(signed["spends"], rival["spends"]);
    assert_eq!(run(&net, "tx show bob.tx")["outcome"], "unknown");

    let sent = print(&net, "tx send --from alice --to bob --amount 5");
    let id = text(&signed["id"]);
    assert_eq!(sent, format!("5 coins from alice to bob, fee 0.00001: accepted by peer1\n{id}\n"));
    let known = "\npeer1 had this transaction already, so nothing more is paid\n";
    assert_eq!(print(&net, "tx submit bob.tx"), sent.replacen('\n', known, 1));
    assert_eq!(run(&net, "tx show carol.tx")["conflict"]["id"], id);
    let (exit, error) = refuse(&net, "tx submit carol.tx");
    assert_eq!((exit, text(&error["code"])), (1, "tx_conflict"));
    let shown = run(&net, "tx show carol.tx");
    assert_eq!(shown["conflict"]["status"], "pending", "{shown:#}");

    let utxos = run(&net, "wallet utxos alice --limit 2");
    assert_eq!((list(&utxos["utxos"]).len(), &utxos["total"]), (2, &json!(101)));
    let [taken, free] = [0, 1].map(|place| name_of(&utxos["utxos"][place]));
    let order = "tx sign --from alice --to bob --amount 15";
    let both = run(&net, &format!("{order} --spend {taken} --spend {free} --out both.tx"));
    assert_eq!((list(&both["spends"]).len(), &both["change"]), (2, &json!(499_999_000)));
    let (exit, error) = refuse(&net, &format!("{order} --spend {free} --out short.tx"));
    assert_eq!((exit, text(&error["code"])), (7, "utxo_unavailable"));
    assert!(!net.folder.path().join("short.tx").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_file_is_refused_with_the_reason_and_none_is_overwritten() {
    let net = Net::up(1, |settings| settings.hash_rate = 0).await;
    let other = Net::up(1, |settings| settings.hash_rate = 0).await;
    let sign = "tx sign --from alice --to bob --amount 5 --out good.tx";
    let signed = run(&net, sign);
    run(&other, sign);
    let read = |net: &Net| fs::read_to_string(net.folder.path().join("good.tx")).expect("text");
    let good = read(&net);
    let (exit, error) = refuse(&net, "tx sign --from bob --to carol --amount 1 --out good.tx");
    assert!(exit == 2 && text(&error["message"]).contains("exists already"), "{error}");
    assert_eq!(read(&net), good);

    let write = |content: String| {
        fs::write(net.folder.path().join("test.tx"), content).expect("the folder is writable");
    };
    // The last digits are those of the last output.
    let (start, end) = good.split_at(good.len() - 10);
    let changed = format!("{start}{}{}", if end.starts_with('1') { 2 } else { 1 }, &end[1..]);
    for (content, reason) in [
        (String::new(), "is no transaction file"),
        (start.to_owned(), "the file is damaged"),
        (changed, "the signatures do not match"),
        (" ".repeat(1 << 20), "larger than the limit"),
        (read(&other), "signed for another chain"),
    ] {
        write(content);
        for command in ["tx submit test.tx", "tx show test.tx"] {
            let (exit, error) = refuse(&net, command);
            assert_eq!((exit, text(&error["code"])), (3, "transaction_file"), "{error}");
            assert!(text(&error["message"]).contains(reason), "{error}");
        }
    }
    assert_eq!(refuse(&net, "tx submit missing.tx").1["code"], "io");
    assert_eq!(run(&net, "mempool")["payments"], 0);

    write(format!("\u{feff}{}", good.replace('\n', "\r\n")));
    assert_eq!(run(&net, "tx submit test.tx")["id"], signed["id"]);
}

/// Signs two transactions that spend one UTXO of Alice: `honest.tx` to Bob, and `back.tx` to her.
fn sign_both(net: &Net) -> (Value, Value) {
    let utxo = name_of(&run(net, "wallet utxos alice")["utxos"][0]);
    let sign = |rest| run(net, &format!("tx sign --from alice --spend {utxo} --amount 5 {rest}"));
    (sign("--to bob --out honest.tx"), sign("--to alice --out back.tx"))
}

/// The abbreviated name of a listed UTXO.
fn name_of(utxo: &Value) -> String {
    format!("{}:{}", &text(&utxo["tx"])[..4], utxo["index"])
}

/// Bob's whole coins at a node.
fn balance(net: &Net, peer: &str) -> u64 {
    let answer = run(net, &format!("wallet balance bob --peer {peer}"));
    answer["peers"][0]["balance"].as_u64().expect("an amount") / 100_000_000
}

/// Repeats `tx show`, which may fail while a node reorganises, until it has this outcome.
async fn wait_for_outcome(net: &Net, subject: &str, outcome: &str) -> Value {
    let mut shown = Value::Null;
    wait(&format!("`tx show {subject}` to say {outcome}"), async || {
        let output = synod(net, &format!("tx show {subject} --json"));
        shown = serde_json::from_slice(&output.stdout).expect("valid JSON");
        shown["outcome"] == outcome
    })
    .await;
    shown
}

/// Runs a command that must succeed, and returns its JSON.
fn run(net: &Net, line: &str) -> Value {
    serde_json::from_str(&print(net, &format!("{line} --json"))).expect("valid JSON")
}

/// Runs a command that must succeed, and returns its text.
fn print(net: &Net, line: &str) -> String {
    let output = synod(net, line);
    assert!(output.status.success(), "`{line}` failed: {output:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Runs a command that must fail, and returns its exit code and its error.
fn refuse(net: &Net, line: &str) -> (i32, Value) {
    let output = synod(net, &format!("{line} --json"));
    let answer: Value = serde_json::from_slice(&output.stdout).expect("valid JSON");
    assert!(answer["error"].is_object(), "`{line}` was not refused: {answer}");
    (output.status.code().expect("an exit code"), answer["error"].clone())
}

/// Runs a command in the folder with the transactions' files.
fn synod(net: &Net, line: &str) -> Output {
    let mut command = Command::new(program());
    command.args(line.split(' ')).env("SYNOD_DIR", net.network.dir());
    command.current_dir(net.folder.path()).output().expect("the program can be started")
}
