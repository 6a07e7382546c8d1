//! Parses run files, with which a running node tells tools on the same machine its addresses and
//! process id.

use synod_node_config::RunFile;

use crate::check_text;

const SAMPLE: &str = r#"{"pid":12,"name":"peer1","peer_id":"12D3KooW","listen":["/ip4/127.0.0.1/tcp/4001"],
"api":"127.0.0.1:8001","chain_id":"00ff","started_unix_ms":1700000000000}"#;

pub(super) fn run(data: &[u8]) {
    let parse = |text: &str| serde_json::from_str::<RunFile>(text).ok();
    let write = |file: &RunFile| serde_json::to_string(file).expect("a run file can be serialised");
    check_text(data, SAMPLE, parse, write);
}
