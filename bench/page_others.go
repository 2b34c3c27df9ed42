package main

// pageOthers ends the page. It has the figures that other programs than this one have measured.
const pageOthers = "" +
	"\n" +
	"## Other measurements\n" +
	"\n" +
	"These are single runs of Weir alone, on two AMD EPYC cores that other work shared. `make bench` does not repeat them.\n" +
	"\n" +
	"| Subject | Result | Method |\n" +
	"|---|---|---|\n" +
	"| a test with a new broker, or with a reset | 47 or 7 ms with pytest, 52 or 13 ms with JUnit, 48 or 6 ms in Node.js | 220 tests that write and read one record, minus 20; the median of three runs |\n" +
	"| memory of `weir consume --where` | under 140 MiB, for one million and for ten million JSON records of 70 B | [consume-where.json](../../bench/results/consume-where.json) |\n" +
	"| [hot reload](../test/recipes.md#avoid-the-45-second-wait-after-a-hot-reload) | a killed consumer's successor commits after 1.3 s, or 5.4 s with KIP-848 | `TestHotReload`, [facts.json](../../bench/results/facts.json) |\n" +
	"| [facts](findings.md#facts) about a consumer | appear within 0.7 s; repeated-delivery and nothing-committed within 5.0 s, including the first rebalance | `TestFacts`, the same file |\n" +
	"| a session timeout of 45 s in [virtual time](../stack/go.md#tests-in-virtual-time) | 0.03 s of CPU time, or 0.12 s with three brokers | `TestVirtualSessionTimeout` in `broker/brokertest` |\n" +
	"| an hour's retention in virtual time | 0.1 s of CPU time, or 4 s with three brokers | `TestVirtualRetention` |\n" +
	"| the filter encrypt, 500 B records | 1.5 times the CPU time of decoding and encoding them, or 0.9 times with lz4 | `go test -bench . ./proxy/filter/encrypt` |\n" +
	"| the filter mask, two fields of 200 B of JSON | 2.4 times that CPU time, or 2.7 times with zstd | `go test -bench . ./proxy/filter/mask` |\n" +
	"| the filter shadow | the median latency of a 1 KiB Produce request rises from 22 to 30 µs, and the total CPU time by 50 to 90% | `go test -bench . ./proxy/filter/shadow` |\n" +
	"\n" +
	"[network.json](../../bench/results/network.json) compares Weir with Kafka on delayed links (`bench/run network`), and\n" +
	"[budgets.json](../../bench/results/budgets.json) has runs under [memory limits](../operate/limits.md) (`bench/run -only '^limits'`).\n"
