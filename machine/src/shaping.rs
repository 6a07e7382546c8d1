//! What injected jitter and packet loss add to the time of a transmission. Both backends use these
//! functions, so that such a fault means the same in both.

use core::time::Duration;

use crate::Rng;

/// The payload of a TCP packet on Ethernet.
const PACKET_BYTES: usize = 1_460;
/// Linux's smallest retransmission timeout (`TCP_RTO_MIN`).
const RETRANSMISSION_MIN: Duration = Duration::from_millis(200);
/// The maximum number of retransmissions of a packet. More would delay it until the connection is
/// closed for unanswered pings.
const RETRANSMISSIONS_MAX: u32 = 6;

/// A delay that is up to `jitter` longer or shorter than `delay`, but not negative.
pub fn random_delay(delay: Duration, jitter: Duration, rng: &mut Rng) -> Duration {
    let drawn = Duration::from_micros(rng.below(2 * jitter.as_micros() as u64 + 1));
    (delay + drawn).saturating_sub(jitter)
}

/// How long lost packets hold up so many bytes on a link with this delay in each direction.
///
/// A lost packet is sent again after a timeout, which doubles if it is lost again (RFC 6298).
/// Packets are lost independently, so only the one that is lost most often counts.
pub fn retransmission_delay(bytes: usize, delay: Duration, loss: f64, rng: &mut Rng) -> Duration {
    if loss <= 0.0 {
        return Duration::ZERO;
    }
    let lost_below = (loss.min(1.0) * u64::MAX as f64) as u64;
    let losses = |_| (0..RETRANSMISSIONS_MAX).take_while(|_| rng.next_u64() < lost_below).count();
    let losses_max = (0..bytes.div_ceil(PACKET_BYTES)).map(losses).max().unwrap_or(0);
    (RETRANSMISSION_MIN + 2 * delay) * ((1 << losses_max) - 1)
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn jitter_shortens_and_lengthens_the_delay() {
        let mut rng = Rng::new(1, 0, "jitter");
        let mut drawn: Vec<_> =
            (0..1_000).map(|_| random_delay(ms(80), ms(50), &mut rng)).collect();
        drawn.sort_unstable();
        assert!((ms(30)..ms(35)).contains(&drawn[0]), "{:?}", drawn[0]);
        assert!((ms(125)..=ms(130)).contains(&drawn[999]), "{:?}", drawn[999]);
        let has_zero = (0..1_000).any(|_| random_delay(ms(10), ms(50), &mut rng).is_zero());
        assert!(has_zero, "a delay that would be negative must be zero");
    }

    #[test]
    fn the_delay_doubles_with_each_loss_of_a_packet() {
        let mut rng = Rng::new(1, 0, "losses");
        let expected = ms((200 + 2 * 10) * (1 + 2 + 4 + 8 + 16 + 32));
        assert_eq!(retransmission_delay(1, ms(10), 1.0, &mut rng), expected);
    }

    #[test]
    fn losses_have_the_given_frequency() {
        let mut rng = Rng::new(1, 0, "losses");
        let mut delayed_count = |loss| {
            let delays = (0..10_000).map(|_| retransmission_delay(1_460, ms(0), loss, &mut rng));
            delays.filter(|delay| !delay.is_zero()).count()
        };
        assert!((900..1_100).contains(&delayed_count(0.1)));
        assert_eq!(delayed_count(0.0), 0);
    }
}
