package console

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestListsFilterWhileTyping(t *testing.T) {
	page, clients := start(t)
	var names []string
	for i := range 120 {
		names = append(names, fmt.Sprintf("topic-%03d", i))
	}
	if _, err := kadm.NewClient(connect(t, clients)).CreateTopics(t.Context(), 1, 1, nil, names...); err != nil {
		t.Fatal(err)
	}
	b := open(t, page)
	b.visit("/")
	b.click(`a[rel="next"]`)
	b.sees("101 to 120 of 120")
	b.everyLook("second page")
	rows := func(want string) {
		b.until(want+" rows", func() bool { return b.eval(`document.querySelectorAll("tbody tr").length`) == want })
	}
	b.do(chromedp.SendKeys(chromedp.CSS("#search"), "c-00"))
	rows("10")
	b.equals(`document.activeElement.id + location.search`, "search?search=c-00")
	b.visit("/topics/topic-000/settings")
	b.do(chromedp.SendKeys(chromedp.CSS("#search"), "cleanup.p"))
	rows("1")

	b.withoutScripts()
	b.visit("/")
	b.click(`a[rel="next"]`)
	b.sees("topic-119")
	b.fill("Search", "search", "c-11")
	rows("10")
}

func TestRecordsUseTheScreen(t *testing.T) {
	page, clients := start(t, "num.partitions=3")
	produce(t, clients, "orders", `{"id":1}`)
	b := open(t, page)
	b.visit("/topics/orders")
	const table = `document.querySelector(".records").getBoundingClientRect()`
	b.look("light", 1366, 768)
	b.equals(table+`.top < innerHeight / 3`, "true")
	b.equals(`document.querySelectorAll("h1 + * .danger").length`, "2")
	b.look("light", 1920, 1080)
	b.equals(table+`.width > 1800`, "true")
	b.click(".expand")
	b.sees("Download the value")
	b.everyLook("expanded record")
}
