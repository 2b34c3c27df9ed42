package console

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	compat "weir/compat-tests"
)

// topicCell is a script for the text of a cell in the list of topics.
func topicCell(topic, label string) string {
	return `document.querySelector('[data-id="` + topic + `"] [data-label="` + label + `"]')?.innerText`
}

func commitOffset(t *testing.T, c *kgo.Client, group, topic string, partition int32, at int64) {
	t.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, partition, at, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(t.Context(), group, offsets); err != nil {
		t.Fatal(err)
	}
}

// Counts say what they count and what they lack, and an outage leads to its partitions.
func TestCountsInAnOutage(t *testing.T) {
	first := compat.Start(t)
	second := compat.Start(t, "cluster.join="+first.Addr)
	third := compat.Start(t, "cluster.join="+first.Addr)
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr+","+second.Addr, "--listen", "127.0.0.1:0")
	b := open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready))
	b.visit("/brokers")
	b.sees("3 of 3")
	last := b.eval(`[...document.querySelectorAll("tbody tr")].find(r => r.innerText.includes("` + third.Addr + `")).dataset.id`)
	id, err := strconv.Atoi(last)
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, first.Addr)
	createOn(t, c, "orders", []int32{1}, []int32{int32(id)})
	createOn(t, c, "copies", []int32{1, int32(id)})
	createOn(t, c, "healthy", []int32{1})
	for _, partition := range []int32{0, 0, 1} {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	b.visit("/")
	b.equals(topicCell("orders", "offsets"), "3")
	if b.shows("Records") {
		t.Error("the list calls offsets records")
	}

	third.Kill(t)
	b.sees("1 offline partition: broker " + last + " is offline")
	b.equals(topicCell("orders", "offsets"), "at least 2")
	b.equals(`[...document.querySelectorAll("td.name")].map(e => e.innerText).join()`,
		"copies 1 under-replicated partition,healthy,orders 1 offline partition")
	b.everyLook("outage")
	const listed = `[...document.querySelectorAll("[data-page=unhealthy] [data-id]")].map(e => e.dataset.id).join()`
	for link, want := range map[string]string{
		`p a[href*="problem=offline"]`: "orders/1", `p a[href*="problem=under"]`: "copies/0", `[data-id=orders] .bad`: "orders/1",
	} {
		b.visit("/")
		b.click(link)
		b.equals(listed, want)
	}
	b.visit("/brokers")
	b.click(`.tile a[href="/partitions"]`)
	b.equals(listed, "copies/0,orders/1")
	b.everyLook("unhealthy")
	b.visit("/topics/orders/usage")
	b.sees("Offsets\nat least 2")
	if out := runWeir(t, first.Addr, "topics"); !strings.Contains(out, "OFFSETS") || !strings.Contains(out, "at least 2") {
		t.Errorf("weir topics prints:\n%s", out)
	}
}

// The lag of a topic leads to the group that has it, and a finding to the group that it is about.
func TestLagLeadsToItsGroup(t *testing.T) {
	page, clients := start(t, "findings.stall.ms=600")
	c := connect(t, clients)
	createOn(t, c, "orders", []int32{1}, []int32{1})
	for _, partition := range []int32{0, 0, 0, 0, 1} {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	commitOffset(t, c, "behind", "orders", 0, 0)
	commitOffset(t, c, "behind", "orders", 1, 0)
	commitOffset(t, c, "new", "orders", 1, 1)
	b := open(t, page)
	b.visit("/")
	b.equals(topicCell("orders", "lag"), "at least 5")
	b.click(`[data-label=lag] a`)
	b.equals("location.search", "?id=behind")

	commitOffset(t, c, "stuck", "orders", 0, 3)
	stuck, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.ConsumerGroup("stuck"), kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer stuck.Close()
	b.visit("/")
	b.until("the lag shows a finding", func() bool {
		return c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil && b.shows("stuck-offset")
	})
	b.everyLook("lag with a finding")
	b.click(`[data-label=lag] .bad`)
	b.equals("location.search", "?id=stuck")
}

func TestUsageWithAHiddenGroup(t *testing.T) {
	page, clients := start(t, withLogin...)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	createOn(t, c, "orders", []int32{1})
	commitOffset(t, c, "secret", "orders", 0, 0)
	allow := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:ada").Operations(kadm.OpRead)
	if _, err := kadm.NewClient(c).CreateACLs(t.Context(), allow); err != nil {
		t.Fatal(err)
	}
	b := open(t, page)
	b.visit("/")
	b.fill("Log in", "user", "ada", "password", "b")
	b.sees("Groups and lag omit any groups on which your user lacks the Describe permission.")
	b.visit("/topics/orders/usage")
	b.sees("This page omits any groups on which your user lacks the Describe permission.")
	if b.shows("No group has committed") || b.shows("secret") {
		t.Error("the page denies or reveals a hidden group")
	}
}
