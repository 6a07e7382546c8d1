use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use synod_ledger::{Address, Amount, GenesisError, Retarget, RulesVersion};
use synod_machine::Bytes;

use super::*;

const FILE: &str = "net/peer1/node.toml";

fn address() -> Address {
    Address(Bytes([5; 20]))
}

/// A configuration file with every section.
fn full() -> String {
    format!(
        r#"name = "peer1"
data = "data"
genesis = "../genesis.toml"
listen = ["/ip4/127.0.0.1/tcp/4001", "/ip6/::1/udp/4001/quic-v1"]
bootstrap = ["/ip4/127.0.0.1/tcp/4002"]
api = "127.0.0.1:8001"
faults = true
[mining]
address = "{}"
hash_rate = 50000
threads = 2
[network]
api_hosts = ["node.example", "10.0.0.5"]
api_origins = ["http://localhost:3000"]
neighbours_min = 3
connections_max = 20
discover = false
gossip = "mesh"
gossip_signed = false
kad_public = false
[overlays]
capacity = 50
dht = ["chord", "kademlia-lab"]
index = ["/ip4/127.0.0.1/tcp/4002/p2p/12D3KooWPFY727sLWg92Q9jTnEnWVCEyCVWucMsrxzBxpnmpaiWe"]
ledger = false
round_ms = 5000
search = ["flood", "index"]
defences = ["regions"]
replicas = 20
"#,
        address()
    )
}

fn parse(text: &str) -> Result<Config, ConfigError> {
    Config::parse(text, Path::new(FILE))
}

/// The place of an error as `line:column`, and its message.
fn parse_error(text: &str) -> (String, String) {
    match parse(text).expect_err("an invalid file") {
        ConfigError::Invalid { path, line, column, message } => {
            assert_eq!(path, Path::new(FILE));
            (format!("{line}:{column}"), message)
        }
        error => panic!("{error:?}"),
    }
}

#[test]
fn all_values_are_read_and_paths_are_relative_to_the_file() {
    let server = "/ip4/127.0.0.1/tcp/4002/p2p/12D3KooWPFY727sLWg92Q9jTnEnWVCEyCVWucMsrxzBxpnmpaiWe";
    let expected = Config {
        name: "peer1".into(),
        data: "net/peer1/data".into(),
        genesis: "net/peer1/../genesis.toml".into(),
        listen: vec![
            "/ip4/127.0.0.1/tcp/4001".parse().expect("an address"),
            "/ip6/::1/udp/4001/quic-v1".parse().expect("an address"),
        ],
        bootstrap: vec!["/ip4/127.0.0.1/tcp/4002".parse().expect("an address")],
        api: SocketAddr::from(([127, 0, 0, 1], 8001)),
        faults: true,
        mining: Some(MiningConfig { address: address(), hash_rate: 50_000, threads: 2 }),
        adversary: None,
        mine: MineWhen::OnDemand,
        mine_after: Vec::new(),
        light: false,
        prune: false,
        network: NetworkConfig {
            api_hosts: vec!["node.example".into(), "10.0.0.5".into()],
            api_origins: vec!["http://localhost:3000".into()],
            neighbours_min: 3,
            neighbours_max: None,
            connections_max: 20,
            discover: false,
            gossip: GossipKind::Mesh,
            gossip_signed: false,
            kad_public: false,
            payments: None,
            replace_by_fee: false,
            trusted_block: None,
        },
        overlays: OverlaysConfig {
            capacity: 50,
            defences: vec![Defence::Regions],
            dht: vec![OverlayKind::Chord, OverlayKind::KademliaLab],
            index: vec![server.parse().expect("an address")],
            ledger: false,
            replicas: Some(20),
            round_ms: 5_000,
            search: vec![OverlayKind::Flood, OverlayKind::Index],
            params: OverlayParams::default(),
        },
    };
    assert_eq!(parse(&full()).expect("valid"), expected);
}

#[test]
fn only_name_and_genesis_are_required() {
    let expected = Config {
        name: "a".into(),
        data: "net/peer1/data".into(),
        genesis: "/etc/genesis.toml".into(),
        listen: vec!["/ip4/127.0.0.1/tcp/0".parse().expect("an address")],
        bootstrap: Vec::new(),
        api: SocketAddr::from(([127, 0, 0, 1], 0)),
        faults: false,
        mining: None,
        adversary: None,
        mine: MineWhen::OnDemand,
        mine_after: Vec::new(),
        light: false,
        prune: false,
        network: NetworkConfig {
            api_hosts: vec![],
            api_origins: vec![],
            neighbours_min: 4,
            neighbours_max: None,
            connections_max: 64,
            discover: true,
            gossip: GossipKind::Gossipsub,
            gossip_signed: true,
            kad_public: true,
            payments: None,
            replace_by_fee: false,
            trusted_block: None,
        },
        overlays: OverlaysConfig {
            capacity: 1_000,
            defences: vec![],
            dht: vec![],
            index: vec![],
            ledger: true,
            replicas: None,
            round_ms: 1_000,
            search: vec![],
            params: OverlayParams::default(),
        },
    };
    assert_eq!(parse("name = \"a\"\ngenesis = \"/etc/genesis.toml\"").expect("valid"), expected);
    let silent = parse("name = \"a\"\ngenesis = \"/etc/genesis.toml\"\nadversary = \"silent\"")
        .expect("valid");
    assert_eq!(silent, Config { adversary: Some("silent".into()), ..expected });
}

#[test]
fn a_written_configuration_is_read_back_unchanged() {
    let config: Config = toml::from_str(&full()).expect("valid");
    let written = toml::to_string(&config).expect("writable");
    assert_eq!(toml::from_str::<Config>(&written).expect("readable"), config);
    let bare: Config = toml::from_str("name = \"a\"\ngenesis = \"g\"").expect("valid");
    let written = toml::to_string(&bare).expect("writable");
    assert_eq!(toml::from_str::<Config>(&written).expect("readable"), bare);
}

#[test]
fn errors_name_line_and_column() {
    let full = full();
    let cases = [
        ("name = \"peer1\"", "name = peer1", "1:8"),
        ("name = \"peer1\"", "name = \"\"", "1:8"),
        ("name = \"peer1\"", "name = \"a\\tb\"", "1:8"),
        ("faults = true", "fault = true", "7:1"),
        ("faults = true", "faults = 1", "7:10"),
        ("faults = true", "faults = true\nlight = true", "8:9"),
        ("faults = true", "faults = true\nadversary = \"rude\"", "8:13"),
        ("\"/ip4/127.0.0.1/tcp/4001\", ", "\"127.0.0.1:4001\", ", "4:11"),
        ("/ip4/127.0.0.1/tcp/4001", "/ip4/127.0.0.1/udp/4001", "4:10"),
        ("/ip4/127.0.0.1/tcp/4001", "/dns/localhost/tcp/4001", "4:10"),
        ("api = \"127.0.0.1:8001\"", "api = \"localhost\"", "6:7"),
        ("hash_rate = 50000", "hash_rate = -1", "10:13"),
        ("threads = 2", "threads = 0", "11:11"),
        ("threads = 2", "threads = 257", "11:11"),
        ("\"10.0.0.5\"", "\"10.0.0.5:80\"", "13:13"),
        ("http://localhost:3000", "localhost:3000", "14:15"),
        ("http://localhost:3000", "http://localhost:3000/", "14:15"),
        ("neighbours_min = 3", "neighbours_min = 21", "15:18"),
        ("connections_max = 20", "connections_max = 0", "16:19"),
        ("gossip = \"mesh\"", "gossip = \"mash\"", "18:10"),
        ("kad_public = false", "kad_publik = false", "20:1"),
        ("\"chord\", \"kademlia-lab\"", "\"chord\"", "28:12"),
        ("replicas = 20", "replicas = 21", "29:12"),
        ("replicas = 20", "replicas = 0", "29:12"),
        ("\"kademlia-lab\"", "\"tapestry\"", "23:17"),
        ("/p2p/12D3KooWPFY727sLWg92Q9jTnEnWVCEyCVWucMsrxzBxpnmpaiWe", "", "24:9"),
        (
            "\"/ip4/127.0.0.1/tcp/4002/p2p/12D3KooWPFY727sLWg92Q9jTnEnWVCEyCVWucMsrxzBxpnmpaiWe\"",
            "",
            "27:10",
        ),
    ];
    for (right, wrong, position) in cases {
        assert!(full.contains(right), "the configuration must contain `{right}`");
        let (reported, message) = parse_error(&full.replacen(right, wrong, 1));
        assert_eq!(reported, position, "{wrong}: {message}");
    }
    let maxima = [("threads = 2", "threads = 256"), ("neighbours_min = 3", "neighbours_min = 20")];
    for (setting, maximum) in maxima {
        parse(&full.replacen(setting, maximum, 1)).expect("the maximum itself is allowed");
    }
}

#[test]
fn missing_keys_and_unexpected_text_are_reported() {
    let (_, message) = parse_error("name = \"a\"");
    assert_eq!(message, "missing field `genesis`");
    let (position, _) = parse_error("name = \"ä\" oops");
    assert_eq!(position, "1:12", "columns must be counted in characters, not bytes");
    // The default of `neighbours_min` is more than 3. The file omits it, so the error names the
    // section.
    let (position, _) =
        parse_error("name = \"a\"\ngenesis = \"g\"\n[network]\nconnections_max = 3\n");
    assert_eq!(position, "3:1");
}

#[test]
fn an_obsolete_setting_is_accepted_and_not_written() {
    let config = parse("name = \"a\"\ngenesis = \"g\"\n[network]\nneighbours_max = 12\n")
        .expect("older files have it");
    let written = toml::to_string(&config).expect("TOML");
    assert!(!written.contains("neighbours_max"), "{written}");
}

#[test]
fn a_missing_file_is_named() {
    let error = Config::load(Path::new("/nowhere/node.toml")).expect_err("no file");
    assert!(error.to_string().starts_with("/nowhere/node.toml cannot be read: "), "{error}");
}

const GENESIS: &str = r#"name = "test"
time_unix_ms = 1700000000000
[engine]
name = "pow"
target = 0x1f00ffff
block_time_ms = 2000
retarget = { rule = "lwma", window = 60 }
[ledger]
subsidy = 1000000000
halving_interval = 210000
maturity = 10
block_bytes_max = 1000000
fee_min = 1000
[[balances]]
name = "alice"
address = "ADDRESS"
amount = 100000000
coins = 4
"#;

#[test]
fn a_genesis_file_is_read_and_checked() {
    let text = GENESIS.replace("ADDRESS", &address().to_string());
    let path = Path::new("net/genesis.toml");
    let genesis = parse_genesis(&text, path).expect("valid");
    assert_eq!(genesis.name, "test");
    assert_eq!(genesis.balances[0].amount, Amount(100_000_000));
    let pow = genesis.engine.pow().expect("a proof-of-work chain");
    assert_eq!(pow.retarget, Retarget::Lwma { window: 60 });
    assert_eq!(genesis.version(), RulesVersion::FIRST);
    let newest = parse_genesis(&text.replacen("name", "rules = 2\nname", 1), path).expect("valid");
    assert_eq!(newest.version(), RulesVersion::SECOND);
    let error = parse_genesis(&text.replacen("name", "rules = 9\nname", 1), path)
        .expect_err("a later version");
    assert!(error.to_string().contains("unknown version 9 of the rules"), "{error}");
    let error = parse_genesis(&text.replace("coins = 4", "coins = 0"), path).expect_err("no coins");
    assert!(
        matches!(error, ConfigError::Genesis { source: GenesisError::CoinSplit { .. }, .. }),
        "{error:?}"
    );
    let error = parse_genesis(&text.replace("maturity = 10", "maturity = ten"), path)
        .expect_err("no number");
    assert!(error.to_string().starts_with("net/genesis.toml:11:12: "), "{error}");
}

const ERA: &str = r#"
[[eras]]
terminal = "0707070707070707070707070707070707070707070707070707070707070707"
terminal_height = 12
time_ms = 25000
engine = { name = "pos", difficulty = 800, block_time_ms = 2000, retarget = { rule = "off" } }
stakes = [{ name = "peer1", address = "ADDRESS", amount = 400 }]
"#;

#[test]
fn the_eras_of_a_genesis_file_are_read_checked_and_written() {
    let read = |text: &str| {
        parse_genesis(&text.replace("ADDRESS", &address().to_string()), Path::new("genesis.toml"))
    };
    let write = |genesis| toml::to_string(genesis).expect("it can be written");
    let first = read(GENESIS).expect("valid");
    assert!(!write(&first).contains("eras"));
    let second = read(&[GENESIS, ERA].concat()).expect("valid");
    assert_eq!((second.chain_id(), second.engine.as_str()), (first.chain_id(), "pos"));
    assert_eq!(read(&write(&second)).expect("valid"), second);
    // Stored chains depend on this id.
    assert_eq!(
        second.era_block().id().to_string(),
        "2191dffaecafe48f7ca8d93421ceb3d6d8c5e76742e68c9b06238dc9126d29a8"
    );
    for (eras, message) in [
        (ERA.repeat(2), "era 3: the terminal block at height 12 is not in the era that it ends"),
        (ERA.replace("= 800", "= 0"), "era 2: `difficulty` is 0"),
        (ERA.replace("stakes", "balances"), "unknown field `balances`"),
    ] {
        let error = read(&[GENESIS, &eras].concat()).expect_err("not valid").to_string();
        assert!(error.contains(message), "{error}");
    }
}

fn run_file() -> RunFile {
    RunFile {
        pid: 12,
        name: "peer1".into(),
        peer_id: "12D3KooW".into(),
        listen: vec!["/ip4/127.0.0.1/tcp/4001/p2p/12D3KooW".into()],
        api: SocketAddr::from(([127, 0, 0, 1], 8001)),
        chain_id: "00ff".into(),
        started_unix_ms: 1_700_000_000_000,
    }
}

#[test]
fn a_run_file_is_written_read_and_removed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    assert_eq!(RunFile::read(folder.path()).expect("a missing file is no error"), None);
    RunFile::remove(folder.path()).expect("a missing file is no error");
    run_file().write(folder.path()).expect("written");
    let later = RunFile { pid: 13, ..run_file() };
    later.write(folder.path()).expect("written over the old one");
    assert_eq!(RunFile::read(folder.path()).expect("read"), Some(later));
    let names: Vec<PathBuf> = fs::read_dir(folder.path())
        .expect("read")
        .map(|file| file.expect("an entry").path())
        .collect();
    assert_eq!(names, [RunFile::path(folder.path())], "no temporary file must remain");
    RunFile::remove(folder.path()).expect("removed");
    assert_eq!(RunFile::read(folder.path()).expect("read"), None);
}

#[test]
fn a_failed_write_leaves_no_temporary_file_and_a_truncated_run_file_is_an_error() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::create_dir(RunFile::path(folder.path())).expect("made");
    run_file().write(folder.path()).expect_err("a folder has the file's name");
    assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 1);
    fs::remove_dir(RunFile::path(folder.path())).expect("removed");
    fs::write(RunFile::path(folder.path()), "{").expect("written");
    RunFile::read(folder.path()).expect_err("the file is truncated");
}

#[test]
fn hash_rates_are_parsed_with_units_and_fractions() {
    let cases = [
        ("0", 0),
        ("800", 800),
        ("50k", 50_000),
        ("50K", 50_000),
        ("1.5M", 1_500_000),
        ("0.001k", 1),
        ("2g", 2_000_000_000),
        (".5k", 500),
        ("1 k", 1_000),
        ("1e3", 1_000),
        ("50k hashes/s", 50_000),
        ("50 kH/s", 50_000),
        ("1.50000000000000000000000000000000000000000000k", 1500),
        ("18T", 18_000_000_000_000),
        ("18446744073709551615", u64::MAX),
    ];
    for (text, rate) in cases {
        assert_eq!(parse_hash_rate(text), Ok(rate), "{text}");
    }
    let refused = [
        "",
        "k",
        "-1",
        "+1",
        "50kH",
        "1.5",
        "0.0001k",
        "1.2.3",
        "18446744073709551616",
        "5µ",
        "99999999999999999999999999999999999999999",
    ];
    for text in refused {
        assert_eq!(parse_hash_rate(text), Err(ParseHashRateError { got: text.into() }), "{text:?}");
    }
}

#[test]
fn hash_rates_are_formatted_with_up_to_three_decimals_and_can_be_parsed_again() {
    let cases = [
        (0, "0"),
        (999, "999"),
        (1000, "1k"),
        (1234, "1.234k"),
        (50_000, "50k"),
        (49_990_400, "49.99M"),
        (49_990_600, "49.991M"),
        (999_999, "999.999k"),
        (999_999_400, "999.999M"),
        (999_999_600, "1G"),
        (u64::MAX, "18446744.074T"),
    ];
    for (rate, text) in cases {
        assert_eq!(format_hash_rate(rate), text);
    }
    for rate in (0..2_000_000).step_by(777) {
        let text = format_hash_rate(rate - rate % 1000);
        assert_eq!(parse_hash_rate(&text), Ok(rate - rate % 1000), "{text}");
    }
}

#[test]
fn the_parameters_of_an_overlay_are_checked_if_it_runs_also_for_gossip() {
    let idle = "name = 'a'\ngenesis = 'g'\noverlays.params.fingers_per_round = 0\n";
    parse(&format!("{idle}overlays.dht = ['kademlia-libp2p']")).expect("Chord does not run");
    for reader in ["overlays.dht = ['chord']", "network.gossip = 'chord'"] {
        let (_, message) = parse_error(&format!("{idle}{reader}"));
        assert_eq!(message, "fingers_per_round: expected 1 to 256, got 0");
    }
}
