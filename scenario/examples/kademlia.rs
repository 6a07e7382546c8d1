//! Measures a Kademlia network: `kademlia PEERS LOOKUPS [SEED [K [ALPHA]]]` builds a network
//! through the protocol and looks up random keys. `K` is the size of a bucket, and `ALPHA` the
//! number of parallel requests of a lookup.

use std::time::{Duration, Instant};

use synod_scenario::overlay::kademlia::{Network, NetworkConfig, RequestResult};

/// The memory of a contact in a routing table. `synod-dht` asserts it at compile time.
const CONTACT_BYTES: f64 = 40.0;

fn main() {
    let numbers: Vec<u64> =
        std::env::args().skip(1).map(|text| text.parse().expect("expected a number")).collect();
    let peers = numbers.first().copied().unwrap_or(10_000) as u32;
    let lookups = numbers.get(1).copied().unwrap_or(10_000) as u32;
    let k = numbers.get(3).copied().unwrap_or(20) as u8;
    let mut config = NetworkConfig::new(numbers.get(2).copied().unwrap_or(1), peers);
    config.params.k = k;
    config.params.alpha = numbers.get(4).copied().unwrap_or(3) as u8;

    // The network grows slowly, so that the measured memory contains few messages in transit.
    config.growth = Duration::from_secs(200);

    let started_at = Instant::now();
    let cpu_before = cpu_secs();
    let mut network = Network::build(config);
    let build_messages = network.net().stats().delivered;
    let build_cpu_secs = cpu_secs() - cpu_before;
    println!(
        "built: {peers} peers, {:.2} s wall, {build_cpu_secs:.2} s CPU, {build_messages} messages \
         delivered ({:.2} M/s), {:.0} s virtual",
        started_at.elapsed().as_secs_f64(),
        build_messages as f64 / build_cpu_secs / 1e6,
        network.net().now().as_secs()
    );
    let (known, mean) = network.known_nodes();
    let rss = status_kib("VmRSS");
    println!(
        "known nodes: {mean:.1} per peer, {:.1} MiB; resident {:.1} MiB, {:.0} bytes per peer \
         besides the tables; peak {:.1} MiB",
        known as f64 * CONTACT_BYTES / 1048576.0,
        rss as f64 / 1024.0,
        (rss as f64 * 1024.0 - known as f64 * CONTACT_BYTES) / f64::from(peers),
        status_kib("VmHWM") as f64 / 1024.0
    );
    for traffic in network.net().counters().traffic.by_kind() {
        println!("  {}: {} sent", traffic.kind, traffic.sent.messages);
    }

    let started_at = Instant::now();
    let cpu_before = cpu_secs();
    let answers = network.run_lookups(lookups, Duration::from_millis(1));
    let lookup_cpu_secs = cpu_secs() - cpu_before;
    let lookup_messages = network.net().stats().delivered - build_messages;
    println!(
        "{} lookups: {:.2} s wall, {lookup_cpu_secs:.2} s CPU, {lookup_messages} messages \
         delivered ({:.2} M/s)",
        answers.len(),
        started_at.elapsed().as_secs_f64(),
        lookup_messages as f64 / lookup_cpu_secs / 1e6
    );
    let count = answers.len().max(1) as f64;
    let mean = |part: fn(&synod_dht::overlay::Cost) -> u32| {
        answers.iter().map(|(_, answer)| f64::from(part(&answer.cost))).sum::<f64>() / count
    };
    println!(
        "requests {:.2}, hops {:.2}, timeouts {:.2} per lookup",
        mean(|cost| cost.messages),
        mean(|cost| cost.hops),
        mean(|cost| cost.timeouts)
    );
    let mut closest_found = 0;
    let mut all_found = 0;
    let checked = &answers[..answers.len().min(2_000)];
    for (key, answer) in checked {
        let RequestResult::Found(Ok(found)) = &answer.answer else { continue };
        let expected = network.closest_nodes(*key, usize::from(k));
        closest_found += u32::from(found.first() == expected.first());
        all_found += u32::from(*found == expected);
    }
    println!(
        "of {} checked lookups, {closest_found} found the closest node and {all_found} all {k} \
         closest nodes",
        checked.len()
    );
    println!(
        "peak {:.1} MiB, trace {:016x}",
        status_kib("VmHWM") as f64 / 1024.0,
        network.net().digest()
    );
}

/// The processor time of this process in seconds.
fn cpu_secs() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("this example needs Linux");
    let fields: Vec<&str> =
        stat.rsplit(')').next().expect("the name is in brackets").split_whitespace().collect();
    // User and system time are the 14th and 15th field of the file. They count hundredths of a
    // second.
    let ticks: u64 =
        fields[11..13].iter().map(|field| field.parse::<u64>().expect("times are numbers")).sum();
    ticks as f64 / 100.0
}

fn status_kib(field: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("this example needs Linux");
    let line = status
        .lines()
        .find(|line| line.starts_with(field))
        .expect("the field is in the status file");
    line.split_whitespace()
        .nth(1)
        .expect("the field has a value")
        .parse()
        .expect("the value is a number")
}
