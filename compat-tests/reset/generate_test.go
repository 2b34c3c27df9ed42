package reset

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// The probe uses orders, which is in the fixtures, and invoices, which it creates. Each has a consumer,
// whose group has the topic's name. No client under test uses scratch.
const orders, invoices, scratch = "orders", "invoices", "scratch"

// probePartitions is the number of partitions of both topics during a probe.
const probePartitions = 2

// faults are the requests to /faults/add, without "times".
var faults = map[string]string{
	"fetch-error":     `"keys":["Fetch","ShareFetch"],"error":"NOT_LEADER_OR_FOLLOWER"`,
	"fetch-delay":     `"keys":["Fetch","ShareFetch"],"delay":"10s"`,
	"fetch-lost":      `"keys":["Fetch","ShareFetch"],"lose_response":true`,
	"heartbeat-error": `"keys":["Heartbeat","ShareGroupHeartbeat"],"error":"NOT_COORDINATOR"`,
	"commit-lost":     `"keys":["OffsetCommit","ShareAcknowledge"],"lose_response":true`,
	"commit-delay":    `"keys":["OffsetCommit","ShareAcknowledge"],"delay":"10s"`,
	"produce-error":   `"keys":["Produce"],"error":"NOT_ENOUGH_REPLICAS"`,
}

// generate returns a script with n tests, each followed by a reset. Most are also followed by a probe;
// without it, the next test starts with clients that may not have recovered yet.
// Each client gets other tests.
func generate(seed uint64, client string, nodes, n int) string {
	random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE(fmt.Append(nil, client, nodes)))))
	var script []string
	for i := range n {
		g := generator{Rand: random, nodes: nodes, partitions: map[string]int{orders: probePartitions}, deleted: map[string]bool{}}
		g.test()
		script = append(append(script, g.steps...), "reset")
		if i == n-1 || random.IntN(4) > 0 {
			script = append(script, "probe", "reset")
		}
	}
	return strings.Join(script, "; ")
}

// generator generates one test. It tracks enough state that a call of the client under test can
// return: one that is pending would continue in the next test.
type generator struct {
	*rand.Rand
	nodes      int
	partitions map[string]int  // of the existing topics
	deleted    map[string]bool // even if created again, which some clients never accept
	steps      []string
}

func (g *generator) add(words ...any) {
	g.steps = append(g.steps, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *generator) test() {
	for range 1 + g.IntN(6) {
		if g.IntN(4) == 0 {
			g.changeCluster()
		} else {
			g.changeTopic(g.pick(orders, orders, invoices, invoices, scratch))
		}
		if g.IntN(4) == 0 {
			g.add("pause", g.pick("100ms", "600ms", "1500ms"))
		}
	}
	// These steps come last, because they would block the others.
	switch g.IntN(10) {
	case 0, 1, 2:
		g.add("fault", g.pick(slices.Sorted(maps.Keys(faults))...))
		if g.partitions[orders] > 0 {
			g.add("write", orders, 1)
		}
		g.add("pause", "600ms")
	case 3:
		g.add("config", "broker", "all", g.pick("message.max.bytes=20", "min.insync.replicas=4"))
	case 4:
		g.add("stop", 1+g.IntN(g.nodes), "of", g.nodes)
	}
}

func (g *generator) changeCluster() {
	switch g.IntN(4) {
	case 0:
		g.add("config", "broker", g.pick("all", "1"), g.pick("log.retention.ms=3600000", "compression.type=gzip"))
	case 1:
		g.add("config", "group", g.pick(orders, invoices, auditGroup),
			g.pick("share.auto.offset.reset=latest", "share.isolation.level=read_committed", "consumer.session.timeout.ms=50000"))
	default:
		g.add(g.pick("restart", "crash"), 1+g.IntN(g.nodes), "of", g.nodes)
	}
}

func (g *generator) changeTopic(topic string) {
	if g.partitions[topic] == 0 {
		g.create(topic)
	}
	switch g.IntN(11) {
	case 0, 1:
		g.add("delete", topic)
		g.partitions[topic], g.deleted[topic] = 0, true
		if g.IntN(2) == 0 {
			g.create(topic)
			g.add("write", topic, 1+g.IntN(4))
		}
	case 2:
		g.partitions[topic] += 1 + g.IntN(2)
		g.add("grow", topic, g.partitions[topic])
	case 3:
		g.add("config", "topic", topic, g.pick("retention.ms=3600000", "cleanup.policy=compact", "compression.type=gzip"))
	case 4:
		// Commits that rise to the probe's cannot be told from the progress of the reader in startTools.
		if offset := g.IntN(7); offset > auditOffset {
			g.add("offsets", auditGroup, topic, offset)
		} else {
			g.add("offsets", "other", topic, offset)
		}
	case 5:
		g.add("rewind", topic, g.IntN(2))
	case 6:
		g.add("transaction", topic)
	case 7:
		if g.nodes > 1 {
			g.add("move", topic, g.IntN(g.partitions[topic]))
		}
		fallthrough
	default:
		g.useTopic(topic)
	}
}

func (g *generator) create(topic string) {
	g.partitions[topic] = probePartitions + []int{0, 0, 0, -1, 1}[g.IntN(5)]
	g.add("create", topic, g.partitions[topic])
}

// useTopic writes records, so that the log becomes shorter than the probe's, as long, or longer.
func (g *generator) useTopic(topic string) {
	if topic == scratch || g.deleted[topic] {
		g.add("write", topic, 1+g.IntN(6))
		return
	}
	how := g.pick("write", "send")
	if g.partitions[topic] < probePartitions { // the producer remembers more
		how = "write"
	}
	g.add(how, topic, 1+g.IntN(6))
	for _, step := range []string{"consume", "commit"}[:g.IntN(3)] {
		g.add(step, topic)
	}
}
