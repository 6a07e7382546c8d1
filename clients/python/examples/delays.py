"""Simulates a chain, and then measures how its stale rate grows with the delay of links."""

from synod_client import run_experiment, simulate

scenario = {
    "peers": 20,
    "topology": {"kind": "random-regular", "degree": 4},
    "links": {"delay": "100 ms"},
    "chain": {"block-time": "5 s"},
}

result = simulate({**scenario, "stop": {"time": "5 min"}}, seed=7)
print("stale rate:", result["outcome"]["chain"]["stale_rate"])

delay = {"name": "delay", "fields": ["links.delay"], "values": ["50 ms", "200 ms", "800 ms"]}
records = run_experiment(
    {"name": "delays", "duration": "5 min", "scenario": scenario, "axes": [delay]}, repetitions=3
)
print(len(records), "runs")
