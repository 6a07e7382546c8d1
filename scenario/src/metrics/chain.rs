//! The metrics of chains. Their formulas are in `measure/formulas.rs`.

use strum::VariantArray;

use super::{Better, MetricSpec, Unit};

/// A metric of a network that commits transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[expect(missing_docs, reason = "`spec` has the definitions")]
pub enum ChainMetric {
    Knee,
    PaymentsPerSecond,
    OfferedPerSecond,
    UnconfirmedShare,
    RefusedShare,
    LatencyMean,
    LatencyP50,
    LatencyP95,
    LatencyP99,
    LatencyMax,
    MessagesPerPayment,
    BytesPerPayment,
    MessagesPerBlock,
    VotesPerBlock,
    BytesPerBlock,
    BytesPerPeerSecond,
    BlocksPerSecond,
    PaymentsPerBlock,
    BlockDelayP50,
    BlockDelayP99,
    StaleRate,
    ForkRate,
    ReorganisationDepth,
    HashesPerPayment,
    JoulesPerPayment,
    SafetyTime,
    RewardDistance,
    RecoveryTime,
    SafetyTimePreMining,
    ClientLatencyMean,
    ClientLatencyP50,
    ClientLatencyP99,
    AcceptShare,
    WaitShare,
    AgreeShare,
    ConfirmShare,
    BlocksFound,
    CpuSecondsPerPayment,
    CertificateDelay,
    GossipReach,
    MessagesToDecide,
    MessagesToDecideTheory,
    LatencyTheory,
    ConsensusMessages,
    ConsensusBytes,
    PaymentMessages,
    PaymentBytes,
    BlockMessages,
    BlockBytes,
    UpkeepMessages,
    UpkeepBytes,
    WireBytesPerPayment,
    SignaturesMadePerPayment,
    SignaturesCheckedPerPayment,
    CpuCoresPerPeer,
    MemoryPeak,
    PaymentsAccepted,
    CoreWaitShare,
    EndorsementMessages,
    EndorsementBytes,
    ConsensusMessagesPerRound,
    ConsensusBytesPerRound,
    BlockDelayMax,
    FirstCommitLatencyMean,
    HonestStaleRate,
    HonestStaleRateTheory,
    HonestBlocksFound,
    PaymentCopies,
    BusiestNodeBytesPerSecond,
    BusiestNodeRatio,
    BusiestSecondBytes,
    BusiestNodeCores,
    BusiestNodeCpuRatio,
    BlockEvenness,
    ChainBytesPerPayment,
    ChainBytesPerDay,
    HeaderBytesPerDay,
    CatchUpTime,
    CatchUpBytes,
    ResourceCost,
    ServerCost,
    MiningCost,
    MiningEnergy,
    CapitalHeld,
    StakeInterest,
    BondInterest,
}

impl ChainMetric {
    /// All of them, in the order of their columns.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The metric's entry in the table.
    #[expect(clippy::too_many_lines, reason = "it is a table")]
    pub const fn spec(self) -> MetricSpec {
        match self {
            Self::Knee => MetricSpec {
                name: "knee",
                title: "saturation throughput",
                unit: Unit::PerSecond,
                better: Better::More,
                about: "the highest throughput that the network sustains, in tx/s; all other \
                        metrics are measured at a share of it",
            },
            Self::PaymentsPerSecond => MetricSpec {
                name: "payments_per_second",
                title: "throughput",
                unit: Unit::PerSecond,
                better: Better::More,
                about: "transactions committed within the window, per second (tx/s)",
            },
            Self::OfferedPerSecond => MetricSpec {
                name: "offered_per_second",
                title: "offered load",
                unit: Unit::PerSecond,
                better: Better::Neither,
                about: "transactions acknowledged within the window, per second (tx/s)",
            },
            Self::UnconfirmedShare => MetricSpec {
                name: "unconfirmed_share",
                title: "transactions never confirmed",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the window's transactions that were not committed by the end",
            },
            Self::RefusedShare => MetricSpec {
                name: "refused_share",
                title: "refused share",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the whole run's transactions that a node refused",
            },
            Self::LatencyMean => MetricSpec {
                name: "latency_mean",
                title: "mean latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "mean time from the acknowledgement of a transaction until half of the \
                        nodes have committed it",
            },
            Self::LatencyP50 => MetricSpec {
                name: "latency_p50",
                title: "median latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "median time from the acknowledgement of a transaction until half of the \
                        nodes have committed it",
            },
            Self::LatencyP95 => MetricSpec {
                name: "latency_p95",
                title: "latency, 95th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time from the acknowledgement within which half of the nodes have \
                        committed 95 % of the transactions",
            },
            Self::LatencyP99 => MetricSpec {
                name: "latency_p99",
                title: "latency, 99th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time from the acknowledgement within which half of the nodes have \
                        committed 99 % of the transactions",
            },
            Self::LatencyMax => MetricSpec {
                name: "latency_max",
                title: "longest latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "the longest time from the acknowledgement of a transaction until half of \
                        the nodes have committed it",
            },
            Self::MessagesPerPayment => MetricSpec {
                name: "messages_per_payment",
                title: "messages per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages sent by all nodes per committed transaction",
            },
            Self::BytesPerPayment => MetricSpec {
                name: "bytes_per_payment",
                title: "bytes per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes sent by all nodes per committed transaction",
            },
            Self::MessagesPerBlock => MetricSpec {
                name: "messages_per_block",
                title: "messages per block",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages sent by all nodes per block of the chain",
            },
            Self::VotesPerBlock => MetricSpec {
                name: "votes_per_block",
                title: "votes per block",
                unit: Unit::Number,
                better: Better::Less,
                about: "proposals and votes sent by all validators per block of the chain",
            },
            Self::BytesPerBlock => MetricSpec {
                name: "bytes_per_block",
                title: "bytes per block",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes sent by all nodes per block of the chain",
            },
            Self::BytesPerPeerSecond => MetricSpec {
                name: "bytes_per_peer_second",
                title: "bytes per node and second",
                unit: Unit::BytesPerSecond,
                better: Better::Less,
                about: "bytes sent by a node per second",
            },
            Self::BusiestNodeBytesPerSecond => MetricSpec {
                name: "busiest_node_bytes_per_second",
                title: "busiest node's traffic",
                unit: Unit::BytesPerSecond,
                better: Better::Less,
                about: "bytes sent per second by the node that has sent the most",
            },
            Self::BusiestNodeRatio => MetricSpec {
                name: "busiest_node_ratio",
                title: "busiest node's traffic over the mean",
                unit: Unit::Number,
                better: Better::Less,
                about: "bytes sent by the node that has sent the most, divided by the mean of all \
                        nodes",
            },
            Self::BusiestSecondBytes => MetricSpec {
                name: "busiest_second_bytes",
                title: "busiest second",
                unit: Unit::BytesPerSecond,
                better: Better::Less,
                about: "the most bytes that any node has sent within one second; it shows the \
                        bursts of leaders that take turns",
            },
            Self::BusiestNodeCores => MetricSpec {
                name: "busiest_node_cores",
                title: "busiest node's cores",
                unit: Unit::Number,
                better: Better::Less,
                about: "processor time per second of the node that has used the most",
            },
            Self::BusiestNodeCpuRatio => MetricSpec {
                name: "busiest_node_cpu_ratio",
                title: "busiest node's processor time over the mean",
                unit: Unit::Number,
                better: Better::Less,
                about: "processor time of the node that has used the most, divided by the mean of \
                        all nodes",
            },
            Self::BlockEvenness => MetricSpec {
                name: "block_evenness",
                title: "evenness of blocks",
                unit: Unit::Fraction,
                better: Better::More,
                about: "1 if the window's blocks were made in proportion to stake or hash power, \
                        and 1/n if one of n equal nodes made all",
            },
            Self::BlocksPerSecond => MetricSpec {
                name: "blocks_per_second",
                title: "blocks per second",
                unit: Unit::PerSecond,
                better: Better::Neither,
                about: "blocks of the chain that were found within the window, per second",
            },
            Self::PaymentsPerBlock => MetricSpec {
                name: "payments_per_block",
                title: "transactions per block",
                unit: Unit::Number,
                better: Better::Neither,
                about: "transactions per block of the chain",
            },
            Self::BlockDelayP50 => MetricSpec {
                name: "block_delay_p50",
                title: "block delay to half of the nodes",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time until half of the nodes have a block, averaged over the blocks",
            },
            Self::BlockDelayP99 => MetricSpec {
                name: "block_delay_p99",
                title: "block delay to 99 % of the nodes",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time until 99 % of the nodes have a block, averaged over the blocks",
            },
            Self::BlockDelayMax => MetricSpec {
                name: "block_delay_max",
                title: "block delay to the last node",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time until the last node has a block, averaged over the blocks",
            },
            Self::StaleRate => MetricSpec {
                name: "stale_rate",
                title: "stale rate",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the blocks found that are not on the chain",
            },
            Self::ForkRate => MetricSpec {
                name: "fork_rate",
                title: "fork rate",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the heights at which more than one block was found",
            },
            Self::ReorganisationDepth => MetricSpec {
                name: "reorganisation_depth",
                title: "reorganisation depth",
                unit: Unit::Blocks,
                better: Better::Less,
                about: "the depth of the deepest reorganisation of any node, in the whole run",
            },
            Self::HashesPerPayment => MetricSpec {
                name: "hashes_per_payment",
                title: "hashes per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "hashes per committed transaction, at the assumed hash rate",
            },
            Self::JoulesPerPayment => MetricSpec {
                name: "joules_per_payment",
                title: "energy per transaction",
                unit: Unit::Joules,
                better: Better::Less,
                about: "energy of mining, processor time and traffic per committed transaction, by \
                        the energy model",
            },
            Self::SafetyTime => MetricSpec {
                name: "safety_time",
                title: "time until safe",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time until the assumed attacker's chance of reversing a transaction is \
                        down to the accepted risk (Rosenfeld 2014), allowing for stale blocks",
            },
            Self::RewardDistance => MetricSpec {
                name: "reward_distance",
                title: "reward distance",
                unit: Unit::Fraction,
                better: Better::Less,
                about: "half the sum of the differences between the nodes' shares of blocks and of \
                        power, in the whole run",
            },
            Self::RecoveryTime => MetricSpec {
                name: "recovery_time",
                title: "recovery time",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time from the end of the last partition (without one: from the first \
                        fault) to the commit of a later transaction",
            },
            Self::SafetyTimePreMining => MetricSpec {
                name: "safety_time_pre_mining",
                title: "time until safe from pre-mining",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time until a transaction is equally safe from an attacker that mines ahead \
                        and wins ties",
            },
            Self::ClientLatencyMean => MetricSpec {
                name: "client_latency_mean",
                title: "mean client latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "mean time from the submission of a transaction until the client's own node \
                        has it confirmed, or decided",
            },
            Self::ClientLatencyP50 => MetricSpec {
                name: "client_latency_p50",
                title: "median client latency",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "median time from the submission of a transaction until the client's own \
                        node has it confirmed, or decided",
            },
            Self::ClientLatencyP99 => MetricSpec {
                name: "client_latency_p99",
                title: "client latency, 99th percentile",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "time from the submission within which 99 % of the transactions are \
                        confirmed at their client's node",
            },
            Self::AcceptShare => MetricSpec {
                name: "accept_share",
                title: "latency spent on acceptance",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the share of the client's mean latency until its node has accepted the \
                        transaction",
            },
            Self::WaitShare => MetricSpec {
                name: "wait_share",
                title: "latency spent waiting for a block",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the share of the client's mean latency from acceptance until a block is \
                        mined or proposed",
            },
            Self::AgreeShare => MetricSpec {
                name: "agree_share",
                title: "latency spent on gossip or votes",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the share of the client's mean latency from a block's creation until its \
                        node has the block, by gossip or votes",
            },
            Self::ConfirmShare => MetricSpec {
                name: "confirm_share",
                title: "latency spent on confirmations",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the share of the client's mean latency from the block's arrival until the \
                        last confirmation, or finality",
            },
            Self::BlocksFound => MetricSpec {
                name: "blocks_found",
                title: "blocks found",
                unit: Unit::Number,
                better: Better::Neither,
                about: "blocks found within the window, on the chain or not",
            },
            Self::CpuSecondsPerPayment => MetricSpec {
                name: "cpu_seconds_per_payment",
                title: "processor time per transaction",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "processor time of all nodes per committed transaction; simulated miners \
                        take none, and real ones hash at a toy rate",
            },
            Self::CertificateDelay => MetricSpec {
                name: "certificate_delay",
                title: "certificate delay",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "mean time from a validator's commit until it has the block's certificate",
            },
            Self::FirstCommitLatencyMean => MetricSpec {
                name: "first_commit_latency_mean",
                title: "mean latency to the first commit",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "mean time from a transaction's submission until the first node has \
                        committed it",
            },
            Self::HonestStaleRate => MetricSpec {
                name: "honest_stale_rate",
                title: "honest stale rate",
                unit: Unit::Share,
                better: Better::Less,
                about: "the share of the honest nodes' blocks that are not on the chain",
            },
            Self::HonestStaleRateTheory => MetricSpec {
                name: "honest_stale_rate_theory",
                title: "honest stale rate in theory",
                unit: Unit::Share,
                better: Better::Neither,
                about: "the share of the honest nodes' blocks that the adversary orphans by its \
                        formula, without other faults",
            },
            Self::HonestBlocksFound => MetricSpec {
                name: "honest_blocks_found",
                title: "honest blocks found",
                unit: Unit::Number,
                better: Better::Neither,
                about: "blocks found within the window by nodes that were honest in the whole run",
            },
            Self::GossipReach => MetricSpec {
                name: "gossip_reach",
                title: "nodes that gossip reaches",
                unit: Unit::Share,
                better: Better::More,
                about: "the share of the online honest nodes to which gossip sends a block; the \
                        others download it",
            },
            Self::MessagesToDecide => MetricSpec {
                name: "messages_to_decide",
                title: "messages that decide a block",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages per block that decide on it: proposals and votes, and the block's \
                        gossip unless it is final",
            },
            Self::MessagesToDecideTheory => MetricSpec {
                name: "messages_to_decide_theory",
                title: "messages that decide a block, in theory",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the messages that decide a block by the engine's formula, without faults; \
                        for a gossip mesh, an upper bound",
            },
            Self::LatencyTheory => MetricSpec {
                name: "latency_theory",
                title: "latency in theory",
                unit: Unit::Seconds,
                better: Better::Neither,
                about: "the client's latency by the engine's formula, from the mean link delay if \
                        blocks are final, otherwise from the block time",
            },
            Self::ConsensusMessages => MetricSpec {
                name: "consensus_messages",
                title: "consensus messages per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages of the engine's protocol per committed transaction",
            },
            Self::ConsensusBytes => MetricSpec {
                name: "consensus_bytes",
                title: "consensus bytes per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes of the engine's protocol per committed transaction",
            },
            Self::PaymentCopies => MetricSpec {
                name: "payment_copies",
                title: "copies of a transaction per node",
                unit: Unit::Number,
                better: Better::Less,
                about: "how often a node is sent a transaction outside of whole blocks and \
                        proposals: the bytes of those messages, divided by the transactions' size; \
                        needs `load.transaction-bytes`",
            },
            Self::PaymentMessages => MetricSpec {
                name: "payment_messages",
                title: "messages of transactions per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages that carry transactions, per committed transaction",
            },
            Self::PaymentBytes => MetricSpec {
                name: "payment_bytes",
                title: "bytes of transactions per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes that carry transactions, per committed transaction",
            },
            Self::BlockMessages => MetricSpec {
                name: "block_messages",
                title: "messages of blocks per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages that carry blocks, per committed transaction",
            },
            Self::BlockBytes => MetricSpec {
                name: "block_bytes",
                title: "bytes of blocks per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes that carry blocks, per committed transaction",
            },
            Self::UpkeepMessages => MetricSpec {
                name: "upkeep_messages",
                title: "maintenance messages per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "all other messages per committed transaction: tips, reminders, and the \
                        maintenance of gossip and overlays",
            },
            Self::UpkeepBytes => MetricSpec {
                name: "upkeep_bytes",
                title: "maintenance bytes per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes of all other messages per committed transaction",
            },
            Self::WireBytesPerPayment => MetricSpec {
                name: "wire_bytes_per_payment",
                title: "wire bytes per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes sent by all sockets per confirmed transaction",
            },
            Self::SignaturesMadePerPayment => MetricSpec {
                name: "signatures_made_per_payment",
                title: "signatures made per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "signatures made by all nodes per confirmed transaction, without the \
                        sender's own",
            },
            Self::SignaturesCheckedPerPayment => MetricSpec {
                name: "signatures_checked_per_payment",
                title: "signatures checked per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "signatures verified by all nodes per confirmed transaction, singly or in \
                        batches",
            },
            Self::CpuCoresPerPeer => MetricSpec {
                name: "cpu_cores_per_peer",
                title: "processor cores per node",
                unit: Unit::Number,
                better: Better::Less,
                about: "processor cores used by a node, on average; simulated miners take none, and \
                        real ones hash at a toy rate",
            },
            Self::MemoryPeak => MetricSpec {
                name: "memory_peak",
                title: "peak memory",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "the peak memory of a node, on average",
            },
            Self::PaymentsAccepted => MetricSpec {
                name: "payments_accepted",
                title: "transactions accepted",
                unit: Unit::Number,
                better: Better::Neither,
                about: "the window's transactions that were accepted",
            },
            Self::CoreWaitShare => MetricSpec {
                name: "core_wait_share",
                title: "core wait share",
                unit: Unit::Share,
                better: Better::Less,
                about: "the time that a node's threads waited for a core, beyond 50 µs for each \
                        wake-up, as a share of the time measured",
            },
            Self::EndorsementMessages => MetricSpec {
                name: "endorsement_messages",
                title: "endorsement messages per transaction",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages that certify the blocks of an ordering protocol, per committed \
                        transaction",
            },
            Self::EndorsementBytes => MetricSpec {
                name: "endorsement_bytes",
                title: "endorsement bytes per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes that certify the blocks of an ordering protocol, per committed \
                        transaction",
            },
            Self::ConsensusMessagesPerRound => MetricSpec {
                name: "consensus_messages_per_round",
                title: "consensus messages per round",
                unit: Unit::Number,
                better: Better::Less,
                about: "messages of the engine's protocol per round, or per block if it counts no \
                        rounds",
            },
            Self::ConsensusBytesPerRound => MetricSpec {
                name: "consensus_bytes_per_round",
                title: "consensus bytes per round",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes of the engine's protocol per round, or per block if it counts no \
                        rounds",
            },
            Self::ChainBytesPerPayment => MetricSpec {
                name: "chain_bytes_per_payment",
                title: "chain per transaction",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes of the window's blocks on the main chain, with headers and \
                        certificates, per transaction in them",
            },
            Self::ChainBytesPerDay => MetricSpec {
                name: "chain_bytes_per_day",
                title: "chain per day",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes by which the main chain grows in a day at this load, with headers \
                        and certificates",
            },
            Self::HeaderBytesPerDay => MetricSpec {
                name: "header_bytes_per_day",
                title: "headers per day",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "bytes of a day's headers with their certificates, which a light client \
                        loads",
            },
            Self::CatchUpTime => MetricSpec {
                name: "catch_up_time",
                title: "time to catch up",
                unit: Unit::Seconds,
                better: Better::Less,
                about: "mean time from the start of an `absent` node until it has the height that \
                        the chain had then",
            },
            Self::CatchUpBytes => MetricSpec {
                name: "catch_up_bytes",
                title: "bytes to catch up",
                unit: Unit::Bytes,
                better: Better::Less,
                about: "mean bytes that such a node has received until it has caught up",
            },
            Self::ResourceCost => MetricSpec {
                name: "resource_cost",
                title: "resources per year",
                unit: Unit::Dollars,
                better: Better::Less,
                about: "the cost of a year's servers and mining",
            },
            Self::ServerCost => MetricSpec {
                name: "server_cost",
                title: "servers per year",
                unit: Unit::Dollars,
                better: Better::Less,
                about: "the cost of all nodes for a year: their cores, at least one each, the \
                        bytes that they send, and the storage of a year's chain",
            },
            Self::MiningCost => MetricSpec {
                name: "mining_cost",
                title: "mining per year",
                unit: Unit::Dollars,
                better: Better::Less,
                about: "a year's interest, wear and electricity of the miners' machines",
            },
            Self::MiningEnergy => MetricSpec {
                name: "mining_energy",
                title: "mining energy per year",
                unit: Unit::WattHours,
                better: Better::Less,
                about: "the electricity that the miners' machines take in a year",
            },
            Self::CapitalHeld => MetricSpec {
                name: "capital_held",
                title: "capital held",
                unit: Unit::Dollars,
                better: Better::Neither,
                about: "the worth of the machines or the stake that make an attack take \
                        `security.capital`",
            },
            Self::StakeInterest => MetricSpec {
                name: "stake_interest",
                title: "interest on stake per year",
                unit: Unit::Dollars,
                better: Better::Less,
                about: "the interest that the owners of the stake forgo in a year; it uses no \
                        resource",
            },
            Self::BondInterest => MetricSpec {
                name: "bond_interest",
                title: "interest if bonded",
                unit: Unit::Dollars,
                better: Better::Less,
                about: "the same for an engine that weighs no stake, if its validators had to \
                        lock bonds; it is hypothetical",
            },
        }
    }
}
