//! The names, units and meanings of a run's figures.

/// The description of a figure: its name, its unit, whether a higher figure is better (`None` if
/// neither direction is), and its meaning.
pub type MetricInfo = (&'static str, &'static str, Option<bool>, &'static str);

/// Like the figure `safety_time`, against a stronger attacker.
pub const SAFETY_AGAINST_PRE_MINING: MetricInfo = (
    "safety_time_pre_mining",
    "s",
    Some(false),
    "time until a payment is as safe from an attacker that mines ahead and wins ties",
);

/// All figures except those of the other constants in [`measure`](mod@super).
pub const METRICS: [MetricInfo; 26] = [
    (
        "payments_per_second",
        "1/s",
        Some(true),
        "payments carried: those that were committed within the window, per second",
    ),
    ("offered_per_second", "1/s", None, "payments acknowledged within the window, per second"),
    (
        "unconfirmed_share",
        "",
        Some(false),
        "the share of the window's payments that were not committed by the end",
    ),
    ("refused_share", "", Some(false), "the share of the whole run's payments that a peer refused"),
    (
        "latency_mean",
        "s",
        Some(false),
        "mean time from the acknowledgement of a payment until half of the peers have committed it",
    ),
    (
        "latency_p50",
        "s",
        Some(false),
        "median time from the acknowledgement of a payment until half of the peers have committed \
         it",
    ),
    (
        "latency_p95",
        "s",
        Some(false),
        "time from the acknowledgement within which half of the peers have committed 95 % of the \
         payments",
    ),
    (
        "latency_p99",
        "s",
        Some(false),
        "time from the acknowledgement within which half of the peers have committed 99 % of the \
         payments",
    ),
    (
        "latency_max",
        "s",
        Some(false),
        "the longest time from the acknowledgement of a payment until half of the peers have \
         committed it",
    ),
    ("messages_per_payment", "", Some(false), "messages sent by all peers per committed payment"),
    ("bytes_per_payment", "B", Some(false), "bytes sent by all peers per committed payment"),
    ("messages_per_block", "", Some(false), "messages sent by all peers per block of the chain"),
    (
        "votes_per_block",
        "",
        Some(false),
        "proposals and votes sent by all validators per block of the chain",
    ),
    ("bytes_per_block", "B", Some(false), "bytes sent by all peers per block of the chain"),
    ("bytes_per_peer_second", "B/s", Some(false), "bytes sent by a peer per second"),
    (
        "blocks_per_second",
        "1/s",
        None,
        "blocks of the chain that were found within the window, per second",
    ),
    ("payments_per_block", "", None, "payments per block of the chain"),
    (
        "block_delay_p50",
        "s",
        Some(false),
        "time until half of the peers have a block, averaged over the blocks",
    ),
    (
        "block_delay_p99",
        "s",
        Some(false),
        "time until 99% of the peers have a block, averaged over the blocks",
    ),
    ("stale_rate", "", Some(false), "the share of the blocks found that are not on the chain"),
    (
        "fork_rate",
        "",
        Some(false),
        "the share of the heights at which more than one block was found",
    ),
    (
        "reorganisation_depth",
        "blocks",
        Some(false),
        "the depth of the deepest reorganisation of any peer, in the whole run",
    ),
    (
        "hashes_per_payment",
        "",
        Some(false),
        "hashes per committed payment, at the hash rate of the energy model",
    ),
    (
        "joules_per_payment",
        "J",
        Some(false),
        "energy of mining, processor time and traffic per committed payment, by the energy model",
    ),
    (
        "safety_time",
        "s",
        Some(false),
        "time until the assumed attacker's chance of reverting a payment is as low as accepted \
         (Rosenfeld 2014)",
    ),
    (
        "reward_distance",
        "",
        Some(false),
        "half the sum of the differences between the peers' shares of blocks and of power, in the \
         whole run",
    ),
];

/// The figures from which others are calculated.
pub const COUNTS: [MetricInfo; 2] = [
    ("blocks_found", "", None, "blocks found within the window, on the chain or not"),
    (
        "cpu_seconds_per_payment",
        "s",
        Some(false),
        "processor time of all peers per committed payment, without mining",
    ),
];

/// The message kinds of PBFT's three phases.
pub const VOTES: [&str; 3] = ["commit", "pre_prepare", "prepare"];

/// The figure that only runs with faults have.
pub const RECOVERY: MetricInfo = (
    "recovery_time",
    "s",
    Some(false),
    "time from the end of the last partition (without one: from the first fault) to the commit of \
     a later payment",
);

/// The figure of a run whose blocks are gossiped whole.
pub const GOSSIP_REACH: MetricInfo = (
    "gossip_reach",
    "",
    Some(true),
    "the share of the online honest peers to which gossip sends a block; the others download it",
);
