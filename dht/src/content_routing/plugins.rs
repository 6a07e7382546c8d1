//! The overlays that the program has added.

use alloc::vec::Vec;

use synod_machine::registry::Tag;
use synod_machine::{Input, Out, Protocol, Rng, Time};

use super::{ContentRouting, Witness, step};
use crate::plugin::{self, PluginSearch, Prefix};
use crate::search::{Command, Item};

impl ContentRouting {
    /// Returns the names of the added overlays that are enabled.
    pub fn added(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.added.iter().map(PluginSearch::name)
    }

    /// Returns the added overlays that are enabled.
    pub fn added_searches(&self) -> &[PluginSearch] {
        &self.added
    }

    /// The [zones](crate::plugin::Overlay::zones) in the first added overlay that has any.
    pub fn zones(&self) -> Vec<Prefix> {
        self.added.iter().map(PluginSearch::zones).find(|it| !it.is_empty()).unwrap_or_default()
    }

    pub(super) fn enable(&mut self, now: Time, name: &str, seed: u64, out: &mut Out<Self>) {
        let Some(overlay) =
            plugin::find(name).filter(|_| self.added().all(|enabled| enabled != name))
        else {
            return;
        };
        let params = plugin::Params { overlay, own: self.own, rng: Rng::new(seed, now.0, name) };
        let mut search = PluginSearch::restore(params, core::iter::empty());
        step(Some(&mut search), out, |search, out| search.start(now, out));
        let tag: Tag = search.tag();
        let items: Vec<Item> = self.content.items().cloned().collect();
        self.added.push(search);
        items
            .into_iter()
            .for_each(|item| self.step_added(now, tag, Input::Command(Command::Share(item)), out));
    }

    pub(super) fn step_added(
        &mut self,
        now: Time,
        tag: Tag,
        input: Input<PluginSearch>,
        out: &mut Out<Self>,
    ) {
        let search = self.added.iter_mut().find(|search| search.tag() == tag);
        let events = step(search, out, |search, out| search.handle(now, input, out));
        self.on_search_events(now, events, Witness::ThirdParty, out);
    }

    pub(super) fn step_all_added(
        &mut self,
        now: Time,
        input: impl Fn() -> Input<PluginSearch>,
        out: &mut Out<Self>,
    ) {
        for index in 0..self.added.len() {
            self.step_added(now, self.added[index].tag(), input(), out);
        }
    }
}
