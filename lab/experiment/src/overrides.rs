//! Gives fields of a workload other values: for axes, cases, `--only` and `--set`.
//!
//! Some tables have a tag, `kind` or `rule`, which decides on their other fields. With another tag,
//! a table keeps its fields, except those that only other kinds have.

use synod_scenario::config::kinds_with_field;
use synod_scenario::input::NESTING_MAX;
use toml::{Table, Value};

use crate::references::REFERENCE;

/// Writes a value to a field, and creates the tables on its path. If the path ends in `?`, only an
/// existing field is overwritten. If the path is invalid, returns what was expected.
pub fn put(table: &mut Table, path: &str, value: &Value) -> Result<(), String> {
    check_path(path)?;
    let (path, is_optional) = path.strip_suffix('?').map_or((path, false), |path| (path, true));
    let (section, last) = path.rsplit_once('.').unwrap_or(("", path));
    if last.is_empty() {
        return Err("the name of a field, such as `load.rate`".to_owned());
    }
    let is_tag = TAGS.contains(&last);
    if section == ENGINE
        && is_tag
        && let Some(Value::Table(chain)) = table.get_mut("chain")
    {
        move_stakes(chain, value);
    }
    let depth = path.matches('.').count();
    let mut parent = table;
    for (index, name) in path.split('.').take(depth).enumerate() {
        if is_optional && !parent.contains_key(name) {
            return Ok(());
        }
        let inner = parent.entry(name).or_insert_with(|| Table::new().into());
        // A constant duration is written without its table.
        if is_tag && !is_optional && index + 1 == depth && inner.is_str() {
            *inner = Table::new().into();
        }
        parent = inner
            .as_table_mut()
            .ok_or_else(|| format!("a field in a table, but `{name}` is not a table"))?;
    }
    if !is_optional || parent.keys().any(|name| is_same_field(section, name, last)) {
        for name in replaced_by(path) {
            parent.remove(*name);
        }
        insert(parent, section, last, value);
    }
    Ok(())
}

/// The value at a path such as `load.rate`.
pub fn get<'a>(table: &'a Table, path: &str) -> Option<&'a Value> {
    let mut names = path.split('.');
    let first = table.get(names.next()?)?;
    names.try_fold(first, |value, name| value.get(name))
}

/// The path of the table whose tag this path names: `topology` for `topology.kind`.
pub fn tagged_table(path: &str) -> Option<&str> {
    path.rsplit_once('.').filter(|(_, last)| TAGS.contains(last)).map(|(table, _)| table)
}

/// Merges the fields of a case into the table at `path`, which is empty for the whole workload.
///
/// A table of another kind replaces the existing one, because a name such as `most` means something
/// else in each distribution. Only the fields of engines mean the same in all.
pub(crate) fn merge(table: &mut Table, path: &str, part: &Table) {
    let (tags, others): (Vec<_>, Vec<_>) =
        part.iter().partition(|(name, _)| TAGS.contains(&name.as_str()));
    for (name, value) in tags.into_iter().chain(others) {
        let inner = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        if inner == ENGINE
            && let Some(kind) = value.get("kind")
        {
            move_stakes(table, kind);
        }
        match (table.get_mut(name), value) {
            (Some(Value::Table(existing)), Value::Table(new))
                if inner == ENGINE || tag(existing).zip(tag(new)).is_none_or(|(a, b)| a == b) =>
            {
                merge(existing, &inner, new);
            }
            _ => insert(table, path, name, value),
        }
    }
}

/// Keeps the stakes of an engine that becomes `pos`, which takes them only in `chain.params`.
fn move_stakes(chain: &mut Table, kind: &Value) {
    if kind.as_str() == Some("pos")
        && let Some(Value::Table(engine)) = chain.get_mut("engine")
        && let Some(stakes) = engine.remove("stakes")
        && let Value::Table(params) = chain.entry("params").or_insert_with(|| Table::new().into())
    {
        params.entry("stakes").or_insert(stakes);
    }
}

/// Sets a field of the table at `path`.
fn insert(table: &mut Table, path: &str, field: &str, value: &Value) {
    let kind = value.as_str().filter(|kind| TAGS.contains(&field) && !kind.starts_with(REFERENCE));
    if let Some(kind) = kind.filter(|_| table.get(field) != Some(value)) {
        table.retain(|name, _| {
            let kinds = kinds_with_field(path, name);
            // A field that no kind has stays, so that it is refused.
            kinds.is_empty() || kinds.contains(kind)
        });
    }
    table.retain(|name, _| name == field || !is_same_field(path, name, field));
    table.insert(field.to_owned(), value.clone());
}

/// The parameters of an engine can be written with `-` or `_`.
fn is_same_field(path: &str, one: &str, other: &str) -> bool {
    one == other || path == ENGINE && one.replace('_', "-") == other.replace('_', "-")
}

/// The fields that cannot stand beside the one at `path`.
fn replaced_by(path: &str) -> &'static [&'static str] {
    match path {
        "links.delay" => &["latency-is", "locations", "regions", "spread"],
        "links.regions" => &["delay"],
        _ => &[],
    }
}

fn tag(table: &Table) -> Option<&Value> {
    TAGS.iter().find_map(|name| table.get(*name))
}

/// The names of the fields that select a variant.
pub(crate) const TAGS: [&str; 2] = ["kind", "rule"];
const ENGINE: &str = "chain.engine";

/// Checks the number of names in the path of a field. Returns what was expected.
pub(crate) fn check_path(path: &str) -> Result<(), String> {
    if path.split('.').count() > NESTING_MAX {
        return Err(format!("at most {NESTING_MAX} names in a path"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(text: &str) -> Table {
        text.parse().expect("valid TOML")
    }

    #[test]
    fn another_kind_keeps_all_fields_but_those_of_other_kinds() {
        for (before, path, kind, after) in [
            (
                "churn.gaps = { kind = 'pareto', scale = '1 s', shape = 2, most = '9 s' }",
                "churn.gaps.kind",
                "weibull",
                "churn.gaps = { kind = 'weibull', scale = '1 s', shape = 2 }",
            ),
            (
                "topology = { kind = 'ring', neighbours = 2, neighbors = 3 }",
                "topology.kind",
                "complete",
                "topology = { kind = 'complete', neighbors = 3 }",
            ),
            (
                "chain.retarget = { rule = 'lwma', window = 9 }",
                "chain.retarget.rule",
                "off",
                "chain.retarget.rule = 'off'",
            ),
            ("links.delay = '1 s'", "links.delay.kind", "uniform", "links.delay.kind = 'uniform'"),
        ] {
            let mut changed = table(before);
            assert_eq!(put(&mut changed, path, &kind.into()), Ok(()));
            assert_eq!(changed, table(after));
        }
    }

    #[test]
    fn proof_of_stake_keeps_the_stakes_of_another_engine() {
        let mut set = table("chain.engine = { kind = 'other', stakes = [3, 1] }");
        let mut merged = set.clone();
        assert_eq!(put(&mut set, "chain.engine.kind", &"pos".into()), Ok(()));
        merge(&mut merged, "", &table("chain.engine.kind = 'pos'"));
        assert_eq!(set, table("chain = { engine.kind = 'pos', params.stakes = [3, 1] }"));
        assert_eq!(merged, set);
    }

    #[test]
    fn a_case_keeps_the_fields_of_an_engine_and_of_a_table_without_a_kind() {
        for (before, case, after) in [
            (
                "chain.engine = { kind = 'pos', minters = 3, validators = 4 }",
                "chain.engine = { kind = 'pbft', batch-max = 9 }",
                "chain.engine = { kind = 'pbft', batch-max = 9, validators = 4 }",
            ),
            ("gossip.degree = 7", "gossip.kind = 'mesh'", "gossip = { kind = 'mesh', degree = 7 }"),
            ("gossip.degree = 7", "gossip.kind = 'flood'", "gossip.kind = 'flood'"),
            (
                "links.delay = { kind = 'uniform', least = '1 s', most = '2 s' }",
                "links.delay = { kind = 'pareto', scale = '1 s', shape = 2 }",
                "links.delay = { kind = 'pareto', scale = '1 s', shape = 2 }",
            ),
            ("chain.engine.wait_ms = 1", "chain.engine.wait-ms = 2", "chain.engine.wait-ms = 2"),
        ] {
            let mut merged = table(before);
            merge(&mut merged, "", &table(case));
            assert_eq!(merged, table(after));
        }
    }
}
