//! Numbers and times in the sentences of an attack.

use std::time::Duration;

/// A number with a noun whose plural ends in s, such as `1 block`.
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// A time in the largest unit that divides it, such as `90 s` or `10 min`.
pub(super) fn time(duration: Duration) -> String {
    match duration.as_millis() {
        millis if millis == 0 || millis % 60_000 != 0 => format!("{} s", millis as f64 / 1e3),
        millis if millis % 3_600_000 != 0 => format!("{} min", millis / 60_000),
        millis => format!("{} h", millis / 3_600_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_the_largest_unit_that_divides_it() {
        let times = [1_500, 90_000, 600_000, 86_400_000].map(Duration::from_millis);
        assert_eq!(times.map(time), ["1.5 s", "90 s", "10 min", "24 h"]);
    }
}
