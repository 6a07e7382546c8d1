//! The table of what each pace and engine allows.

use synod_consensus::engine::{self, About};
use synod_localnet::description::pace::{Feature, Pace};
use synod_text::list;

pub(super) fn page() -> String {
    let mut page = "| Feature | Blocks | Engines |\n|---|---|---|\n".to_owned();
    for rule in Feature::ALL.map(Feature::rule) {
        let pace = match rule.pace {
            Some(limit) if (limit.allows)(Pace::Continuous) => "timed",
            Some(_) => "on demand",
            None => "–",
        };
        let allows = |about| rule.engine.is_none_or(|limit| (limit.allows)(about));
        let (allowed, refused): (Vec<&About>, Vec<_>) = engine::all().partition(|it| allows(*it));
        let [allowed, refused] =
            [allowed, refused].map(|engines| Vec::from_iter(engines.iter().map(|it| it.name)));
        let engines = match refused.len() {
            0 => "all".to_owned(),
            count if count < allowed.len() => format!("all but {}", list(&refused, "and")),
            _ => list(&allowed, "and"),
        };
        page += &format!("| {} | {pace} | {engines} |\n", rule.name);
    }
    page
}
