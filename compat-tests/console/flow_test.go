package console

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// produceAs writes records with a client id.
func produceAs(t *testing.T, clients, id string, records ...*kgo.Record) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.ClientID(id))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// flowIsLegible checks that each text of the picture is inside its box, as the browser's fonts draw it.
func (b *browser) flowIsLegible() {
	b.Helper()
	if wide := b.eval(`[...document.querySelectorAll(".flow text")].filter(text => {
			const inner = text.getBBox(), outer = text.closest(".flow > g").querySelector("rect").getBBox();
			return inner.x < outer.x || inner.x + inner.width > outer.x + outer.width;
		}).map(text => text.textContent).join("; ")`); wide != "" {
		b.Errorf("these texts leave their boxes: %s", wide)
	}
	if b.eval(`(s => s.scrollWidth > s.clientWidth)(document.querySelector(".flow").parentNode)`) == "true" {
		b.Error("the picture is wider than the window")
	}
}

func TestFlow(t *testing.T) {
	page, clients := start(t)
	openShop(t, clients)
	produceAs(t, clients, "importer", &kgo.Record{Topic: "returns", Key: []byte("customer-7"), Timestamp: time.Now().AddDate(0, -1, 0)})
	produceAs(t, clients, "checkout", &kgo.Record{Topic: "orders", Key: []byte("customer-7"), Value: []byte("placed")})
	produceAs(t, clients, "checkout", &kgo.Record{Topic: "payments", Key: []byte("customer-7"), Value: []byte("paid")})
	b := open(t, page)
	b.visit("/")
	b.click(`header a[href="/flow"]`)
	b.sees("Stable, 2 members")
	b.sees("expired-on-arrival")
	if got := b.eval(`document.querySelector('.arrow a[href="#findings"]').parentNode.textContent.includes("1 record")`); got != "true" {
		t.Error("the finding is not on the arrow of its producer")
	}
	b.flowIsLegible()
	b.everyLook("flow")

	b.click(`.flow a[href="/flow?topic=orders"] text`)
	b.sees("Flow of topic orders")
	if b.shows("warehouse") {
		t.Error("the focus has the group of another topic")
	}
	b.click(`.flow a[href="/group?id=billing"] text`)
	b.sees("billing-2")

	b.visit("/flow?client=checkout")
	b.fill("Follow the key", "key", "customer-7")
	b.sees("Found 2 records. Searched 2 topics")
	if got := b.eval(`[...document.querySelectorAll("td.value")].map(e => e.innerText.trim()).join()`); got != "placed,paid" {
		t.Errorf("the records are %s", got)
	}
	b.everyLook("flow key")
}

func TestFlowOf200Topics(t *testing.T) {
	page, clients := start(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin, topics := kadm.NewClient(c), make([]string, 200)
	for i := range topics {
		topics[i] = fmt.Sprintf("company.%s.events.version-%03d", []string{"sales", "warehouse-and-shipping", "hr"}[i%3], i)
	}
	if _, err := admin.CreateTopics(t.Context(), 1, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}
	for service := range 50 {
		var records []*kgo.Record
		offsets := kadm.Offsets{}
		for i := range 7 {
			for range 1 + (service*i)%23 {
				records = append(records, &kgo.Record{Topic: topics[(5*service+i)%200], Key: []byte("17")})
			}
			offsets.AddOffset(topics[(5*service+3*i+11)%200], 0, 0, -1)
		}
		produceAs(t, clients, fmt.Sprint("service-", service), append(records, &kgo.Record{Topic: topics[0]})...)
		if err := admin.CommitAllOffsets(t.Context(), fmt.Sprint("readers-", service), offsets); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, page)
	b.visit("/flow")
	b.sees("of 200 topics")
	b.flowIsLegible()
	b.everyLook("flow of 200")
	b.fill("Focus", "focus", "service-3")
	b.sees("Flow of client service-3")
	b.everyLook("flow of a client")
	b.fill("Focus", "focus", topics[0])
	b.sees("10 arrows not drawn")
	b.sees("All arrows")
	b.flowIsLegible()
	b.everyLook("flow of a topic")
	b.visit("/flow/key?key=17")
	b.sees("Searched 200 topics")
}

// A report needs neither a server nor a script, and records stay text in it.
func TestReportFromDisk(t *testing.T) {
	const evil = `<img src=x onerror="document.title='broken'"></table><script>document.title='broken'</script>`
	path := filepath.Join(t.TempDir(), "report.html")
	cmd := weir(t, "run", "--report", path, "--", "sh", "-c", `
		printf '17\t{"item": "tea", "city": "Köln"}\n18\t%s\n' "$1" | "$0" produce orders --keys
		"$0" kafka-console-consumer --bootstrap-server "$KAFKA_BROKERS" --topic orders --group shipping --from-beginning --max-messages 2
		echo late | "$0" produce orders; "$0" topics create shipments; exit 1`)
	cmd.Args = append(cmd.Args, cmd.Path, evil)
	out, _ := cmd.CombinedOutput() // it fails on purpose
	t.Log(string(out))
	b := open(t, "file://")
	b.visit(path)
	for _, text := range []string{evil, "Köln", "3 records", "lag 1", "shipments: empty", "Clients:"} {
		b.sees(text)
	}
	if got := b.eval(`document.querySelectorAll("img, script, link").length + performance.getEntriesByType("resource").length`); got != "0" {
		t.Errorf("the report has %s active elements or other files", got)
	}
	b.flowIsLegible()
	b.everyLook("report")
}
