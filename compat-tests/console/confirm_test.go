package console

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// withoutScripts disables the scripts of pages. Those of the test still run.
func (b *browser) withoutScripts() {
	b.Helper()
	params := emulation.SetScriptExecutionDisabledParams{Value: true}
	if _, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, params); err != nil {
		b.Fatal(err)
	}
}

// edit opens a page, checks that it offers no confirmation, and types into fields, given as names and values.
func (b *browser) edit(path string, fields ...string) {
	b.Helper()
	b.visit(path)
	b.equals(`document.querySelectorAll("form.confirm, form[method=post] .danger").length`, "0")
	for i := 0; i < len(fields); i += 2 {
		b.do(chromedp.SetValue(chromedp.CSS(`main :not([type=hidden])[name="`+fields[i]+`"]`), fields[i+1]))
	}
}

// confirm waits for a page with a plan, checks that its button ignores no field, and presses the button.
func (b *browser) confirm(plan, button, result string) {
	b.Helper()
	b.sees(plan)
	b.equals(`[...document.querySelectorAll("main :is(input, select, textarea)")].filter(e => !e.closest("form.confirm")).length`, "0")
	b.everyLook("confirm " + button)
	b.fill(button)
	b.sees(result)
}

func connect(t *testing.T, address string) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Each destructive action does what its confirmation shows, whatever was typed before it.
func TestEditThenConfirm(t *testing.T) {
	for _, scripts := range []bool{true, false} {
		t.Run(fmt.Sprint("scripts=", scripts), func(t *testing.T) {
			page, clients := start(t, "num.partitions=3", "super.users=User:ANONYMOUS", "http.authentication.listener.names=PLAINTEXT",
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"schema.registry.listeners=http://127.0.0.1:0")
			b, c := open(t, page), connect(t, clients)
			if !scripts {
				b.withoutScripts()
			}
			b.confirmRecords(c)
			b.confirmOffsets(c)
			b.confirmAccess()
			b.confirmSchemas()
			b.edit("/topics/orders/settings", "search", "payments")
			b.click(`a[href="/topics/orders/delete"]`)
			b.confirm("Delete orders with", "Delete", "The topic was deleted.")
		})
	}
}

func (b *browser) confirmRecords(c *kgo.Client) {
	if _, err := kadm.NewClient(c).CreateTopics(b.ctx, 3, 1, nil, "orders", "payments"); err != nil {
		b.Fatal(err)
	}
	write := func(n int32) {
		for i := range n {
			if err := c.ProduceSync(b.ctx, &kgo.Record{Topic: "orders", Partition: i % 3}).FirstErr(); err != nil {
				b.Fatal(err)
			}
		}
	}
	const starts = `[...document.querySelectorAll("[data-label='start offset']")].map(e => e.innerText).join()`
	write(30)
	b.edit("/topics/orders/empty", "to", "end")
	b.everyLook("select records")
	b.fill("Preview")
	b.sees("This deletes up to 30 records.")
	b.click("form.confirm a")
	b.equals(`document.querySelector("[name=to]")?.value`, "end")
	b.fill("Preview", "to", "offset", "at", "1", "partition", "2")
	b.confirm("This deletes up to 1 record.", "Delete the records", "The records were deleted.")
	b.equals(starts, "0,0,1")

	b.edit("/topics/orders/empty", "to", "end", "partition", "0")
	b.fill("Preview")
	b.sees("This deletes up to 10 records.")
	write(3)
	b.confirm("This deletes up to 10 records.", "Delete the records", "The records were deleted.")
	b.equals(starts, "10,0,1")
}

func (b *browser) confirmOffsets(c *kgo.Client) {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 1, 2, -1)
	offsets.AddOffset("orders", 2, 2, -1)
	offsets.AddOffset("payments", 0, 0, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(b.ctx, "billing", offsets); err != nil {
		b.Fatal(err)
	}
	committed := func(id string) string {
		return `document.querySelector("[data-id=` + id + `] [data-label=committed]")?.innerText ?? "gone"`
	}
	b.edit("/group?id=billing", "to", "offset", "at", "5", "topic", "orders", "partition", "1", "offsets-of", "payments")
	b.everyLook("select offsets")
	b.fill("Preview")
	b.confirm("The group will skip up to 3 records.", "Reset offsets", "The offsets were reset.")
	b.equals(committed("orders-1"), "5")

	b.edit("/group?id=billing", "topic", "orders", "offsets-of", "payments")
	b.fill("Delete these offsets…")
	b.confirm("offsets of group billing for topic payments?", "Delete the offsets", "offsets were deleted.")
	b.equals(committed("payments-0"), "gone")
	b.equals(committed("orders-2"), "2")

	b.edit("/group?id=billing", "offsets-of", "orders")
	b.click(`a[href="/group/delete?id=billing"]`)
	b.confirm("Delete group billing with its offsets for all topics?", "Delete the group", "The group was deleted.")
}

func (b *browser) confirmAccess() {
	for _, name := range []string{"ada", "bob"} {
		b.visit("/users/new")
		b.fill("Add the user", "name", name, "password", "secret")
		b.sees("was set.")
		b.visit("/quotas")
		b.fill("Set quota", "user", name, "value", "10MB")
		b.sees("The quota was set.")
		b.visit("/acls")
		b.fill("Add", "principal", name, "operation", "read", "name", "orders")
		b.sees("The ACL was added.")
	}
	for _, c := range []struct {
		path, plan, button, result string
		typed                      []string
	}{
		{"/users", "Delete user ada?", "Delete the user", "The user was deleted.", nil},
		{"/quotas", "quota of user ada is 10 MB", "Remove the quota", "The quota was removed.", []string{"user", "bob"}},
		{"/acls", "User:ada: allow read on topic orders", "Delete the ACL", "The ACL was deleted.", []string{"principal", "bob"}},
	} {
		b.edit(c.path, c.typed...)
		b.everyLook("list " + c.path[1:])
		b.click(`td a.danger[href*="ada"]`)
		b.confirm(c.plan, c.button, c.result)
		if rows := b.eval(`document.querySelector("tbody").innerText`); strings.Contains(rows, "ada") || !strings.Contains(rows, "bob") {
			b.Errorf("%s lists %q, want only bob", c.path, rows)
		}
	}
}

func (b *browser) confirmSchemas() {
	b.visit("/subject/new")
	b.fill("Check", "subject", "orders-value", "schema", orderV1)
	b.sees("This schema is valid.")
	b.fill("Register")
	b.sees("The schema was registered.")
	b.visit("/subject/new?name=orders-value")
	b.fill("Check")
	b.sees("already has this schema")
	b.fill("Register", "schema", orderV3)
	b.sees("Nothing was registered")
	b.sees(`"default": "<b>none</b>"`)
	b.everyLook("edited schema")
	b.fill("Register")
	b.sees("Version 2")

	b.edit("/subject?name=orders-value", "against", "1")
	b.click(`a[href="/subject/delete?name=orders-value&version=2"]`)
	b.confirm("Delete version 2 of orders-value?", "Delete", "The versions were deleted.")
	b.equals(`[...document.querySelectorAll("td.name")].map(e => e.innerText).sort().join()`, "1,2 deleted")
}

func TestEditThenReassign(t *testing.T) {
	first := compat.Start(t, "cluster.balance=off")
	c := connect(t, first.Addr)
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopics(t.Context(), 2, 1, nil, "orders", "payments"); err != nil {
		t.Fatal(err)
	}
	compat.Start(t, "node.id=2", "cluster.join="+first.Addr)
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr, "--listen", "127.0.0.1:0")
	b := open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready))
	b.withoutScripts()
	b.edit("/move")
	b.everyLook("select moves")
	b.fill("Preview")
	b.sees("2 partitions will move")
	b.click("form.confirm a")
	b.fill("Preview", "topic", "orders")
	b.confirm("1 partition will move", "Reassign the partitions", "The partitions are being reassigned.")
	b.until("only a partition of orders is on broker 2", func() bool {
		b.visit("/brokers/2/partitions")
		return b.eval(`[...document.querySelectorAll("td.name")].map(e => e.innerText).join()`) == "orders"
	})
}
