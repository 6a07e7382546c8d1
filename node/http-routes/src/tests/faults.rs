//! Fault injection through the API.

use serde_json::json;
use synod_node::handle::NodeInfo;

use crate::testing::{NEIGHBOUR, Node, code, node_info};

#[tokio::test]
async fn faults_are_replaced_shown_and_removed() {
    let node = Node::start();
    let none = json!({
        "cut": [],
        "default": { "delay_ms": 0, "jitter_ms": 0, "loss": 0.0, "bandwidth_bytes_per_s": 0 },
        "links": {},
        "resting": false
    });
    assert_eq!(node.get("/v1/faults").await.1, none);
    let wanted = json!({
        "cut": [NEIGHBOUR],
        "default": { "delay_ms": 50, "jitter_ms": 5, "loss": 0.25, "bandwidth_bytes_per_s": 1_000 },
        "links": {
            NEIGHBOUR: {
                "delay_ms": 3_600_000,
                "jitter_ms": 0,
                "loss": 1.0,
                "bandwidth_bytes_per_s": 0
            }
        },
        "resting": true
    });
    let (status, body) = node.send("PUT", "/v1/faults", &wanted).await;
    assert_eq!((status.as_u16(), &body), (200, &wanted));
    assert_eq!(node.get("/v1/faults").await.1, wanted);
    assert_eq!(node.send("PUT", "/v1/faults", &json!({})).await.1, none);
    assert_eq!(node.get("/v1/faults").await.1, none);
}

#[tokio::test]
async fn invalid_faults_are_refused_and_change_nothing() {
    let node = Node::start();
    let faults_before = node.get("/v1/faults").await.1;
    let invalid = [
        json!({ "cut": ["peer1"] }),
        json!({ "links": { "peer1": {} } }),
        json!({ "default": { "loss": 1.01 } }),
        json!({ "default": { "loss": -0.01 } }),
        json!({ "default": { "delay_ms": 3_600_001 } }),
        json!({ "links": { NEIGHBOUR: { "jitter_ms": 3_600_001 } } }),
    ];
    for faults in invalid {
        let (status, body) = node.send("PUT", "/v1/faults", &faults).await;
        assert_eq!((status.as_u16(), code(&body)), (422, "invalid_faults"), "{faults}");
    }
    assert_eq!(node.get("/v1/faults").await.1, faults_before);
}

#[tokio::test]
async fn a_node_that_forbids_faults_names_the_setting_that_allows_them() {
    let node = Node::start_as(NodeInfo { faults_allowed: false, ..node_info() });
    let (status, body) = node.send("PUT", "/v1/faults", &json!({})).await;
    assert_eq!((status.as_u16(), code(&body)), (403, "faults_forbidden"));
    assert!(
        body["error"]["hint"].as_str().is_some_and(|hint| hint.contains("faults = true")),
        "{body}"
    );
    assert_eq!(node.get("/v1/faults").await.0.as_u16(), 200);
}

#[tokio::test]
async fn a_node_without_tcp_supports_cuts_but_no_other_link_faults() {
    let listen = vec![format!("/ip4/127.0.0.1/udp/4001/quic-v1/p2p/{NEIGHBOUR}")];
    let node = Node::start_as(NodeInfo { listen, ..node_info() });
    for shaped in [
        json!({ "default": { "delay_ms": 1 } }),
        json!({ "links": { NEIGHBOUR: { "loss": 0.1 } } }),
    ] {
        let (status, body) = node.send("PUT", "/v1/faults", &shaped).await;
        assert_eq!((status.as_u16(), code(&body)), (422, "faults_need_tcp"), "{shaped}");
    }
    assert_eq!(
        node.send("PUT", "/v1/faults", &json!({ "cut": [NEIGHBOUR] })).await.0.as_u16(),
        200
    );
}

#[tokio::test]
async fn a_node_with_gossipsub_refuses_the_faults_that_gossipsub_would_bypass() {
    let gossip = synod_node::config::GossipKind::Gossipsub;
    let node = Node::start_as(NodeInfo { gossip, ..node_info() });
    for bypassed in [
        json!({ "lost_to": [NEIGHBOUR] }),
        json!({ "behaviour": "corrupt" }),
        json!({ "behaviour": "repeat" }),
    ] {
        let (status, body) = node.send("PUT", "/v1/faults", &bypassed).await;
        assert_eq!((status.as_u16(), code(&body)), (422, "faults_need_mesh"), "{bypassed}");
        assert!(body["error"]["hint"].to_string().contains("--gossip mesh"), "{body}");
    }
    let acting = json!({ "lost_from": [NEIGHBOUR], "omit_sent": 0.5, "behaviour": "hoard" });
    assert_eq!(node.send("PUT", "/v1/faults", &acting).await.0.as_u16(), 200);
}
