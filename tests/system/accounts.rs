//! Transactions with several recipients, and a wallet's history as CSV.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use serde_json::Value;
use synod_ledger::Amount;

use crate::outside::{NetDir, list, text};

/// The rows of a wallet's history, whose amounts must add up to its balance.
fn history(net: &NetDir, wallet: &str) -> Vec<csv::StringRecord> {
    let path = net.path.join("history.csv");
    net.run(&format!("wallet history {wallet} --csv {}", path.display()));
    let mut reader = csv::Reader::from_path(&path).expect("the file was written");
    assert_eq!(&reader.headers().expect("it has a header")[AMOUNT], "amount");
    let rows: Vec<_> = reader.records().map(|row| row.expect("it is CSV")).collect();
    let units = |cell: &str| {
        let amount: Amount = cell.trim_start_matches('-').parse().expect("an amount");
        amount.0.cast_signed() * if cell.starts_with('-') { -1 } else { 1 }
    };
    let sum: i64 = rows.iter().map(|row| units(&row[AMOUNT])).sum();
    let balance = &net.run(&format!("wallet balance {wallet}"))["peers"][0]["balance"];
    assert_eq!(Some(sum), balance.as_i64(), "{wallet}: {rows:#?}");
    rows
}

const KIND: usize = 2;
const STATUS: usize = 3;
const AMOUNT: usize = 6;

#[test]
fn a_history_adds_up_after_rewards_stakes_a_batch_a_replacement_and_a_reorganisation() {
    for engine in ["pow", "pos"] {
        let net = NetDir::new();
        net.up(&format!("--nodes 1 --consensus {engine} --mine on-demand --replace-by-fee"));
        let batch = net.run("tx send --from alice --to bob=2 --to carol=3.25");
        assert_eq!((&batch["amount"], list(&batch["recipients"]).len()), (&525_000_000.into(), 2));
        net.run(&format!("tx bump {}", text(&batch["id"])));
        net.run("mine 2");
        let mut statuses = vec!["conflicted", "pending"];
        if engine == "pos" {
            net.run("stake lock --wallet alice --amount 100");
            net.run("mine");
            net.run("stake unlock --wallet alice --all");
            net.run("mine");
        } else {
            let paid = net.run("tx send --from alice --to bob --amount 7");
            net.run("mine");
            net.run(&format!("reorg --depth 1 --replace {}", text(&paid["id"])));
            statuses.push("reversed");
        }
        net.run("tx send --from alice --to bob --amount 1");

        let rows = history(&net, "alice");
        for status in statuses {
            assert!(rows.iter().any(|row| &row[STATUS] == status), "no {status}: {rows:#?}");
        }
        assert!(rows.iter().any(|row| &row[AMOUNT] == "-5.25002"), "{rows:#?}");
        history(&net, "bob");
        assert!(history(&net, "miner-peer1").iter().any(|row| &row[KIND] == "reward"), "{engine}");
    }
}

#[test]
fn a_table_is_paid_by_a_transaction_that_travels_as_bare_hexadecimal() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let [table, file] = ["payroll.csv", "pay.tx"].map(|name| net.path.join(name));
    let sign =
        format!("tx sign --from alice --outputs {} --out {}", table.display(), file.display());
    fs::write(&table, "name;amount\r\nbob;2\r\nnobody;3\r\n").expect("it can be written");
    assert!(net.refuse(&sign).contains("line 3"));
    fs::write(&table, "to,amount\nbob,1\ncarol,21000001\n").expect("it can be written");
    assert!(net.refuse(&sign).contains("line 3: expected at most"));
    fs::write(&table, "\u{feff}name;amount\r\nbob;2\r\ncarol;3,25\r\n").expect("it can be written");
    let signed = net.run(&sign);
    let body: Value = serde_json::from_slice(&fs::read(&file).expect("it exists")).expect("JSON");

    let with_input = |net: &NetDir, line: &str| -> Value {
        let mut command = net.command(line);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it runs");
        let mut input = child.stdin.take().expect("it is piped");
        writeln!(input, "{}", text(&body["transaction"])).expect("it reads");
        drop(input);
        serde_json::from_slice(&child.wait_with_output().expect("it ends").stdout).expect("JSON")
    };
    assert_eq!(with_input(&NetDir::new(), "tx show - --json")["id"], signed["id"]);
    let receipt = with_input(&net, "tx submit - --json");
    assert_eq!((&receipt["id"], &receipt["amount"]), (&signed["id"], &525_000_000.into()));
}
