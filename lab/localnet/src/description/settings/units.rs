//! Reads and writes amounts, durations and hash rates with their units.

pub(super) mod coins {
    use serde::{Deserializer, Serializer, de};
    use synod_ledger::Amount;
    use synod_sim::model::number_or_text;

    pub(crate) fn serialize<S: Serializer>(
        amount: &Amount,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(amount)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Amount, D::Error> {
        number_or_text(deserializer)?.parse().map_err(de::Error::custom)
    }
}

pub(super) mod duration {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer};
    use synod_sim::model::Span;
    use synod_text::duration::DurationForm;

    pub(crate) fn serialize<S: Serializer>(
        duration: &Duration,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&DurationForm::Millis.format(*duration))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Duration, D::Error> {
        Span::deserialize(deserializer).map(Span::duration)
    }
}

pub(super) mod hash_rate {
    use serde::{Deserializer, Serializer, de};
    use synod_node::config::parse_hash_rate;
    use synod_sim::model::number_or_text;

    pub(crate) fn serialize<S: Serializer>(rate: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        // Write all digits, because the short form, such as `50k`, is rounded.
        serializer.collect_str(rate)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        parse_hash_rate(&number_or_text(deserializer)?).map_err(de::Error::custom)
    }
}
