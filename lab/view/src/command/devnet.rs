//! The page's commands that only a real network has: blocks, funds, nodes and snapshots.

use serde::Deserialize;
use synod_localnet::description::pace::Pace;
use synod_text::counted;

/// A command for a devnet. Nodes are named by their index.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Order {
    AddNode,
    Fund {
        to: String,
        amount: String,
    },
    /// Without a node, the command line chooses one.
    Mine {
        nodes: Vec<usize>,
        blocks: u32,
    },
    RemoveNodes {
        nodes: Vec<usize>,
    },
    Revert {
        name: String,
    },
    Save {
        name: String,
    },
    SetPace {
        pace: Pace,
    },
}

impl Order {
    pub(super) fn nodes(&self) -> &[usize] {
        if let Self::Mine { nodes, .. } | Self::RemoveNodes { nodes } = self { nodes } else { &[] }
    }

    pub(super) fn nodes_mut(&mut self) -> &mut [usize] {
        match self {
            Self::Mine { nodes, .. } | Self::RemoveNodes { nodes } => nodes,
            _ => &mut [],
        }
    }

    /// What the order means. `who` names its nodes.
    pub(super) fn text(&self, who: &str) -> String {
        match self {
            Self::AddNode => "Add a node".to_owned(),
            Self::Fund { to, amount } => format!("Fund {to} with {amount} coins"),
            Self::Mine { blocks, .. } if who.is_empty() => {
                format!("Mine {}", counted(*blocks, "block"))
            }
            Self::Mine { blocks, .. } => format!("Mine {} at {who}", counted(*blocks, "block")),
            Self::RemoveNodes { .. } => format!("Remove {who}"),
            Self::Revert { name } => format!("Revert to the snapshot {name}"),
            Self::Save { name } => format!("Save the snapshot {name}"),
            Self::SetPace { pace } => format!("Set the pace of blocks to {}", pace.name()),
        }
    }

    /// The arguments of `synod`. `peers` lists the order's nodes.
    pub(crate) fn arguments(&self, peers: &str) -> Vec<String> {
        let (command, values): (&str, &[&str]) = match self {
            Self::AddNode => ("node add", &[]),
            Self::Fund { to, amount } => ("fund", &[to, amount]),
            Self::Mine { blocks, .. } if peers.is_empty() => (&format!("mine {blocks}"), &[]),
            Self::Mine { blocks, .. } => (&format!("mine {blocks} --peer"), &[peers]),
            Self::RemoveNodes { .. } => ("node remove", &[peers]),
            Self::Revert { name } => ("snapshot revert", &[name]),
            Self::Save { name } => ("snapshot save", &[name]),
            Self::SetPace { pace } => ("switch --mine", &[pace.name()]),
        };
        // Text from the page must not be taken for an option.
        let end_of_options = values.iter().any(|value| value.starts_with('-')).then_some("--");
        let words = command.split(' ').chain(end_of_options).chain(values.iter().copied());
        words.map(str::to_owned).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_the_page_is_one_value_and_no_option() {
        let fund = Order::Fund { to: "a --dir /".into(), amount: "1".into() };
        assert_eq!(fund.arguments(""), ["fund", "a --dir /", "1"]);
        let save = Order::Save { name: "--help".into() };
        assert_eq!(save.arguments(""), ["snapshot", "save", "--", "--help"]);
    }
}
