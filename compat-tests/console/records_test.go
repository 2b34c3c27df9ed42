package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Records are found by a field or by the reader's clock, saved, changed and written again, and
// followed.
func TestRecords(t *testing.T) {
	page, clients := start(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	noon := time.Date(2023, 7, 1, 12, 0, 0, 0, time.UTC)
	for i := range 5 {
		r := kgo.StringRecord(fmt.Sprintf(`{"order":%d,"customer":{"city":"Paris"},"total":%d}`, i, 50*i))
		r.Timestamp = noon.Add(time.Duration(i) * time.Hour)
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, page)
	zone := emulation.SetTimezoneOverrideParams{TimezoneID: "Europe/Berlin"}
	if _, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, zone); err != nil {
		t.Fatal(err)
	}
	b.visit("/topics/orders")
	b.fill("Show", "order", "time", "at", "2023-07-01 16:00") // 14:00 UTC in summer
	b.until("the page begins at the time", func() bool {
		return b.eval(`[...document.querySelectorAll("td.offset")].map(e => e.innerText).join()`) == "2,3,4"
	})
	b.visit("/topics/orders")
	b.fill("Show", "where", "total > 100 and customer.city = Paris")
	b.sees("Found 2 records among 5 records.")
	b.everyLook("where")
	b.downloads(`a[href*="/file?"]`, "orders.jsonl", func(got string) bool { return strings.Count(got, "\n") == 2 })

	b.click("td.value") // anywhere in the row
	b.sees(`"order": 4`)
	b.click("td.offset a")
	b.sees("Partition 0, offset 4")

	b.visit("/topics/orders/0/1")
	b.click(`a[href$="/produce?from=0/1"]`)
	b.sees("This is a copy of the record at 0/1")
	b.everyLook("copy")
	b.fill("Produce the record", "value", `{"order":1,"total":999}`)
	b.sees("The record was produced.")
	b.sees("Partition 0, offset 5")

	b.visit("/topics/orders")
	b.fill("Show", "order", "live", "where", "total > 1000")
	b.sees("Waiting for new records")
	b.until("the page shows a new record", func() bool {
		if err := c.ProduceSync(t.Context(), kgo.StringRecord(`{"total":7}`), kgo.StringRecord(`{"total":2001}`)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		return b.shows(`{"total":2001}`)
	})
	if b.shows(`{"total":7}`) {
		t.Error("the page shows a record that does not match")
	}
	b.equals(`document.querySelector("td.field").innerText`, "2001")
	b.click("td.value")
	b.sees(`"total": 2001`)
	b.everyLook("live")
}

// A search goes on by itself until it finds a record or is stopped, and says how far it is.
func TestLongSearch(t *testing.T) {
	page, clients := start(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.DefaultProduceTopic("long"), kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(50*time.Millisecond), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.ProduceSync(t.Context(), kgo.StringRecord(`{"total":1}`)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	// The search must last for several of its steps, so it has to read far to find the field.
	hay := `{"items":[` + strings.Repeat("0,", 3000) + `0],"total":0}`
	for range 300_000 {
		c.Produce(t.Context(), kgo.StringRecord(hay), nil)
	}
	if err := c.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	b := open(t, page)
	b.visit("/topics/long")
	b.fill("Show", "where", "total = 1")
	b.sees("Nothing found yet among")
	b.everyLook("searching")
	b.click("[data-further]")
	b.sees("Continue searching")
	b.click(`a[rel="next"]`)
	b.sees("Nothing found yet among")
	b.within(5*time.Minute, "the search has found the oldest record", func() bool {
		return b.shows("Found 1 record among 300\u202f001 records.")
	})

	// A count shows its progress until it is stopped.
	b.visit("/topics/long?where=total%3D0")
	b.sees("Found at least 50 records.")
	b.fill("Count the rest")
	b.equals(`document.querySelector("#counter progress").value > 0`, "true")
	b.fill("Stop counting")
	b.sees("are left. The count was stopped.")
	b.sees("Found at least")

	// A search that continues by itself, and is stopped, keeps the match that it has shown.
	if err := c.ProduceSync(t.Context(), kgo.StringRecord(`{"total":1}`)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	b.visit("/topics/long?where=total%3D1")
	b.sees("Found at least 1 record among")
	b.click(`a[rel="next"]`)
	b.click("[data-further]")
	b.sees("Continue searching")
	b.equals(listedOffsets, "300001")
}
