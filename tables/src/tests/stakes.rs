use super::{Reading, assert_alike, assert_refused};
use crate::{TableError, stakes};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    stakes::read(text, 4).map(|it| (format!("{:?}", it.stakes), it.warnings))
}

#[test]
fn stakes_are_read_in_any_unit_and_beside_other_columns() {
    assert_eq!(reading("40\n15\n1"), Ok(("[40, 15, 1]".to_owned(), vec![])));
    let cases = [
        ("stakes\n0.4\n0.15\n0.01", ""),
        ("Weight\n4\n1,5\n0,1", ""),
        ("stake\n40 %\n15%\n1 %", ""),
        (",stake\n0,40\n1,15\n2,1", ""),
        ("validator_index,voting_power\n0,40\n1,15\n2,1", "column `validator_index` is not used"),
        ("Name;Stake (ETH)\na;40\nb;15\nc;1", "column `Name` is not used"),
        ("a,40\nb,15\nc,1", "column 1 is not used"),
    ];
    assert_alike(reading, "40\n15\n1", &cases);
}

#[test]
fn long_numbers_are_shortened_with_a_warning_if_that_changes_their_proportions() {
    assert_alike(reading, "320000000\n10000000", &[("32e18\n1e18", "")]);
    let rounded = "the stakes are rounded to the first 9 digits of the largest";
    assert_alike(reading, "123456790\n1", &[("123456789500\n1", rounded)]);
}

#[test]
fn what_is_no_stake_or_can_be_read_in_two_ways_is_refused() {
    let cases = [
        ("", "line 1: no stake"),
        ("stake\n4\n0", "line 3: expected a stake above 0, got `0`"),
        ("stake\n4\n-1", "line 3: expected a stake above 0, got `-1`"),
        ("name,stake\na,4\nb,", "line 3: expected a stake above 0"),
        ("40%\n0.6", "line 2: expected `%` in all rows or in none"),
        ("0,40\n1,15", "line 1: `0,40` can be one column or two"),
        ("4,1,1", "line 1: expected one column called `stake`"),
        ("own_stake,total_stake\n1,2", "line 1: expected one column called `stake`"),
        ("1\n1\n1\n1\n1", "line 5: a chain has at most 4 validators"),
    ];
    assert_refused(reading, &cases);
}
