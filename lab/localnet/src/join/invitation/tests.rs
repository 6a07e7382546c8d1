use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use toml::{Table, Value};

use super::*;
use crate::description::settings::{Settings, Transport};
use crate::description::{GENESIS, LOOPBACK};
use crate::folder::names::CONFIG;
use crate::join::{NewPeer, create_or_update_peer};
use crate::network::Network;

/// A folder with a network, and the invitation to it.
struct Invited {
    folder: tempfile::TempDir,
    text: String,
}

impl Invited {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a directory");
        let dir = folder.path().join("net");
        let payments = Some(PaymentRoute::Batches);
        let settings = Settings { nodes: 1, payments, ..Settings::default() };
        Network::create(&dir, &settings, "unused".as_ref()).expect("the directory is new");
        Self { text: Invitation::to(&dir).expect("an ordinary network").to_toml(), folder }
    }

    fn external_node(&self) -> PathBuf {
        self.folder.path().join("guest")
    }

    fn accept(&self, bytes: impl AsRef<[u8]>) -> Result<JoinTarget, LocalnetError> {
        let path = self.folder.path().join("invitation");
        fs::write(&path, bytes).expect("a writable directory");
        Invitation::accept(&path)
    }

    fn join(&self, text: &str) -> Result<PathBuf, LocalnetError> {
        let transport = Transport::Tcp;
        let peer = NewPeer { name: None, light: false, mining: None, transport, ip: LOOPBACK };
        create_or_update_peer(&self.external_node(), self.accept(text)?, peer)
    }

    /// The external node's configuration and genesis, without its ports, which differ each time.
    fn written(&self) -> Option<[Table; 2]> {
        let read =
            |name| fs::read_to_string(self.external_node().join(name)).ok()?.parse::<Table>().ok();
        let mut config = read(CONFIG)?;
        config.retain(|field, _| field != "api" && field != "listen");
        Some([config, read(GENESIS)?])
    }
}

/// For each field, values that change the node, and values that are refused.
const VALUES: &str = r#"
    bootstrap.change = [["/ip4/127.0.0.1/tcp/4001"], ["/ip6/::1/udp/4001/quic-v1"]]
    bootstrap.refuse = [
        [], ["/dns4/localhost/tcp/4001"], ["/ip4/127.0.0.1"], ["/ip4/127.0.0.1/tcp/0"],
        ["/ip4/127.0.0.1/udp/4001"], ["/ip4/127.0.0.1/tcp/4001/ws"], ["127.0.0.1:4001"],
    ]
    chain_id.refuse = ["0000000000000000", ""]
    genesis.refuse = ["", "name = 1"]
    gossip = { change = ["mesh", "chord"], refuse = ["pigeon"] }
    payments = { change = ["gossip"], refuse = ["leader", "pigeon"] }
    "overlays.capacity" = { change = [7], refuse = [-1] }
    "overlays.dht" = { change = [["chord"]], refuse = [["pigeon"]] }
    "overlays.index".change = [
        ["/ip4/127.0.0.1/tcp/4001/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"],
    ]
    "overlays.index".refuse = [["/ip4/127.0.0.1/tcp/4001"]]
    "overlays.ledger" = { change = [false], refuse = ["no"] }
    "overlays.round_ms" = { change = [100, 60000], refuse = [0, 99, 60001] }
    "overlays.search" = { change = [["flood"]], refuse = [["index"], ["pigeon"]] }
"#;

#[test]
fn every_field_changes_the_node_or_is_refused_before_anything_is_written() {
    let invited = Invited::new();
    let original: Table = invited.text.parse().expect("an invitation is TOML");
    let values: BTreeMap<String, BTreeMap<String, Vec<Value>>> =
        toml::from_str(VALUES).expect("the table is valid");
    assert_eq!(Vec::from_iter(values.keys().cloned()), fields(&original), "give each field values");
    invited.join(&invited.text).expect("the invitation is valid");
    let usual = invited.written();
    for (field, outcomes) in values {
        let cases = outcomes.iter().flat_map(|(it, all)| all.iter().map(move |value| (it, value)));
        for (outcome, value) in cases {
            let mut changed = original.clone();
            match field.split_once('.') {
                Some((section, name)) => changed[section][name] = value.clone(),
                None => changed[&field] = value.clone(),
            }
            for has_node in [false, true] {
                let case = format!("{field} = {value}, with a node already: {has_node}");
                let _ = fs::remove_dir_all(invited.external_node()); // Absent after a refusal.
                if has_node {
                    invited.join(&invited.text).expect("the invitation is valid");
                }
                let joined = invited.join(&changed.to_string());
                assert_eq!(joined.is_ok(), outcome == "change", "{case}: {joined:?}");
                match joined {
                    Ok(_) => assert_ne!(invited.written(), usual, "{case}"),
                    Err(_) if has_node => assert_eq!(invited.written(), usual, "{case}"),
                    Err(_) => assert!(!invited.external_node().exists(), "{case}"),
                }
            }
        }
    }
}

/// The paths of all values, sorted.
fn fields(table: &Table) -> Vec<String> {
    let paths = table.iter().flat_map(|(name, value)| match value.as_table() {
        Some(inner) => fields(inner).iter().map(|field| format!("{name}.{field}")).collect(),
        None => vec![name.clone()],
    });
    Vec::from_iter(paths.collect::<BTreeSet<_>>())
}

#[test]
fn a_saved_or_mailed_invitation_is_read_alike_or_refused_with_the_cause() {
    let invited = Invited::new();
    let text = &invited.text;
    let read = |bytes: &[u8]| invited.accept(bytes).map(|accepted| format!("{accepted:?}"));
    let expected = read(text.as_bytes()).expect("the invitation is valid");
    let prefixed =
        |prefix: &str| String::from_iter(text.lines().map(|it| [prefix, it, "\n"].concat()));
    let table: Table = text.parse().expect("an invitation is TOML");
    let alike: [Vec<u8>; 6] = [
        format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        text.replace('\n', "\r").into(),
        text.replace('\n', " \n\n").into(),
        prefixed("    ").into(),
        serde_json::to_vec_pretty(&table).expect("TOML has no value that JSON lacks"),
    ];
    for (number, bytes) in alike.iter().enumerate() {
        assert_eq!(read(bytes).expect("the form is certain"), expected, "form {number}");
    }
    let refused = [
        (String::new(), "attachment"),
        (prefixed("> "), "attachment"),
        (text.replace('=', "=3D"), "attachment"),
        (text.replacen('"', "\u{201c}", 1), "attachment"),
        (text.replace(" = ", "\u{a0}= "), "attachment"),
        (format!("<html><pre>{text}</pre></html>"), "attachment"),
        (format!("Hello,\n{text}"), "Hello,"),
        (format!("{text}\n-- \nRegards\n"), "attachment"),
        (text[..text.len() / 2].to_owned(), "attachment"),
        (text.replace("alice", "mallory"), "its genesis was changed"),
    ];
    for (text, cause) in refused {
        let error = read(text.as_bytes()).expect_err(cause).to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn an_invitation_that_lacks_its_last_lines_is_refused() {
    let invited = Invited::new();
    let (beginning, _) = invited.text.split_once("round_ms").expect("the field is written");
    let error = invited.accept(beginning).expect_err("it is truncated").to_string();
    assert!(error.contains("overlays.round_ms"), "{error}");
}

#[test]
fn options_that_the_node_would_refuse_leave_no_files() {
    let invited = Invited::new();
    let target = invited.accept(&invited.text).expect("a valid invitation");
    let name = Some("x".repeat(65));
    let peer =
        NewPeer { name, light: false, mining: None, transport: Transport::Tcp, ip: LOOPBACK };
    let error =
        create_or_update_peer(&invited.external_node(), target, peer).expect_err("a long name");
    assert!(error.to_string().contains("1 to 64 bytes"), "{error}");
    assert!(!invited.external_node().exists());
}
