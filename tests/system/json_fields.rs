//! The reference lists the JSON fields of commands by hand, so this test keeps the lists complete.

use crate::outside::NetDir;

const REFERENCE: &str = include_str!("../../docs/reference/command-line.md");

/// Commands in an order in which they succeed, each with the rows of the tables that describe it.
const COMMANDS: &[(&str, &[&str])] = &[
    ("status", &["`status`"]),
    ("mine 2", &["`mine [BLOCKS]`"]),
    ("reorg --depth 1", &["`reorg --depth N`"]),
    ("time show", &["`time show`"]),
    ("wallet list", &["`wallet list`"]),
    ("wallet show bob", &["`wallet show NAME`"]),
    ("wallet balance bob", &["`wallet balance NAME`"]),
    ("wallet utxos bob", &["`wallet utxos NAME`"]),
    ("wallet history bob", &["`wallet history NAME`"]),
    ("tx send --from alice --to bob --amount 1", &["`tx send`"]),
    ("tx list", &["`tx list`"]),
    ("chain", &["`chain`"]),
    ("chain --tree", &["`chain --tree`"]),
    ("snapshot save first", &["`snapshot save NAME`"]),
    ("snapshot list", &["`snapshot list`"]),
    ("snapshot revert first", &["`snapshot save NAME`", "`snapshot revert NAME`"]),
    ("fault partition peer1|rest", &["`fault partition`"]),
    ("fault show", &["`fault show`"]),
    ("fault heal", &["`fault heal`"]),
    ("wait agreement", &["`wait STATE`"]),
    ("logs peer1", &["`logs NODE`"]),
    ("logs", &["`logs NODE`"]),
    ("overlay", &["`overlay`"]),
    ("node add", &["`node add`"]),
    ("node remove peer3", &["`node remove`"]),
    ("switch raft", &["`switch`"]),
    ("validator list", &["`validator list`"]),
    ("reset --yes", &["`reset`"]),
    ("down", &["`down`"]),
];

/// The row of a table that names a command first, and those that continue it.
fn rows(command: &str) -> String {
    let is_of_command = |line: &&str| line.split('|').nth(1).is_some_and(|it| it.contains(command));
    let mut lines = REFERENCE.lines().skip_while(|line| !is_of_command(line));
    let first = lines.next().unwrap_or_else(|| panic!("the reference has no row for {command}"));
    lines.take_while(|line| line.starts_with("| |")).fold(first.to_owned(), |all, it| all + it)
}

#[test]
fn the_reference_names_every_field_of_a_devnets_commands() {
    let net = NetDir::new();
    let up = net.run("up --detach --nodes 2 --mine on-demand --dht chord");
    let results = COMMANDS.iter().map(|(command, names)| (*command, *names, net.run(command)));
    let mut missing = Vec::new();
    for (command, names, result) in
        [("up", &["`up`", "`status`"][..], up)].into_iter().chain(results)
    {
        let text: String = names.iter().map(|name| rows(name)).collect();
        let fields = result.as_object().expect("the result is an object").keys();
        let unlisted = fields.filter(|field| !text.contains(&format!("`{field}`")));
        missing.extend(unlisted.map(|field| format!("{command}: {field}")));
    }
    assert!(missing.is_empty(), "command-line.md lacks {missing:#?}");
}
