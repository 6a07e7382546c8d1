//! `--set`: gives fields of a scenario other values, as an edit of its file would.

use synod_experiment::overrides::{get, put, tagged_table};
use synod_scenario::Scenario;
use toml::{Table, Value};

use crate::error::CommandError;
use crate::units;

/// A scenario with other values.
pub(super) struct Changed {
    /// Its text, which is not checked yet.
    pub(super) text: String,
    /// What the user should know: the fields of the file that a new kind leaves out.
    pub(super) notes: Vec<String>,
}

/// Sets fields of a scenario. `text` is its file, if it has one.
pub(super) fn set(
    scenario: &Scenario,
    text: Option<&str>,
    fields: &[(String, String)],
) -> Result<Changed, CommandError> {
    let mut whole = Table::try_from(scenario)
        .map_err(|error| CommandError::usage(format!("`--set`: {error}")))?;
    let mut written = text.and_then(|text| text.parse().ok()).unwrap_or_else(|| whole.clone());
    let mut notes = Vec::new();
    // A table and its kind are set before the fields in it, which they would otherwise replace.
    let mut fields = Vec::from_iter(fields);
    fields.sort_by_key(|(field, _)| tagged_table(field).unwrap_or(field).split('.').count());
    for (field, text) in fields {
        let refusal =
            |expected| CommandError::usage(format!("`--set {field:.80}`: expected {expected}"));
        let value = units::toml_value(text);
        let with_new_kind = tagged_table(field).filter(|_| get(&whole, field) != Some(&value));
        let before = with_new_kind.and_then(|table| get(&written, table)?.as_table().cloned());
        put(&mut whole, field, &value).map_err(refusal)?;
        put(&mut written, field, &value).map_err(refusal)?;
        let Some(table) = with_new_kind else { continue };
        // The new kind gets what the user wrote, and not the defaults of the old one.
        // Only the fields of engines mean the same in all kinds: `most` differs by distribution.
        let mut after = get(&written, table).and_then(Value::as_table).cloned().unwrap_or_default();
        after.retain(|name, _| table == "chain.engine" || *field == format!("{table}.{name}"));
        let after = Value::from(after);
        put(&mut whole, table, &after).map_err(refusal)?;
        let has_moved_stakes = get(&written, "chain.params.stakes").is_some();
        let lost = before.iter().flat_map(Table::keys).filter(|name| after.get(name).is_none());
        let lost = lost.filter(|name| *name != "stakes" || !has_moved_stakes);
        let lost = Vec::from_iter(lost.map(|name| format!("`{table}.{name}`"))).join(", ");
        if !lost.is_empty() {
            notes.push(format!("`--set {field}={text}` leaves out {lost}"));
        }
    }
    Ok(Changed { text: whole.to_string(), notes })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::manual_tests::program::program;

    fn text(engine: &str) -> String {
        format!(
            "name = 'set'\npeers = 10\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
             stop.time = '1 s'\nchain.engine = {{ {engine} }}"
        )
    }

    /// Asserts that options turn one engine into another, and returns the notes.
    fn assert_set(before: &str, options: &[&str], after: &str) -> Vec<String> {
        let _ = program();
        let before = text(before);
        let scenario = Scenario::parse(&before).expect("a valid scenario");
        let options = options.iter().map(|it| units::assignment(it).expect("an assignment"));
        let changed = set(&scenario, Some(&before), &Vec::from_iter(options)).expect("valid paths");
        let expected = Scenario::parse(&text(after)).expect("a valid scenario");
        assert_eq!(Scenario::parse(&changed.text), Ok(expected));
        changed.notes
    }

    #[test]
    fn every_engine_keeps_the_validators_of_every_other() {
        let _ = program();
        let added = synod_consensus::engine::added().map(|engine| engine.about().name);
        let engines = Vec::from_iter(added.chain(["pbft"]));
        for (old, new) in engines.iter().flat_map(|old| engines.iter().map(move |it| (old, it))) {
            let [before, after] = [old, new].map(|it| format!("kind = '{it}', validators = 4"));
            let notes = assert_set(&before, &[&format!("chain.engine.kind={new}")], &after);
            assert_eq!(notes, [""; 0]);
        }
    }

    #[test]
    fn a_field_that_the_new_kind_lacks_is_named() {
        let notes = assert_set(
            "kind = 'snowman', beta = 9, timeout_ms = 70",
            &["chain.engine.kind=jolteon"],
            "kind = 'jolteon', timeout-ms = 70",
        );
        assert_eq!(notes, ["`--set chain.engine.kind=jolteon` leaves out `chain.engine.beta`"]);
    }

    #[test]
    fn another_distribution_takes_no_bound_from_the_old_one() {
        let with = |delay: &str| text("kind = 'pow'").replace("'1 ms'", delay);
        let before = with("{ kind = 'uniform', least = '1 ms', most = '9 ms' }");
        let scenario = Scenario::parse(&before).expect("a valid scenario");
        let options = [("kind", "pareto"), ("scale", "2ms"), ("shape", "3")]
            .map(|(name, value)| (format!("links.delay.{name}"), value.to_owned()));
        let changed = set(&scenario, Some(&before), &options).expect("valid paths");
        let after = Scenario::parse(&with("{ kind = 'pareto', scale = '2 ms', shape = 3 }"));
        assert_eq!(Scenario::parse(&changed.text), Ok(after.expect("a valid scenario")));
        assert!(changed.notes[0].ends_with("`links.delay.least`, `links.delay.most`"));
    }

    #[test]
    fn no_option_is_lost_to_the_order_of_the_options() {
        let options = [
            "chain.engine.timeout_ms=70",
            "chain.engine={ kind = 'simplex', validators = 4 }",
            "chain.engine.kind=jolteon",
        ];
        assert_set("kind = 'pow'", &options, "kind = 'jolteon', validators = 4, timeout-ms = 70");
    }

    #[test]
    fn a_parameter_in_both_spellings_is_refused() {
        let _ = program();
        let text = text("kind = 'jolteon', timeout-ms = 70, timeout_ms = 80");
        let error = Scenario::parse(&text).expect_err("one of them would be ignored").to_string();
        assert!(error.contains("`timeout_ms` and `timeout-ms` are one parameter"), "{error}");
    }
}
