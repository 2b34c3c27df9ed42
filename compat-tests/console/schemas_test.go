package console

import (
	"regexp"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	orderV1 = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "to", "type": ["null", "string"]}]}`
	orderV2 = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "to", "type": ["null", "string"]}, {"name": "note", "type": "string"}]}`
	orderV3 = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "to", "type": ["null", "string"]}, {"name": "note", "type": "string", "default": "<b>none</b>"}]}`
)

// A user registers a schema, writes a record with it, changes both and deletes the schema.
func TestSchemas(t *testing.T) {
	_, clients := start(t)
	address := regexp.MustCompile(`http://\S+[0-9]`)
	_, ready := begin(t, "registry", "-b", clients, "--listen", "127.0.0.1:0")
	_, ready = begin(t, "console", "--bootstrap-server", clients, "--listen", "127.0.0.1:0", "--schema-registry", address.FindString(ready))
	b := open(t, address.FindString(ready))
	b.visit("/schemas")
	b.sees("No subjects yet")
	b.click(`a[href="/subject/new"]`)
	b.fill("Check", "subject", "orders-value", "schema", "{")
	b.sees("The schema registry will reject this schema")
	b.fill("Check", "schema", orderV1)
	b.sees("This schema is valid.")
	b.everyLook("new subject")
	b.fill("Register")
	b.sees("The schema was registered.")
	b.changeSchema()
	b.writeWithSchema(clients)
	b.deleteSchemas()

	b.visit("/subject/new")
	b.fill("Check", "subject", "p", "type", "PROTOBUF", "schema", `syntax = "proto3"; message A { string id = 1; }`)
	b.sees("This schema is valid.")
	b.fill("Register")
	b.sees("The schema was registered.")
	b.equals(`[...document.querySelectorAll(".whole span")].map(e => e.className + " " + e.innerText).join()`,
		`member syntax,string "proto3",member message,literal 1`)
}

// changeSchema registers a second version, after one that does not fit.
func (b *browser) changeSchema() {
	b.Helper()
	b.click(`a[href="/subject/new?name=orders-value"]`)
	b.fill("Check", "schema", orderV2)
	b.sees("READER_FIELD_MISSING_DEFAULT_VALUE")
	b.everyLook("schema that does not fit")
	if b.shows("Register") {
		b.Error("the page offers to register a schema that the registry refuses")
	}
	b.fill("Check", "schema", orderV3)
	b.sees("This schema is compatible with the previous versions.")
	b.sees(`"default": "<b>none</b>"`)
	b.everyLook("new version")
	b.fill("Register")
	b.sees("Version 2")
	b.equals(`document.querySelector(".whole .member").innerText`, `"type"`)
	b.everyLook("subject")
	b.fill("Show the differences", "against", "1")
	b.sees("From version 1 to version 2")
	if markup := b.eval(`document.querySelectorAll("main b").length`); markup != "0" {
		b.Error("a schema became markup")
	}
	b.everyLook("differences")
	b.fill("Change", "level", "FULL")
	b.sees("This subject has the level FULL.")
	b.visit("/schemas")
	b.do(chromedp.KeyEvent("/"))
	b.fill("Search", "search", "orders")
	b.sees("orders-value")
	b.everyLook("schemas")
}

// writeWithSchema writes a record as JSON, and then a copy with changes.
func (b *browser) writeWithSchema(clients string) {
	b.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	if err := c.ProduceSync(b.ctx, kgo.SliceRecord([]byte("\x00\x00\x00\x00\x01\x0a\x00"))).FirstErr(); err != nil {
		b.Fatal(err)
	}
	b.visit("/topics/orders/0/0")
	b.sees("Order schema 1")
	b.click(`a[href="/topics/orders/produce?from=0/0"]`)
	b.sees("JSON, encoded with schema 1")
	b.everyLook("record with a schema")
	b.fill("Produce the record", "value", `{"id": "six", "to": null}`)
	b.sees(`The value does not match schema 1: field "id": expected an integer, got "six".`)
	b.fill("Produce the record", "value", `{"id": 6, "to": {"string": "Lund"}}`)
	b.sees("The record was produced.")
	b.sees(`"to": "Lund"`)
	b.sees("Order schema 1")
}

// deleteSchemas deletes a version, then the subject, and then both for good.
func (b *browser) deleteSchemas() {
	b.Helper()
	b.visit("/subject?name=orders-value&version=1")
	b.click(`a[href="/subject/delete?name=orders-value&version=1"]`)
	b.sees("Consumers can still read the records")
	b.everyLook("delete a schema")
	b.fill("Delete")
	b.sees("The versions were deleted.")
	b.visit("/subject/delete?name=orders-value")
	b.fill("Delete")
	b.sees("The versions were deleted.")
	b.visit("/subject/delete?name=orders-value")
	b.sees("permanently?")
	b.fill("Delete")
	b.sees("No subjects yet")
}
