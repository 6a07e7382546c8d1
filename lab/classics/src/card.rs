//! [`Card`]: the state of a process, as the live page shows it.

use std::fmt::Display;

use crate::process::Id;
use crate::setup::Setup;

/// What a process [shows](crate::process::Process::show) of itself. A card has room for about 50
/// letters in each of one to three lines, so what matters most comes first.
pub struct Card<'a> {
    /// This node's number.
    pub me: Id,
    /// The size and the parameters of the run.
    pub setup: &'a Setup,
    pub(crate) state: ShownState,
}

/// The content of a [`Card`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ShownState {
    pub(crate) role: String,
    pub(crate) values: Vec<(&'static str, String)>,
}

impl Card<'_> {
    /// Says what the node is at this moment, such as `leader`. It stands beside the node's name.
    pub fn role(&mut self, role: impl Display) {
        self.state.role = role.to_string();
    }

    /// Adds a variable.
    pub fn value(&mut self, name: &'static str, value: impl Display) {
        self.state.values.push((name, value.to_string()));
    }

    /// Adds a variable that is a collection or an `Option`. An empty one reads "none".
    pub fn list(&mut self, name: &'static str, items: impl IntoIterator<Item: Display>) {
        let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
        self.value(name, if items.is_empty() { "none".to_owned() } else { items.join(", ") });
    }

    /// Like [`list`](Self::list), with the names of nodes.
    pub fn nodes<'i>(&mut self, name: &'static str, nodes: impl IntoIterator<Item = &'i Id>) {
        let setup = self.setup;
        self.list(name, nodes.into_iter().map(|node| setup.name(*node)));
    }
}
