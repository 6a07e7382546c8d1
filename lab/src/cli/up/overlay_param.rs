//! The option `--overlay NAME=VALUE`.

use serde_json::Value;
use synod_localnet::description::check_overlay_param;

use crate::units;

pub(super) const HELP: &str = "\
The parameters of --overlay, with their defaults:
  successors=8          chord: the length of a successor list, at least --replicas minus 1
  shortcut=true         chord: whether lookups use all successors besides the fingers
  fingers-per-round=2   chord: the fingers that are checked in a round
  k=20                  kademlia-lab: the size of a bucket, at least --replicas
  alpha=3               kademlia-lab: the parallel requests of a lookup
  flood-degree=8        flood: the peers that get a node's queries; 0 for all connected
  flood-strategy=flood  flood: or ring (1, 3, 5 … hops, up to ttl or 15), or walks (ignore ttl)
  leaves=8              superpeer: the maximum number of its leaves
  redundancy=2          superpeer: how many of them a leaf has
  superpeer-degree=8    superpeer: the other superpeers that get its queries
  ttl=7                 flood and superpeer: the maximum number of hops
  hop=100ms             flood and superpeer: the shortest wait for each hop
  servers=peer1         index: up to eight nodes, such as peer2,peer3
  round=1s              the interval of maintenance; longer with more than 20 nodes
  timeout=2s            the shortest wait for an answer

`replicas`, `detection` and `regions` do the same as --replicas and --defences. A network keeps a
parameter until you set it again, or pass NAME=default.";

/// A parameter whose value has the right type.
#[derive(Clone, Debug)]
pub(super) struct OverlayParam {
    pub(super) name: String,
    /// `None` for the default.
    pub(super) value: Option<Value>,
}

impl OverlayParam {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (name, text) = units::assignment(text).map_err(|error| {
            format!("{error}, such as successors=2; --dht and --search choose the overlays")
        })?;
        let name = name.replace('_', "-");
        let value = match text.as_str() {
            "default" => None,
            _ if name == "servers" && !text.starts_with('[') => {
                Some(node_numbers(&text).ok_or("expected nodes, such as peer2,peer3")?)
            }
            _ => Some(serde_json::json!(units::toml_value(&text))),
        };
        check_overlay_param(&name, value.as_ref())?;
        Ok(Self { name, value })
    }
}

/// A list of names as a scenario has it, which counts nodes from 0.
fn node_numbers(names: &str) -> Option<Value> {
    let number = |name: &str| name.trim().strip_prefix("peer")?.parse::<u32>().ok()?.checked_sub(1);
    names.split(',').map(number).collect()
}

#[cfg(test)]
mod tests {
    use synod_scenario::config::OverlaysConfig;

    use super::*;

    #[test]
    fn the_help_has_every_parameter_with_its_default() {
        let usual = serde_json::to_value(OverlaysConfig::default()).expect("a table");
        for (name, value) in usual.as_object().expect("a table") {
            if check_overlay_param(name, None).is_err() || name == "replicas" {
                continue;
            }
            let shown = HELP.split_whitespace().find(|word| word.starts_with(&format!("{name}=")));
            let param = OverlayParam::parse(shown.expect(name)).expect(name);
            assert_eq!(param.value.as_ref(), Some(value), "{name}");
        }
    }
}
