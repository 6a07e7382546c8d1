//! Numbers and times in the sentences of an attack.

use std::time::Duration;

use synod_ledger::U256;
use synod_text::{counted, grouped};

use super::Branch;

/// A time in the largest unit that divides it, such as `90 s` or `10 min`.
pub(super) fn time(duration: Duration) -> String {
    match duration.as_millis() {
        millis if millis == 0 || millis % 60_000 != 0 => format!("{} s", millis as f64 / 1e3),
        millis if millis % 3_600_000 != 0 => format!("{} min", millis / 60_000),
        millis => format!("{} h", millis / 3_600_000),
    }
}

/// A share with at most one decimal. It is never rounded to nothing or to all.
pub(super) fn percent(share: f64) -> String {
    match (1_000.0 * share).round() as u32 {
        0 if share > 0.0 => "less than 0.1 %".to_owned(),
        1_000 if share < 1.0 => "more than 99.9 %".to_owned(),
        thousandths => format!("{} %", f64::from(thousandths) / 10.0),
    }
}

/// A branch's length, and its work if it has any.
pub(super) fn branch(Branch { blocks, work }: Branch) -> String {
    let blocks = counted(blocks, "block");
    if work == U256::ZERO {
        return blocks;
    }
    format!("{blocks} (work: {} hashes)", grouped(&work.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_the_largest_unit_that_divides_it() {
        let times = [1_500, 90_000, 600_000, 86_400_000].map(Duration::from_millis);
        assert_eq!(times.map(time), ["1.5 s", "90 s", "10 min", "24 h"]);
    }

    #[test]
    fn a_share_is_never_rounded_to_nothing_or_to_all() {
        assert_eq!(
            [0.0, 0.000_4, 0.83, 0.428_57, 0.999_6, 1.0].map(percent),
            ["0 %", "less than 0.1 %", "83 %", "42.9 %", "more than 99.9 %", "100 %"]
        );
    }

    #[test]
    fn a_branch_has_its_work_in_groups_of_three_digits() {
        let of = |works: &[u64]| branch(Branch::of(works.iter().map(|work| U256::from(*work))));
        assert_eq!(of(&[0]), "1 block");
        assert_eq!(of(&[999]), "1 block (work: 999 hashes)");
        assert_eq!(of(&[1_000_000, 234_567]), "2 blocks (work: 1,234,567 hashes)");
    }
}
