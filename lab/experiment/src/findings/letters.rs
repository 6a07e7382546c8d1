//! The compact letter display: two values share a letter exactly if their difference is not
//! significant.

/// The letters of `count` values, of which the first gets `a`. Empty if the alphabet is too short.
pub(super) fn letters(count: usize, differ: impl Fn(usize, usize) -> bool) -> Vec<String> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for one in 0..count {
        for other in one..count {
            let is_covered = groups.iter().any(|it| it.contains(&one) && it.contains(&other));
            if is_covered || differ(one, other) {
                continue;
            }
            let mut group = if one == other { vec![one] } else { vec![one, other] };
            for next in 0..count {
                if group.iter().all(|member| *member != next && !differ(*member, next)) {
                    group.push(next);
                }
            }
            groups.push(group);
        }
    }
    if groups.len() > ALPHABET.len() {
        return Vec::new();
    }
    let letters_of = |value: usize| {
        let named = groups.iter().zip(ALPHABET.chars());
        named.filter(|(group, _)| group.contains(&value)).map(|(_, letter)| letter).collect()
    };
    (0..count).map(letters_of).collect()
}

const ALPHABET: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_that_are_not_told_apart_have_overlapping_groups() {
        assert_eq!(letters(4, |one, other| one.abs_diff(other) > 1), ["a", "ab", "bc", "c"]);
        assert_eq!(letters(3, |_, _| false), ["a", "a", "a"]);
    }

    #[test]
    fn five_values_share_a_letter_exactly_if_they_do_not_differ() {
        let pairs = Vec::from_iter((0..5).flat_map(|one| (0..one).map(move |other| (one, other))));
        for pattern in 0..1_u32 << pairs.len() {
            let differ = |one: usize, other: usize| {
                let index = pairs.iter().position(|it| *it == (one.max(other), one.min(other)));
                index.is_some_and(|index| (pattern >> index) & 1 == 1)
            };
            let letters = letters(5, differ);
            for &(one, other) in &pairs {
                let share = letters[one].chars().any(|letter| letters[other].contains(letter));
                assert_eq!(share, !differ(one, other), "{pattern:b}: {letters:?}");
            }
        }
    }

    #[test]
    fn more_groups_than_letters_get_none() {
        let distinct = |count| letters(count, |one, other| one != other);
        assert_eq!(distinct(52).last().map(String::as_str), Some("Z"));
        assert!(distinct(53).is_empty());
    }
}
