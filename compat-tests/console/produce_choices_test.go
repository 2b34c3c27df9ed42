package console

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestChoicesBeforeAWrite(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "64MiB")
	_, clients := start(t)
	shared := open(t, startRegistryAndConsole(t, clients, nil))
	shared.register("avro-value", "AVRO", orderV1)
	shared.register("proto-value", "PROTOBUF", `syntax = "proto3"; message Order { int64 id = 1; }`)
	run := func(topic string, test func(t *testing.T, b *browser)) {
		t.Run(topic, func(t *testing.T) {
			runWeir(t, clients, "topics", "create", topic, "--partitions", "1")
			test(t, shared.inSubtest(t))
		})
	}
	const encoded = "\x00\x00\x00\x00\x01\x0a\x00"
	run("avro", func(t *testing.T, b *browser) {
		b.chooseImport("avro", `{"value":"{\"id\":5,\"to\":null}"}`)
		b.sees("has no schema id")
		b.click("[name=readable]")
		b.sees("The file has 1 record.")
		b.fill("Produce the records")
		b.sees("1 record was written.")
		b.visit("/topics/avro/produce?from=0/0")
		b.click("[name=verbatim]")
		b.fill("Produce the record")
		b.sees("The form has both “Write without a schema” and a value format")
		wantValues(t, clients, "avro", encoded)
	})
	run("proto", func(t *testing.T, b *browser) {
		b.visit("/topics/avro/produce?from=0/0")
		b.fill("Produce the record", "topic", "proto")
		b.sees("schema 1, which is not a version of subject proto-value")
		b.fill("Produce the record", "value-subject", "proto-value", "value", `{"id":5}`)
		b.sees("The record was produced.")
		wantValues(t, clients, "proto", "\x00\x00\x00\x00\x02\x00\x08\x05")
		b.chooseImport("proto", `{"value":"\u0000\u0000\u0000\u0000\u0063abc"}`)
		b.sees("Line 1: the value has schema 99, which is not a version")
	})
	run("internal", func(t *testing.T, b *browser) {
		const key = `{"keytype":"NOOP","magic":0}`
		produce(t, clients, "internal", "x")
		b.visit("/topics/internal/produce?from=0/0")
		b.fill("Produce the record", "topic", "_schemas", "key", key)
		b.sees("Choose “Write to this internal topic”.")
		b.sees("can no longer be decoded")
		b.everyLook("copy to an internal topic")
		b.click("[name=internal]")
		b.fill("Produce the record")
		b.sees("The record was produced.")
		b.chooseImport("_schemas", `{"key":`+key+`,"value":null}`)
		b.sees("Choose “Write to this internal topic”.")
		b.click("[name=internal]")
		b.sees("That includes 1 tombstone")
		b.everyLook("import to an internal topic")
	})
	run("files", func(t *testing.T, b *browser) {
		b.look("light", 375, 667)
		defer b.look("light", 1280, 900)
		for file, want := range map[string]string{
			"[]":                           "The file has no records.",
			"key,value":                    "must be uncompressed JSON lines",
			`{"key":"a"}`:                  `Line 1: a record without "value" is a tombstone`,
			`{"value":"a","timestamp":-5}`: "is before 1970",
			`{"value":"a","comment":"x"}`:  "would be lost",
			"{\"value\":1}\n\n" + `{"value":"` + strings.Repeat("x", 12e6) + `"}`: "Line 3: the record is too large for the console's memory",
		} {
			b.chooseImport("files", file)
			b.sees(want)
			b.equals(`document.getElementById("importing").getBoundingClientRect().bottom <= innerHeight + 1`, "true")
		}
	})
}

// The broker's own registry hides subjects from a user with a literal ACL on the topic.
func TestWriteWithHiddenSubjects(t *testing.T) {
	address, trail := compat.FreeAddress(t), filepath.Join(t.TempDir(), "broker.log")
	broker := weir(t, "broker", "--set", "http.listeners="+address, "--set", "log.dirs="+t.TempDir(),
		"--set", "schema.registry.listeners=127.0.0.1:0")
	for _, setting := range withLogin {
		broker.Args = append(broker.Args, "--set", setting)
	}
	out, err := os.Create(trail)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	broker.Stdout, broker.Stderr = out, out
	compat.Begin(t, broker)
	b := open(t, "http://"+address)
	b.until("the broker is ready", func() bool {
		log, _ := os.ReadFile(trail) // the loop tries again
		return strings.Contains(string(log), b.home)
	})
	logIn := func(user, password string) {
		b.visit("/login")
		b.fill("Log in", "user", user, "password", password)
		b.sees("Log out")
	}
	logOut := func() {
		b.click("form.user button")
		b.until("the login page appears", func() bool { return !b.shows("Log out") })
	}
	allow := func(operation, name string) {
		b.visit("/acls")
		b.fill("Add", "principal", "ada", "operation", operation, "name", name)
		b.sees("The ACL was added.")
	}
	logIn("admin", "a")
	b.visit("/create")
	b.fill("Create", "name", "av")
	b.sees("No records yet")
	b.register("av-value", "AVRO", `"int"`)
	allow("all", "av")
	logOut()
	logIn("ada", "b")

	const hidden = "it is unknown whether topic av has a schema: your user lacks Describe on subject av-value. Choose “Write without a schema”"
	b.chooseImport("av", `{"value":5}`)
	b.sees(hidden)
	b.visit("/topics/av/produce")
	b.fill("Produce the record", "value", "5")
	b.sees(hidden)
	b.click("[name=verbatim]")
	b.fill("Produce the record")
	b.sees("The record was produced.")

	logOut()
	logIn("admin", "a")
	allow("read", "av-value")
	logOut()
	logIn("ada", "b")
	for line, want := range map[string]string{
		`{"key":"a","value":5}`:                    `write keys unencoded with "keyFormat": "json"`,
		`{"key":"a","keyFormat":"json","value":5}`: "The file has 1 record.",
	} {
		b.chooseImport("av", line)
		b.sees("although subject av-value has a schema")
		b.click("[name=readable]")
		b.sees(want)
	}
	log, err := os.ReadFile(trail)
	if denied := regexp.MustCompile(`(?m)^.*access denied.*av-(key|value).*$`).FindAll(log, -1); err != nil || denied != nil {
		t.Errorf("the audit log has %s (%v)", denied, err)
	}
}

func TestWriteToOfflinePartition(t *testing.T) {
	first := compat.Start(t)
	compat.Start(t, "cluster.join="+first.Addr)
	third := compat.Start(t, "cluster.join="+first.Addr)
	_, ready := begin(t, "console", "-b", first.Addr, "--listen", "127.0.0.1:0")
	b := open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready))
	b.visit("/brokers")
	b.sees("3 of 3")
	runWeir(t, first.Addr, "topics", "create", "orders", "--partitions", "3", "--replicas", "1")
	runWeir(t, first.Addr, "topics", "create", "strict", "--partitions", "1", "--replicas", "3")
	runWeir(t, first.Addr, "configs", "strict", "min.insync.replicas=3")
	third.Stop(t)
	b.sees("1 offline partition")
	var lines []string
	for _, key := range "abcdefghij" {
		lines = append(lines, `{"key":"`+string(key)+`","value":1}`)
	}
	b.chooseImport("orders", lines...)
	b.sees("of topic orders is offline")
	b.sees("Nothing was written.")
	b.visit("/topics/strict/produce")
	b.fill("Produce the record", "value", "tea")
	b.sees("has 2 in-sync replicas, and min.insync.replicas requires 3")
}
