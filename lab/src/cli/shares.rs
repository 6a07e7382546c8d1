//! Tells the shares of the stake that a command has set, because the unit of a stake is easy to
//! mistake.

use synod_localnet::query::status::NetworkStatus;
use synod_text::percent;

/// A line with each node's share; `None` if no node has a stake. Of many nodes, it has those with
/// the largest and the smallest shares.
pub(super) fn line(network: &NetworkStatus) -> Option<String> {
    let shares = network.peers.iter().filter_map(|peer| Some((&*peer.name, peer.stake?.share)));
    describe(shares.filter(|(_, share)| *share > 0.0).collect())
}

fn describe(mut shares: Vec<(&str, f64)>) -> Option<String> {
    let left_out = shares.len().saturating_sub(2 * SHOWN_AT_EACH_END);
    if left_out > 0 {
        shares.sort_by(|one, other| other.1.total_cmp(&one.1));
    }
    let mut parts =
        Vec::from_iter(shares.iter().map(|(name, share)| format!("{name} {}", percent(*share))));
    if left_out > 0 {
        let middle = SHOWN_AT_EACH_END..SHOWN_AT_EACH_END + left_out;
        parts.splice(middle, [format!("{left_out} more")]);
    }
    (!parts.is_empty()).then(|| format!("Shares of the stake: {}.", parts.join(", ")))
}

const SHOWN_AT_EACH_END: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_shares_keep_their_order_and_of_many_the_extremes_are_shown() {
        assert_eq!(describe(Vec::new()), None);
        let few = describe(vec![("a", 0.25), ("b", 0.75)]);
        assert_eq!(few.as_deref(), Some("Shares of the stake: a 25 %, b 75 %."));
        let names = "a b c d e f g h i j".split(' ');
        let many = describe(names.zip((1..).map(|it| f64::from(it) / 100.0)).collect());
        let expected = "Shares of the stake: j 10 %, i 9 %, h 8 %, g 7 %, 2 more, d 4 %, c 3 %, \
                        b 2 %, a 1 %.";
        assert_eq!(many.as_deref(), Some(expected));
    }
}
