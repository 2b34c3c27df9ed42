package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// The list of topics shows the groups that are behind, the last of them first.
func TestGroupsOfTopics(t *testing.T) {
	page, clients := start(t)
	for topic, read := range map[string]string{"orders": "1", "returns": "3", "unread": ""} {
		produce(t, clients, topic, "one", "two", "three")
		if read == "" {
			continue
		}
		consumer := weir(t, "kafka-console-consumer", "--bootstrap-server", clients, "--topic", topic, "--group", "readers-of-"+topic, "--from-beginning", "--max-messages", read)
		if out, err := consumer.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	b := open(t, page)
	b.visit("/?sort=name")
	b.sees("unread")
	b.eval(`[...document.querySelectorAll("th a")].find(a => a.innerText === "Lag").focus()`)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until("the topic that is furthest behind is the first", func() bool {
		return b.eval(`location.search + document.querySelector("tbody tr")?.dataset.id`) == "?sort=-lagorders"
	})
	b.everyLook("lag")
	b.click(`a[title^="The group readers-of-orders"]`)
	b.sees("Preview")
}

// Offsets are reset in the browser, and internal records and those with a schema are readable.
func TestGroupsAndSchemas(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/schemas/ids/65" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		fmt.Fprint(w, `{"schema":"{\"type\":\"record\",\"name\":\"shop.Order\",\"fields\":[{\"name\":\"customer\",\"type\":\"string\"},{\"name\":\"paid\",\"type\":\"boolean\"}]}"}`)
	}))
	defer registry.Close()
	page, clients := start(t, "schema.registry.url="+registry.URL)
	produce(t, clients, "orders", "one", "\x00\x00\x00\x00A\x06ada\x01", "\x00\x00\x00\x00B\x06ada\x01", "four")
	read := weir(t, "kafka-console-consumer", "--bootstrap-server", clients, "--topic", "orders", "--group", "billing", "--from-beginning", "--max-messages", "4")
	if out, err := read.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b := open(t, page)
	behind := func(want string) {
		t.Helper()
		if got := b.eval(`document.querySelector(".tile strong").innerText`); got != want {
			t.Errorf("%s records behind, want %s", got, want)
		}
	}
	b.visit("/group?id=billing")
	behind("0")
	b.fill("Preview", "to", "start")
	b.sees("The group will read up to 4 records again.")
	b.everyLook("offsets")
	b.fill("Reset offsets")
	b.sees("The offsets were reset.")
	behind("4")
	b.fill("Preview", "to", "offset", "at", "many")
	b.sees("Enter an offset")
	b.fill("Preview", "to", "offset", "at", "3")
	b.sees("The group will skip up to 3 records.")
	b.fill("Reset offsets")
	b.sees("The offsets were reset.")
	behind("1")

	for _, p := range []struct{ name, path, want string }{
		{"words", "/topics/__consumer_offsets", "Group billing committed offset 3 of partition 0 of orders."},
		{"schemas", "/topics/orders", `{"customer":"ada","paid":true}`},
		{"schema", "/topics/orders/0/1", "shop.Order schema 65"},
		{"no schema", "/topics/orders/0/2", "The schema registry has no schema 66."},
	} {
		b.visit(p.path)
		b.sees(p.want)
		b.everyLook(p.name)
	}
	b.visit("/group?id=billing")
	b.click(`a[href="/group/delete?id=billing"]`)
	b.fill("Delete the group")
	b.sees("The group was deleted.")
}
