use super::{Reading, assert_alike, assert_refused};
use crate::{Choices, TableError, stakes};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    stakes::read(text, Choices::NONE, 4).map(|it| (format!("{:?}", it.stakes), it.warnings))
}

#[test]
fn stakes_are_read_in_any_unit_and_beside_other_columns() {
    assert_eq!(reading("40\n15\n1"), Ok(("[40, 15, 1]".to_owned(), vec![])));
    let cases = [
        ("stakes\n0.4\n0.15\n0.01", ""),
        ("Weight\n4\n1,5\n0,1", ""),
        ("Our report\n\n40\n15\n1", "line 1 is skipped as a title: `Our report`"),
        ("stake\n40 %\n15%\n1 %", ""),
        (",stake\n0,40\n1,15\n2,1", ""),
        ("validator_index,voting_power\n0,40\n1,15\n2,1", "column `validator_index` is not used"),
        ("Name;Stake (ETH)\na;40\nb;15\nc;1", "column `Name` is not used"),
        ("a,40\nb,15\nc,1", "column 1 is not used"),
    ];
    assert_alike(reading, "40\n15\n1", &cases);
    assert_alike(reading, "500\n300", &[("id stake\n1 500\n2 300", "column `id` is not used")]);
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
        ("4,1,1", "line 1: `stake` can be column 1, 2"),
        ("stake_eth,stake_usd\n1,2", "line 1: `stake` can be column `stake_eth` or"),
        ("name,activated,stake_accounts\na,400,7", "line 1: expected a column called `stake`"),
        ("name,ping_ms\na,4", "line 1: expected a column called `stake`"),
        ("Validator,Total,Self Stake\na,9,4", "line 1: expected a column called `stake`"),
        ("commission\n5\n7", "line 1: expected a column called `stake`"),
        ("#,Validator,Uptime\n1,a,high", "line 1: expected a column called `stake`"),
        ("1,a,$4 Mio\n2,b,$3 Mio", "line 1: `stake` can be column 1 or 3"),
        ("validator,self_stake\na,4", "line 1: expected a column called `stake`"),
        ("alice,\nbob,3", "line 1: expected a column called `stake`"),
        ("name,stake\na,4\nTotal,4", "line 3: this is the total"),
        ("rank,name,stake\n1,a,4\n,Total,4", "line 3: this is the total"),
        ("validator stake\n1 500\n2 300", "line 1: `validator stake` can be one column or two"),
        ("stake\n4 Mio\n3 Mio", "line 2: expected 1 column"),
        ("stake\n4m", "line 2: expected a stake above 0, got `4m`"),
        ("4 ETH\n3 SOL", "line 2: expected `ETH` in all rows or in none"),
        ("1\n1\n1\n1\n1", "line 5: a chain has at most 4 validators"),
    ];
    assert_refused(reading, &cases);
}

#[test]
fn the_lists_of_block_explorers_give_their_stakes() {
    let cases = [
        ("4.0M\n950K", ""),
        ("stake\n0.004B SUI\n950 k SUI", ""),
        ("stake\n4000000  SUI\n950000  SUI", ""),
        ("#,Staked\n1,4000000\n2,950000", ""),
        ("#,Validator,Staked\n1,a,4.0M\n2,b,0.95M", "column `Validator` is not used"),
        ("#\tName\tTokens\n1\ta\t4,0M\n2\tb\t950k", "column `Name` is not used"),
        ("Total Staked,Self Stake\n4M,1\n950k,2", "column `Self Stake` is not used"),
        ("own_stake,total_stake\n1,4M\n2,950k", "column `own_stake` is not used"),
    ];
    assert_alike(reading, "4000000\n950000", &cases);
}

fn choosing(choices: &str, text: &str) -> Result<stakes::Stakes, String> {
    stakes::read(text, Choices::split(choices).1, 4).map_err(|error| error.to_string())
}

const PLACED: &str = "stake,region\n1,a\n3,NA\n0,\n0.5,d\n3,e\n8,f\n0.5,g";

#[test]
fn a_cut_keeps_the_largest_rows_with_their_regions_and_tells_their_share() {
    let read = choosing("#largest=2,region=region", PLACED).expect("a valid table");
    assert_eq!(read.stakes, [8, 3]);
    assert_eq!(read.regions, ["f", "NA"]);
    assert_eq!(read.warnings, ["took the 2 largest of 7 rows, with 68.8 % of the stake"]);
    assert_eq!(choosing("#largest=4", "1\n2").map(|read| read.stakes), Ok(vec![2, 1]));
}

#[test]
fn regions_are_read_only_if_their_column_is_chosen() {
    for choices in ["#largest=4", "#largest=4,region=none"] {
        let read = choosing(choices, PLACED).expect("a valid table");
        assert!(read.regions.is_empty());
        assert_eq!(read.warnings[0], "column `region` is not used");
    }
}

#[test]
fn wrong_cuts_and_missing_regions_are_refused() {
    for (choices, text, expected) in [
        ("#largest=0", "1", "expected 1 to 4 rows"),
        ("#largest=5", "1", "expected 1 to 4 rows"),
        ("#largest=2", "0\n1", "line 1: expected a stake above 0"),
        ("#largest=1", "0,40\n1,15", "can be one column or two"),
        ("#region=city", PLACED, "has no column `city`"),
        ("#region=2", "stake,region\n1,a\n2,", "line 3: expected the name of a region"),
    ] {
        let error = choosing(choices, text).expect_err(expected);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_exponent_tells_how_the_numbers_were_scaled() {
    for (text, stakes, exponent) in [
        ("32\n40", [32, 40], 0),
        ("32.5\n32.25", [3_250, 3_225], 2),
        ("32000000000\n1000", [320_000_000, 10], -2),
    ] {
        let read = choosing("", text).expect("a table");
        assert_eq!((read.stakes, read.exponent), (stakes.to_vec(), exponent));
    }
}
