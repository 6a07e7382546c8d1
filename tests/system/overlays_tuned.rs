//! A network whose overlays have other parameters than the defaults, as its user sees it.

use std::fs;

use crate::outside::{NetDir, get, list, text};
use crate::support::synod_in;

#[test]
fn nodes_follow_the_parameters_and_find_lists_every_content_of_a_name() {
    let net = NetDir::new();
    let apis = net
        .up("--nodes 3 --hash-rate 0 --dht chord,kademlia-libp2p --search index --replicas 2 \
         --overlay successors=1 --overlay round=200ms --overlay servers=peer2,peer3");
    for (api, is_server) in apis.iter().zip([false, true, true]) {
        let tables = get(api, "/v1/overlays");
        assert_eq!(list(&tables["chord"]["successors"]).len(), 1, "{tables}");
        assert_eq!(tables["index"]["server"], is_server);
    }

    let file = net.path.with_file_name("song");
    let versions = ["old", "new"].map(|content| {
        fs::write(&file, content).expect("the folder is writable");
        let shared = net.run(&format!("put {} --peer peer2", file.display()));
        (content, text(&shared["item"]["hash"])[..12].to_owned())
    });
    let out = file.to_str().expect("the path is UTF-8");
    let output = synod_in(&net.path, &["find", "--name", "song", "--out", out]);
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && shown.contains("kademlia-libp2p"), "{shown}");
    let written = fs::read_to_string(&file).expect("a fetched file");
    for (content, hash) in versions {
        assert!(shown.contains(&hash), "{shown}");
        assert_eq!(
            shown.contains(&format!("fetched song ({hash})")),
            written == content,
            "{shown}"
        );
    }

    for name in ["kademlia", "kademlia-libp2p"] {
        let found = &net.run(&format!("find song --mode {name}"))["modes"][0];
        let count = |field: &str| found[field].as_u64().expect("a number");
        assert_eq!(found["mode"], "kademlia");
        assert_eq!(count("messages"), 2 * count("asked") - count("timeouts"), "{found}");
    }
}
