package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	protocol "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	listedOffsets = `[...document.querySelectorAll("td.offset")].map(e => e.innerText).join()`
	listedRows    = `document.querySelectorAll(".records tr[data-id]").length`
)

// A search, its count and its file cover the whole topic, or say that they do not.
func TestWholeSearch(t *testing.T) {
	page, clients := start(t, "log.retention.ms=-1")
	var lines []string
	for i := range 16_000 {
		lines = append(lines, fmt.Sprintf(`{"n":%d,"rest":%d}`, i, i%4))
	}
	produce(t, clients, "orders", lines...)
	b := open(t, page)
	hasLines := func(n int) func(string) bool {
		return func(file string) bool { return strings.Count(file, "\n") == n }
	}

	t.Run("count", func(t *testing.T) {
		b.TB = t
		b.visit("/topics/orders?where=rest>0")
		b.sees("Found at least 50 records.")
		b.everyLook("at least")
		b.click("#more")
		b.sees("Found at least 100 records.")
		b.equals(listedRows, "100")
		b.fill("Count the rest")
		b.sees("Found 12\u202f000 records.")
		b.click("#more")
		b.equals(listedRows, "150")
		b.sees("Found 12\u202f000 records.")
		b.everyLook("counted")

		b.visit("/topics/orders?where=n<60")
		b.click("#more")
		b.sees("Found 60 records.")
		b.equals(listedRows+` + " " + document.querySelectorAll("#earlier, #counter").length`, "60 0")
	})

	t.Run("file of a later page", func(t *testing.T) {
		b.TB = t
		b.visit("/topics/orders?where=rest>0")
		b.do(chromedp.Navigate(b.eval(`document.getElementById("more").href`)))
		b.sees("The earlier pages have 50 of them.")
		b.downloads("#save", "orders.jsonl", hasLines(12_000))
	})

	t.Run("unreadable record", func(t *testing.T) {
		b.TB = t
		unknownSchema := &kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x63\x02")}
		if err := connect(t, clients).ProduceSync(t.Context(), unknownSchema).FirstErr(); err != nil {
			t.Fatal(err)
		}
		b.visit("/topics/orders?where=n<3")
		b.sees("Found at least 3 records")
		b.click("#save")
		b.sees("A record is unreadable, so the file would be incomplete. Partition 0, offset 16000")
		b.visit("/topics/orders?where=rest>0")
		b.failsToDownload("#save") // after much of the file was sent
		b.sees("The download failed. A record is unreadable, so the file would be incomplete. Partition 0, offset 16000")
		b.sees("To save the others, choose “skip unreadable records”")
		b.everyLook("failed download")
		b.downloads("#save-readable", "orders.jsonl", hasLines(12_000))
		b.equals(`document.querySelectorAll("#unsaved").length`, "0")
	})

	t.Run("shared URL", func(t *testing.T) {
		b.TB = t
		c, noon := connect(t, clients), time.Date(2023, 7, 1, 12, 0, 0, 0, time.UTC)
		createOn(t, c, "hours", []int32{1})
		for i := range 12 {
			r := &kgo.Record{Topic: "hours", Timestamp: noon.Add(time.Duration(i) * time.Hour)}
			if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		moveTo := func(zone string) {
			for _, id := range []string{"", zone} { // Chromium does not replace an override
				params := emulation.SetTimezoneOverrideParams{TimezoneID: id}
				if _, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, params); err != nil {
					t.Fatal(err)
				}
			}
		}
		const fields = `[...document.querySelectorAll("[name=at], [name=until]")].map(e => e.value).join()`
		moveTo("Europe/Berlin")
		b.visit("/topics/hours")
		b.fill("Show", "order", "time", "at", "2023-07-01 16:00", "until", "2023-07-01 18:00")
		b.equals(listedOffsets, "2,3")
		b.equals(fields, "2023-07-01 16:00,2023-07-01 18:00")
		shared := b.eval("location.href")
		moveTo("America/New_York")
		b.visit("/")
		b.do(chromedp.Navigate(shared))
		b.equals(fields, "2023-07-01 16:00+02:00,2023-07-01 18:00+02:00")
		b.everyLook("shared search")
		b.fill("Show")
		b.equals(`location.search.includes("New_York") && `+listedOffsets, "2,3")
	})
}

// failsToDownload clicks on a link, and checks that the browser gives up the download and keeps no file.
func (b *browser) failsToDownload(link string) {
	b.Helper()
	dir := b.TempDir()
	allow := protocol.SetDownloadBehaviorParams{Behavior: protocol.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir,
		EventsEnabled: new(true)}
	if _, err := chromedp.Call(b.ctx, protocol.SetDownloadBehavior, allow); err != nil {
		b.Fatal(err)
	}
	var hasFailed atomic.Bool
	err := chromedp.Listen(b.ctx, func(event any) {
		if e, ok := event.(*protocol.EventDownloadProgress); ok && e.State == "canceled" {
			hasFailed.Store(true)
		}
	})
	if err != nil {
		b.Fatal(err)
	}
	b.click(link)
	b.until("the download has failed", hasFailed.Load)
	if _, err := os.Stat(filepath.Join(dir, "orders.jsonl")); err == nil {
		b.Error("the browser has kept an incomplete file")
	}
}
