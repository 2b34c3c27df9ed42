package console

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// markup must appear as text.
const markup = "<marquee>Ada</marquee>"

// equals waits until a script has a value.
func (b *browser) equals(script, want string) {
	b.Helper()
	b.until(script+" is "+want, func() bool { return b.eval(script) == want })
}

func (b *browser) seesMarkupAsText() {
	b.Helper()
	b.sees(markup)
	b.equals(`document.querySelectorAll("marquee").length`, "0")
}

// choose changes a field as a user does.
func (b *browser) choose(name, value string) {
	b.Helper()
	b.eval(fmt.Sprintf(`{ const e = document.getElementsByName(%q)[0]; e.value = %q;
		["input", "change"].map(kind => e.dispatchEvent(new Event(kind, {bubbles: true}))) }`, name, value))
}

func TestEverydayTasks(t *testing.T) {
	const events = `syntax = "proto3"; package shop; message Placed { int64 order_id = 1; }
		message Cancelled { int64 order_id = 1; string reason = 2; }`
	file := filepath.Join(t.TempDir(), "events.proto")
	if err := os.WriteFile(file, []byte(events), 0o600); err != nil {
		t.Fatal(err)
	}
	page, clients := start(t, "console.schema.files=bare-value="+file+"#Cancelled")
	fillTopics(t, clients)
	b := open(t, page)
	b.readList()
	b.returnDeadLetters()
	b.skipRecord()
	b.restoreDeletedKey()
	b.visit("/topics/bare")
	b.sees(`"reason":"late"`)

	address := regexp.MustCompile(`http://\S+[0-9]`)
	_, ready := begin(t, "registry", "-b", clients, "--listen", "127.0.0.1:0")
	_, ready = begin(t, "console", "-b", clients, "--listen", "127.0.0.1:0", "--schema-registry", address.FindString(ready))
	b.home = address.FindString(ready)
	b.register("events", "PROTOBUF", events)
	b.register("payments-value", "AVRO", `{"type":"record","name":"Payment","fields":[
		{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":18,"scale":2}},
		{"name":"paid","type":{"type":"long","logicalType":"timestamp-millis"}}]}`)
	b.produceByHand()
}

func fillTopics(t *testing.T, clients string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopics(t.Context(), 2, 1, nil, "orders", "orders.DLT", "payments", "bare"); err != nil {
		t.Fatal(err)
	}
	all := []*kgo.Record{{Topic: "bare", Value: []byte("\x12\x04late")}, {Topic: "bare", Partition: 1, Key: []byte("deleted")}}
	for i := range 40 {
		r := kgo.Record{Topic: "orders", Partition: int32(i % 2), Key: fmt.Appendf(nil, "customer-%d", i),
			Timestamp: time.Now().Add(time.Duration(i-40) * time.Hour),
			Value: fmt.Appendf(nil, `{"id":%d,"note":%q,"paid":true,"customer":{"name":%q,"city":"K\u00f6ln"},"total":%d.50}`,
				1790000000000005000+int64(i), strings.Repeat("Leave it at the door. ", 11), markup, 10*i)}
		all = append(all, &r)
		if i < 6 {
			dead, origin := r, "orders"
			if i == 5 {
				origin = markup
			}
			dead.Topic, dead.Headers = "orders.DLT", []kgo.RecordHeader{{Key: "kafka_dlt-original-topic", Value: []byte(origin)},
				{Key: "kafka_dlt-original-partition", Value: []byte{0, 0, 0, byte(r.Partition)}},
				{Key: "kafka_dlt-exception-stacktrace", Value: []byte("Failure\n\tat Billing.charge(Billing.java:42)")},
				{Key: "attempt", Value: []byte("third")}}
			all = append(all, &dead)
		}
	}
	if err := c.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 5, -1)
	offsets.AddOffset("orders", 1, 7, -1)
	offsets.AddOffset("payments", 0, 0, -1)
	if err := admin.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
}

func (b *browser) readList() {
	const cells = `[...document.querySelectorAll("tbody tr:first-child .field")].map(e => e.innerText).join()`
	b.visit("/topics/orders")
	b.fill("Show", "where", "total > 100 and customer.city = Köln")
	b.equals(cells, "390.50,Köln")
	b.equals(`[...document.querySelectorAll("tbody tr")].every(r => r.offsetHeight < 40)`, "true")
	b.everyLook("list")
	b.fill("Show", "columns", "id, customer.name", "until", "90m")
	b.equals(cells, "1790000000000005038,"+markup)
	b.sees("Found 29 records")
	b.click(".expand")
	b.sees(`"id": 1790000000000005038`)
	b.do(chromedp.Reload()) // the URL has the whole view
	b.equals(`document.querySelector(".expanded .literal")?.innerText ?? ""`, "1790000000000005038")
	b.seesMarkupAsText()
	b.click(".copy:has(+ .json)")
	b.sees("Copied")
	b.eval(`document.querySelector(".open").scrollIntoView(); 0`)
	b.everyLook("expanded")
	b.eval(`navigator.clipboard.writeText = async text => { window.copied = text }; 0`)
	b.click(".copy:has(+ .json)")
	b.equals(`JSON.parse(window.copied ?? "{}").customer?.name ?? ""`, markup)
	b.click(".expand")
	b.equals(`document.querySelectorAll(".expanded").length + location.hash`, "0")
	b.visit("/topics/orders?where=" + url.QueryEscape("key = customer-1"))
	b.sees("No scanned record has “key”.")
	b.everyLook("unknown field")
}

func (b *browser) returnDeadLetters() {
	b.visit("/topics/orders.DLT?where=" + url.QueryEscape("total > 20"))
	b.click(`a[href*="/redrive"]`)
	b.sees("Begin with a dry run")
	b.fill("Dry run")
	b.sees("Would return 3 records to orders.")
	b.eval(`{ const [check, , stop] = document.querySelectorAll("#redrive button"); check.click(); stop.click(); 0 }`)
	b.sees("Interrupted. Nothing was written.")
	b.fill("Repeat the dry run")
	b.sees("Would return 3 records to orders.")
	const locked = `document.querySelector("[value=return]").disabled`
	b.equals(locked, "false")
	b.sees("1 record cannot be returned")
	b.seesMarkupAsText()
	b.everyLook("redrive")
	b.click("#redrive a")
	b.fill("Dry run", "where", "total > 10")
	b.sees("Would return 4 records to orders.")
	b.equals(locked, "false")
	b.fill("Return the records")
	b.sees("Returned 4 records to orders.")
	b.equals(`document.querySelector("[value=dry-run]").disabled`, "false")
	b.fill("Repeat the dry run")
	b.sees("No records would be returned.")
	b.visit("/topics/orders?where=@headers.attempt=third")
	b.sees("Found 4 records")

	b.visit("/topics/orders.DLT/produce?from=1/0")
	b.everyLook("copy of a dead letter")
	b.fill("Produce the record", "headers", strings.Replace(b.eval(`document.querySelector("[name=headers]").value`), "third", "first", 1))
	b.sees("Partition 1, offset 3")
	b.equals(`document.querySelectorAll(".headers tbody tr").length`, "4")
	b.everyLook("dead letter")
}

func (b *browser) skipRecord() {
	const committed = `[...document.querySelectorAll("[data-label=committed]")].map(e => e.innerText).join()`
	b.visit("/group?id=billing")
	b.everyLook("skip")
	b.click(`[data-id="orders-1"] .change`)
	b.sees("The group will skip up to 1 record.")
	b.fill("Reset offsets")
	b.fill("Preview", "to", "offset", "at", "2", "topic", "orders", "partition", "0")
	b.fill("Reset offsets")
	b.fill("Delete these offsets…", "offsets-of", "payments")
	b.fill("Delete the offsets")
	b.sees("The topic's offsets were deleted.")
	b.equals(committed, "2,8")
}

func (b *browser) restoreDeletedKey() {
	const value = `{"order_id":1790000000000005001,"reason":"a\r\n</textarea>` + markup + `"}`
	b.visit("/topics/bare/produce?from=1/0")
	b.choose("value", value)
	b.fill("Produce the record")
	b.sees("Partition 1, offset 1")
	b.visit("/topics/bare/produce?from=1/1")
	b.choose("value", strings.Replace(b.eval(`document.querySelector("[name=value]").value`), "Ada", "Eve", 1))
	b.fill("Produce the record")
	b.sees("Partition 1, offset 2")
	b.visit("/topics/bare")
	b.sees(strings.Replace(value, "Ada", "Eve", 1))
	b.seesMarkupAsText()
}

func (b *browser) register(subject, kind, schema string) {
	b.visit("/subject/new")
	b.fill("Check", "subject", subject, "type", kind, "schema", schema)
	b.sees("This schema is valid.")
	b.fill("Register")
	b.sees("The schema was registered.")
}

func (b *browser) produceByHand() {
	const sample, value = "[data-part=value] [data-sample]", `document.querySelector("[name=value]").value`
	b.until("the registry responds in time", func() bool {
		b.visit("/topics/payments/produce")
		return !b.shows("schema is unknown")
	})
	b.click(sample)
	b.equals(value+`.includes("amount")`, "true")
	b.fill("Produce the record", "key", "k", "headers", "by: "+markup)
	b.sees("Payment schema 2")
	b.seesMarkupAsText()

	b.visit("/topics/payments/produce")
	b.choose("value-subject", "events")
	b.sees("Message type")
	b.choose("value-message", "shop.Cancelled")
	b.click(sample)
	b.equals(value+`.includes("reason")`, "true")
	b.everyLook("sample")
	b.fill("Produce the record")
	b.sees("Cancelled schema 1")
	b.visit("/topics/payments")
	b.everyLook("decoded")
}
