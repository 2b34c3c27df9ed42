package console

import (
	"strings"
	"testing"
)

// A confirmation carries out the plan that it stands beside, also after a field was edited.
func TestRedriveAfterEditingAField(t *testing.T) {
	page, clients := start(t)
	produce(t, clients, "orders", `{"n":0}`)
	produce(t, clients, "dead", `{"n":1}`, `{"n":2}`, `{"n":3}`)
	b := open(t, page)
	const (
		fields       = `document.querySelectorAll("main :is(input, select, textarea)").length`
		confirmation = `document.querySelector("[value=return]")`
	)
	plan := func(want string, typed ...string) {
		t.Helper()
		b.sees("Begin with a dry run")
		b.equals(confirmation+" === null", "true")
		b.fill("Dry run", typed...)
		b.sees(want)
		b.equals(fields, "0")
	}
	confirm := func(want, records string) {
		t.Helper()
		b.equals(confirmation+".disabled", "false")
		b.fill("Return the records")
		b.sees(want)
		b.equals(confirmation+".disabled", "true")
		b.until("orders has "+records, func() bool {
			out, _ := weir(t, "consume", "orders", "-b", clients).Output()
			return strings.NewReplacer(`{"n":`, "", "}\n", "").Replace(string(out)) == records
		})
		b.click("#redrive a")
	}

	b.visit("/topics/dead/redrive?to=orders")
	b.everyLook("redrive fields")
	plan("Would return 3 records")
	b.click("#redrive a")
	plan("Would return 1 record", "where", "n = 2")
	b.sees("The records that match n = 2 go to topic orders, except")
	confirm("Returned 1 record", "02")

	plan("Allow paths that no record has", "where", "m != 2")
	b.sees("no record has “m”")
	b.equals(confirmation+".disabled", "true")
	b.click("#redrive a")
	plan("Would return 2 records", "where", " ")
	confirm("Returned 2 records", "0213")

	b.sees("Begin with a dry run")
	b.click("[name=again]")
	plan("Would return 1 record", "where", "n = 3")
	b.sees("including those that were already returned")
	confirm("Returned 1 record", "02133")
}
