//! Files with the times of arrivals.

use super::Reading;
use crate::TableError;
use crate::arrivals::read;

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    read(text, 100).map(|times| (format!("{:?}", times.nanos), times.warnings))
}

fn millis(text: &str) -> Vec<u64> {
    let times = read(text, 10).unwrap_or_else(|error| panic!("{text:?}: {error}"));
    times.nanos.iter().map(|nanos| nanos / 1_000_000).collect()
}

#[test]
fn times_are_the_same_however_they_are_written() {
    for text in [
        "0\n1.5\n1.5\n120\n",
        "120\n\n1.5\n0\n1.5",
        "\u{feff}time\r\n0\r\n1,5\r\n1,5\r\n120\r\n",
        "0 s\n1500 ms\n1.5s\n2 min\n",
        "# made by hand\nTime (ms)\n0\n1500\n1500\n120000\n",
        "zeit_ms\n0\n1500\n1500\n120000\n",
        "minutes\n0\n0.025\n0.025\n2\n",
        "time, s\n0\n1,5\n1,5\n120\n",
        "time\nms\n0\n1500\n1500\n120000\n",
        "id,time_ms\n1,0\n2,1500\n3,1500\n4,120000\n",
        ",time\n0,0.0\n1,1.5\n2,1.5\n3,120.0\n",
        "Arrivals of March\nuser;time\nann;0\nbob;1,5\nann;1,5\nbob;120\n",
        "0,ann\n1.5,bob\n1.5,ann\n120,bob\n",
        "1700000000.25\n1700000001.75\n1700000001.75\n1700000120.25\n",
        "timestamp\n1700000120000\n1700000000000\n1700000001500\n1700000001500\n",
        "1700000000000000000\n1700000001500000000\n1700000001500000000\n1700000120000000000\n",
    ] {
        assert_eq!(millis(text), [0, 1_500, 1_500, 120_000], "{text:?}");
    }
    assert_eq!(millis("1\n1.125\n2\n"), [1_000, 1_125, 2_000]);
    assert_eq!(millis("id,time\n1,5\n2,7\n"), [5_000, 7_000]);
}

#[test]
fn what_is_no_time_is_refused_with_its_line() {
    for (text, expected) in [
        ("", "line 1: no time"),
        ("time\n", "line 1: no time"),
        ("1\n2\nsoon\n", "line 3: expected a time of at least 0"),
        ("1\n-2\n", "line 2: expected a time of at least 0"),
        ("time\n2024-03-01T10:00:00Z\n", "line 2: expected a time of at least 0"),
        ("1\n1,290\n", "line 2: `1,290` can be 1290 or 1.29"),
        ("1;5\n2;7\n", "line 1: expected one time in each line, or a header"),
        ("gap_ms\n5\n5\n", "line 1: `gap_ms` names the gaps between arrivals"),
        ("1\n1e30\n", "line 2: `1e30` is more than 500 years"),
        ("1\n2\n3\n4\n", "line 4: a file has at most 3 times"),
    ] {
        let error = read(text, 3).expect_err(text).to_string();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
}

#[test]
fn other_columns_are_named_in_a_warning() {
    let times = read("time,count\n1,20\n2,30\n3,10\n", 3).expect("three times");
    assert_eq!(times.warnings, ["column `count` is not used"]);
}
