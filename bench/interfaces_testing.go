package main

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

const fixtureRecords = 200 // in each of several topics

// testingScenes has what a test does with its broker.
func testingScenes() []scene {
	starts := func(name string) probe {
		return probe{name: name, run: func(t *trial) float64 {
			s := t.startWeir("--fixtures", t.fixtures())
			used := must(s.cpu())
			t.expectRecords(s.broker, t.n, "t0")
			return used
		}}
	}
	withFixtures := func(t *trial) { t.startWithFixtures(1, t.n) }
	kfakeStarts := probe{"a new kfake", func(t *trial) float64 { return must(t.startKfake().cpu()) }, "kfake"}
	return []scene{
		{0, "", withFixtures, append([]comparison{
			{starts("tests: start"), kfakeStarts},
			{probe{name: "tests: reset", run: func(t *trial) float64 { return t.reset() }}, kfakeStarts},
		}, packageRows("start", starts("the broker alone"), func(_ *trial, w *packageWorker) float64 { return w.startTime })...)},
		{10_000, "records", withFixtures, append([]comparison{
			{starts("tests: start with fixtures"), prints("`kcat -J`", "\n", kcatTool, "-C", "-e", "-J", "-t", "t0")},
			{writesOne("tests: write a record with a key, 100 times", "anna"), writesOne("without a key", nil)},
		}, packageRows("read", probe{name: "the broker alone", run: func(t *trial) float64 {
			return costOf(t.server.broker, func() {
				expectText(t.post(t.server.urls.ControlURL+"/records/read", object{"topic": "t0"}), `"offset"`, t.n)
			})
		}}, func(t *trial, w *packageWorker) float64 { return w.do("read", t.n) })...)},
		{100, "calls", func(t *trial) { t.startWithFixtures(1, 0) }, packageRows("produce",
			probe{name: "the broker alone", run: func(t *trial) float64 { return t.writeSingly(t.n, "anna") }},
			func(t *trial, w *packageWorker) float64 {
				used := w.do(fmt.Sprint("produce ", t.n), 0)
				w.do("read", t.n)
				return used
			})},
		{5, "topics", func(t *trial) { t.startWithFixtures(t.n, fixtureRecords) }, []comparison{{
			probe{name: "tests: reset with fixtures, after one write", run: func(t *trial) float64 {
				t.writeSingly(1, nil)
				used := t.reset()
				t.expectRecords(t.server.broker, t.n*fixtureRecords, numbered("t", t.n)...)
				return used
			}},
			probe{"a new kfake with as many", func(t *trial) float64 {
				kfake := t.startKfake()
				t.fillTopics(kfake, 12, fixtureRecords)
				return must(kfake.cpu())
			}, "kfake"},
		}}},
		{5, "topics", startServer, []comparison{{weir: probe{name: "tests: reset of a test's topics and schemas", run: resetsOwn}}}},
		{100, "topics", func(*trial) {}, []comparison{
			besideKfake("create topics", func(t *trial, b *broker) float64 {
				return costOf(b, func() { t.create(b, 1, numbered("t", t.n)...) })
			}),
			besideKfake("delete topics with records", deletesTopics),
		}},
		{300, "commits", func(*trial) {}, []comparison{besideKfake("commit offsets", commitsOffsets)}},
		{100, "transactions", func(*trial) {}, []comparison{besideKfake("transactions", commitsTransactions)}},
	}
}

// reset returns the CPU time of a reset.
func (t *trial) reset() float64 {
	return costOf(t.server.broker, func() { t.post(t.server.urls.ResetURL, object{}) })
}

// writeSingly returns the broker's CPU time for n requests that write a record to the topic t0.
func (t *trial) writeSingly(n int, key any) float64 {
	return costOf(t.server.broker, func() {
		for range n {
			body := object{"topic": "t0", "records": []object{{"key": key, "value": "tea"}}}
			expectText(t.post(t.server.urls.ControlURL+"/records/write", body), `"offset"`, 1)
		}
	})
}

func writesOne(name string, key any) probe {
	return probe{name: name, run: func(t *trial) float64 {
		used := t.writeSingly(100, key)
		t.reset() // other probes count the records
		return used
	}}
}

// fillTopics creates the scene's number of topics, with so many partitions and records each.
func (t *trial) fillTopics(b *broker, partitions, records int) []string {
	topics := numbered("t", t.n)
	t.create(b, partitions, topics...)
	t.send(b, fullBatches, t.orderRecords(records, topics...))
	return topics
}

func resetsOwn(t *trial) float64 {
	t.fillTopics(t.server.broker, 12, fixtureRecords)
	for _, subject := range numbered("s", 4*t.n) {
		t.register(t.server, subject, "AVRO", smallSchema(subject))
	}
	used := t.reset()
	expectText(t.get(t.server.urls.SchemaRegistryURL+"/subjects"), `"s`, 0)
	expectText(t.get(t.server.urls.RestURL+"/topics"), `"t`, 0)
	return used
}

func (t *trial) startKfake() *broker {
	b := t.placeServer("kfake")
	b.args = []string{"bin/packages/testtime", "kfake", strconv.Itoa(b.port)}
	check(b.start())
	check(awaitReady(b, "", 0))
	return b
}

// besideKfake does the same work with a new Weir and a new kfake.
func besideKfake(name string, work func(*trial, *broker) float64) comparison {
	return comparison{
		probe{name: name, run: func(t *trial) float64 { return work(t, t.startWeir().broker) }},
		probe{"kfake: " + name, func(t *trial) float64 { return work(t, t.startKfake()) }, "kfake"},
	}
}

func deletesTopics(t *trial, b *broker) float64 {
	topics := t.fillTopics(b, 1, 1)
	return costOf(b, func() {
		deleted := must(t.admin(b).DeleteTopics(t.ctx, topics...))
		check(deleted.Error())
		expect("topics", len(deleted), t.n)
	})
}

func commitsOffsets(t *trial, b *broker) float64 {
	t.create(b, 1, "t0")
	admin := t.admin(b)
	t.commit(admin, "g", "t0", 0) // creates the coordinator's topic
	return costOf(b, func() {
		for i := range t.n {
			t.commit(admin, "g", "t0", i+1)
		}
	})
}

func commitsTransactions(t *trial, b *broker) float64 {
	t.create(b, 1, "t0")
	client := t.client(b, kgo.TransactionalID("bench"), kgo.DefaultProduceTopic("t0"))
	commit := func() {
		check(client.BeginTransaction())
		check(client.ProduceSync(t.ctx, kgo.StringRecord("tea")).FirstErr())
		check(client.EndTransaction(t.ctx, kgo.TryCommit))
	}
	commit() // creates the coordinator's topic
	return costOf(b, func() {
		for range t.n {
			commit()
		}
	})
}
