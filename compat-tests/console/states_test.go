package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// A page does not show old numbers as if they were new.
func TestBrokerIsDown(t *testing.T) {
	cmd, page, clients := startBroker(t)
	produce(t, clients, "orders", "one")
	b := open(t, page)
	b.visit("/")
	b.sees("orders")
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	b.sees("The cluster is not responding.")
	if filter := b.eval(`getComputedStyle(document.getElementById("live")).filter`); filter != "grayscale(1)" {
		t.Error("the old numbers look like new ones")
	}
	b.everyLook("down")
}

// The navigation and the tabs are as high as their contents. Otherwise desktop browsers show scroll
// bars beside them.
func TestNoScrollBars(t *testing.T) {
	page, clients := start(t)
	produce(t, clients, "orders", "one")
	b := open(t, page)
	b.visit("/topics/orders")
	for _, width := range []int64{1280, 390} {
		b.look("light", width, 844)
		const higher = `[...document.querySelectorAll("nav")].filter(e => e.scrollHeight > e.clientHeight).map(e => e.className || "main")`
		if found := b.eval(higher + `.join()`); found != "" {
			t.Errorf("at %d pixels, these have a scroll bar: %s", width, found)
		}
	}
}

// The lines of a hexadecimal dump are not broken on a telephone.
func TestHexDump(t *testing.T) {
	page, clients := start(t)
	produce(t, clients, "binary", strings.Repeat("\x00\xfe\xff\x01", 20))
	b := open(t, page)
	b.look("light", 390, 844)
	b.visit("/topics/binary/0/0")
	b.sees("00000000")
	const lines = `(e => Math.round(e.getBoundingClientRect().height / parseFloat(getComputedStyle(e).lineHeight)))` +
		`(document.querySelector(".dump bdi"))`
	if shown := b.eval(lines); shown != "5" {
		t.Errorf("5 lines of a dump are shown as %s", shown)
	}
	b.everyLook("dump")
}

// A search needs no keyboard, and is still there after a record was opened.
func TestSearchWithTheMouse(t *testing.T) {
	page, clients := start(t)
	produce(t, clients, "orders", "tea", "milk")
	b := open(t, page)
	b.visit("/")
	b.fill("Search", "search", "nowhere")
	b.sees("No topic contains “nowhere”")
	b.visit("/groups")
	b.fill("Search", "search", "nobody")
	b.sees("No group contains “nobody”")
	b.visit("/topics/orders")
	b.fill("Show", "text", "tea")
	b.sees("Found 1 record among 2 records.")
	b.click(".offset a")
	b.sees("Download the value")
	b.do(chromedp.Click(chromedp.CSS(".tabs a")))
	b.sees("Found 1 record among 2 records.")
	b.fill("Show", "order", "time", "at", "noon")
	b.sees("Enter a time")
	if typed := b.eval(`document.querySelector("[name=at]").value + document.querySelector("[name=text]").value`); typed != "noontea" {
		t.Errorf("after a mistake, the form has %q", typed)
	}
}
