package console

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// inSubtest returns the browser for a subtest.
func (b *browser) inSubtest(t *testing.T) *browser {
	sub := *b
	sub.TB = t
	return &sub
}

// startRegistryAndConsole starts a schema registry, and a console that reaches it through wrap.
func startRegistryAndConsole(t *testing.T, clients string, wrap func(http.Handler) http.Handler) (page string) {
	t.Helper()
	address := regexp.MustCompile(`http://\S+[0-9]`)
	_, ready := begin(t, "registry", "-b", clients, "--listen", "127.0.0.1:0")
	registry := address.FindString(ready)
	if wrap != nil {
		target, err := url.Parse(registry)
		if err != nil {
			t.Fatal(err)
		}
		proxy := httptest.NewServer(wrap(httputil.NewSingleHostReverseProxy(target)))
		t.Cleanup(proxy.Close)
		registry = proxy.URL
	}
	_, ready = begin(t, "console", "-b", clients, "--listen", "127.0.0.1:0", "--schema-registry", registry)
	return address.FindString(ready)
}

// runWeir runs a command against a broker, and returns its standard output.
func runWeir(t *testing.T, clients string, args ...string) string {
	t.Helper()
	cmd, stderr := weir(t, append(args, "-b", clients)...), new(strings.Builder)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v: %s", args, err, stderr)
	}
	return string(out)
}

// wantValues checks the values of all records in a topic.
func wantValues(t *testing.T, clients, topic string, values ...string) {
	t.Helper()
	want := strings.Join(append(values, ""), "|")
	if got := runWeir(t, clients, "consume", topic, "--format", "%s|"); got != want {
		t.Errorf("topic %s has %.200q, want %.200q", topic, got, want)
	}
}

// chooseImport opens the import of a topic, chooses a file with these lines, and returns its path.
func (b *browser) chooseImport(topic string, lines ...string) string {
	b.Helper()
	path := filepath.Join(b.TempDir(), "records.jsonl")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		b.Fatal(err)
	}
	b.visit("/topics/" + topic + "/import")
	b.do(chromedp.SetUploadFiles(chromedp.CSS(`[name="file"]`), []string{path}))
	return path
}

const (
	importButton = `document.querySelector("#import button")`
	valueField   = `document.querySelector("[name=value]").value`
)

func TestRulesOfProduce(t *testing.T) {
	_, clients := start(t)
	shared := open(t, startRegistryAndConsole(t, clients, nil))
	shared.register("orders-value", "AVRO", `{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"int"}]}`)
	run := func(topic string, test func(t *testing.T, b *browser)) {
		t.Run(topic, func(t *testing.T) {
			runWeir(t, clients, "topics", "create", topic, "--partitions", "1")
			test(t, shared.inSubtest(t))
		})
	}
	const plain, encoded = `{"id":5}`, "\x00\x00\x00\x00\x01\x0a"
	const noID = "has no schema id, although subject orders-value has a schema"

	run("orders", func(t *testing.T, b *browser) {
		b.chooseImport("orders", `{"value":`+plain+`}`)
		b.sees("Line 1: the value " + noID)
		b.equals(importButton+".disabled", "true")
		b.everyLook("import of plain JSON")
		for _, choice := range []string{"readable", "verbatim"} {
			b.click("[name=" + choice + "]")
			b.sees("The file has 1 record.")
			b.equals(`document.querySelectorAll("#import :checked").length`, "1")
			b.fill("Produce the records")
			b.sees("1 record was written.")
		}
		wantValues(t, clients, "orders", encoded, plain)
	})
	run("copied", func(t *testing.T, b *browser) {
		before := strings.Split(runWeir(t, clients, "consume", "orders", "--format", "%s|"), "|")
		produce(t, clients, "copied", plain)
		b.visit("/topics/copied/produce?from=0/0")
		b.fill("Produce the record", "topic", "orders")
		b.sees(noID)
		b.everyLook("copy of plain JSON")
		b.fill("Produce the record", "value-is", "schema", "value", `{"id":5,"idd":6}`)
		b.sees(`schema 1: shop.Order has no field "idd"`)
		b.fill("Produce the record", "value", plain)
		b.sees("The record was produced.")
		b.visit("/topics/copied/produce?from=0/0")
		b.click("[name=verbatim]")
		b.fill("Produce the record", "topic", "orders")
		b.sees("The record was produced.")
		wantValues(t, clients, "orders", append(before[:len(before)-1], encoded, plain)...)
	})
	run("limits", func(t *testing.T, b *browser) {
		var large strings.Builder
		for large.Len() < 2<<20 {
			large.WriteString(rand.Text())
		}
		first := strings.Repeat(`{"value":"`+strings.Repeat("x", 1000)+`"}`+"\n", 1500) // more than one request
		b.chooseImport("limits", first+`{"value":"`+large.String()+`"}`)
		b.sees("Line 1501: the record is too large for the topic")
		b.sees("Nothing was written.")
		b.chooseImport("limits", first+fmt.Sprintf(`{"value":1,"timestamp":%d}`, time.Now().AddDate(0, 0, 1).UnixMilli()))
		b.sees("Line 1501: timestamp")
		b.sees("is further in the future than the topic's message.timestamp.after.max.ms allows")
		b.equals(importButton+".disabled", "true")
		b.click("[name=now]")
		b.sees("The file has 1\u202f501 records.")
		wantValues(t, clients, "limits")
	})
	run("stopped", func(t *testing.T, b *browser) {
		path := b.chooseImport("stopped", strings.Repeat(`{"value":"`+strings.Repeat("x", 1000)+`"}`+"\n", 3000))
		b.sees("The file has 3\u202f000 records.")
		// Stop is pressed during the second request of a new check.
		b.eval(`{ const send = fetch; let n = 0;
			fetch = (...a) => { if (++n === 2) document.querySelector("#import [type=button]").click(); return send(...a); } }; 0`)
		b.click("[name=now]")
		b.sees("Stopped. Nothing was written.")
		b.equals(importButton+".disabled", "true")

		b.click("[name=now]")
		b.sees("The file has 3\u202f000 records.")
		if err := os.WriteFile(path, []byte(`{"value":"new"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		b.fill("Produce the records")
		b.sees("The file was changed or removed after you chose it. Choose it again. 0 records were written.")
		b.do(chromedp.SetUploadFiles(chromedp.CSS(`[name="file"]`), []string{path}))
		b.sees("The file has 1 record.")
	})
	run("twice", func(t *testing.T, b *browser) {
		b.chooseImport("twice", strings.Repeat(`{"value":"`+strings.Repeat("x", 1000)+`"}`+"\n", 3000))
		b.sees("The file has 3\u202f000 records.")
		// The second click goes to the same button, or to Stop, which takes its place.
		const doubleClick = `{ const [go, stop] = [%s].map(s => document.querySelector(s));
			go.click(); go.click(); stop.dispatchEvent(new MouseEvent("click", {detail: 2})) }`
		b.eval(fmt.Sprintf(doubleClick, `"#import button", "#import [type=button]"`))
		b.sees("3\u202f000 records were written.")
		runWeir(t, clients, "topics", "create", "returned")
		b.visit("/topics/twice/redrive?to=returned&again=1&action=dry-run")
		b.sees("Would return 3\u202f000 records")
		b.equals(`document.querySelector("[value=return]").disabled`, "false")
		b.eval(fmt.Sprintf(doubleClick, `"[value=return]", "#redrive [type=button]"`))
		b.sees("Returned 3\u202f000 records")
		b.equals(`document.querySelector("#redrive [type=button]").hidden`, "true")
		if n := len(runWeir(t, clients, "consume", "returned", "--format", "%k.")); n != 3000 {
			t.Errorf("%d records were returned", n)
		}
	})
	run("typed", func(t *testing.T, b *browser) {
		b.visit("/topics/typed/produce")
		b.choose("value", "\ntea")
		b.click("[name=null]")
		b.fill("Produce the record", "key", "k")
		b.sees("The form has both a value and “Null value”.")
		b.equals(valueField, "\ntea")
		b.click("[name=null]")
		for _, header := range []string{"url:http://x/?a=b", "auth:Basic YQ=="} {
			b.fill("Produce the record", "headers", header)
			b.sees("The header “" + header + "” is ambiguous.")
		}
		b.sees("“auth: Basic YQ==”")
		b.fill("Produce the record", "headers", "url: http://x/?a=b")
		b.sees("The record was produced.")
		b.equals(`document.querySelector(".headers td").innerText`, "url")
		wantValues(t, clients, "typed", "\ntea")
	})
	run("escapes", func(t *testing.T, b *browser) {
		const value = `{"city": "K\u00f6ln"}`
		produce(t, clients, "escapes", value)
		b.visit("/topics/escapes/produce?from=0/0")
		b.equals(valueField, `{"city": "Köln"}`)
		b.fill("Produce the record")
		b.sees("The record was produced.")
		wantValues(t, clients, "escapes", value, value)
	})
}

func TestProtobufRecords(t *testing.T) {
	_, clients := start(t)
	b := open(t, startRegistryAndConsole(t, clients, nil))
	b.register("events-value", "PROTOBUF", `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
		message Placed { int64 id = 1; Address to = 2; repeated string tags = 3; State state = 4; google.protobuf.Timestamp at = 5;
			message Address { string city = 1; } enum State { NEW = 0; PAID = 1; } }
		message Cancelled { int64 id = 1; string reason = 2; }`)
	for _, topic := range []string{"events", "archive"} {
		runWeir(t, clients, "topics", "create", topic, "--partitions", "1")
	}
	const prefix = "\x00\x00\x00\x00\x01"
	const placed, cancelled = prefix + "\x00\x08\x07\x12\x07\x0a\x05Köln\x1a\x01a\x20\x01", prefix + "\x02\x02\x08\x08\x12\x04late"

	b.until("the registry responds in time", func() bool {
		b.visit("/topics/events/produce")
		return !b.shows("schema is unknown")
	})
	b.fill("Produce the record", "value", `{"id":7,"too":{}}`)
	b.sees(`schema 1: shop.Placed has no field "too"`)
	b.fill("Produce the record", "value", `{"id":7,"to":{"city":"Köln"},"tags":["a"],"state":"PAID"}`)
	b.sees("shop.Placed schema 1")
	b.sees(`"city": "Köln"`)
	b.visit("/topics/events/produce")
	b.fill("Produce the record", "value-message", "shop.Cancelled", "value", `{"id":8,"reason":"late"}`)
	b.sees("shop.Cancelled schema 1")
	wantValues(t, clients, "events", placed, cancelled)

	b.visit("/topics/events")
	b.sees(`"reason":"late"`)
	b.click(`[data-id="0-0"] .expand`)
	b.sees(`"state": "PAID"`)
	b.everyLook("Protobuf")
	for _, filter := range []string{"to.city = Köln", "state = PAID", "id > 7"} {
		b.visit("/topics/events?where=" + url.QueryEscape(filter))
		b.sees("Found 1 record")
	}
	b.visit("/topics/events?text=LATE")
	b.sees("Found 1 record")

	b.visit("/topics/events/0/1")
	b.click(`a[href$="produce?from=0/1"]`)
	b.sees("This is a copy")
	b.fill("Produce the record", "topic", "archive", "value", strings.Replace(b.eval(valueField), "late", "lost", 1))
	b.sees("shop.Cancelled schema 1")
	wantValues(t, clients, "archive", strings.Replace(cancelled, "late", "lost", 1))

	var saved string
	b.visit("/topics/events?order=oldest")
	b.downloads(`a[href*="/file"]`, "events*.jsonl", func(file string) bool {
		saved = file
		return strings.Count(file, "\n") == 2
	})
	b.chooseImport("events", strings.Replace(saved, `"late"`, `"gone"`, 1))
	b.sees(`"reason":"gone"`)
	b.fill("Produce the records")
	b.sees("2 records were written.")
	b.chooseImport("events", `{"value":{"id":9}}`, `{"value":{"id":8,"reason":"late"},"valueMessage":"shop.Cancelled"}`)
	b.sees("Line 1: the value has no schema id")
	b.click("[name=readable]")
	b.sees("values that specify none are written as shop.Placed")
	b.sees("The file has 2 records.")
	b.fill("Produce the records")
	b.sees("2 records were written.")
	wantValues(t, clients, "events", placed, cancelled, placed, strings.Replace(cancelled, "late", "gone", 1),
		prefix+"\x00\x08\x09", cancelled)
}

// A registry accepts connections, and never responds. Each page ends with the raw bytes or names the registry.
func TestRegistryThatHangs(t *testing.T) {
	_, clients := start(t)
	var hangs atomic.Bool
	page := startRegistryAndConsole(t, clients, func(registry http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !hangs.Load() {
				registry.ServeHTTP(w, r)
				return
			}
			select {
			case <-r.Context().Done():
			case <-t.Context().Done():
			}
		})
	})
	first := open(t, page)
	first.register("orders-value", "AVRO", `"int"`)
	const encoded, raw, silent = "\x00\x00\x00\x00\x07\x02", "00 00 00 00 07 02", "does not respond: timed out"
	for _, topic := range []string{"orders", "live", "typed", "copied", "imported"} {
		produce(t, clients, topic, encoded)
	}

	// Each step waits for a timeout, so they run at the same time, each in its own tab.
	visits := func(path string, texts ...string) func(*browser) {
		return func(b *browser) {
			b.visit(path)
			for _, text := range texts {
				b.sees(text)
			}
		}
	}
	steps := map[string]func(*browser){
		"list":    visits("/topics/orders", raw, silent),
		"record":  visits("/topics/orders/0/0", raw, silent),
		"filter":  visits("/topics/orders?where=a%3D1", "Nothing found", silent),
		"usage":   visits("/topics/orders/usage", "The newest 1 record"),
		"schemas": visits("/schemas", silent),
		"subject": visits("/subject?name=orders-value", silent),
		"delete":  visits("/subject/delete?name=orders-value", silent),
		"version": visits("/subject/new?name=orders-value", silent),
		"register": func(b *browser) {
			b.visit("/subject/new")
			b.fill("Check", "subject", "other-value", "schema", `"long"`)
			b.sees(silent)
			b.equals(`document.querySelector("[name=schema]")?.value`, `"long"`)
		},
		"live": func(b *browser) {
			b.visit("/topics/live?order=live")
			b.until("a new record appears", func() bool {
				produce(t, clients, "live", encoded+"\x03")
				return b.shows(raw + " 03")
			})
		},
		"save": func(b *browser) {
			b.visit("/topics/orders")
			b.downloads(`a[href*="/file"]`, "orders*.jsonl", func(file string) bool { return strings.Contains(file, `\u0007\u0002"`) })
			b.visit("/topics/orders/file?where=a%3D1")
			b.sees(silent)
		},
		"produce": func(b *browser) {
			b.visit("/topics/typed/produce")
			b.sees("The value's schema is unknown.")
			b.fill("Produce the record", "value", "5", "value-is", "schema")
			b.equals(`document.querySelector(".problem")?.innerText.includes("`+silent+`")`, "true")
			b.fill("Produce the record", "value-is", "json")
			b.sees("it is unknown whether topic typed has a schema")
			b.equals(valueField, "5")
			b.click("[name=verbatim]")
			b.fill("Produce the record")
			b.sees("The record was produced.")
		},
		"copy": func(b *browser) {
			b.visit("/topics/copied/produce?from=0/0")
			b.sees(silent)
			b.fill("Produce the record")
			b.sees("The record was produced.")
			b.sees(raw)
		},
		"import": func(b *browser) {
			b.chooseImport("imported", `{"value":5}`)
			b.sees("it is unknown whether topic imported has a schema")
			b.click("[name=readable]")
			b.sees("the value cannot be encoded: the schema registry")
			b.sees("Nothing was written.")
		},
		"redrive": visits("/topics/orders/redrive?to=copied&where=a%3D1&action=dry-run", silent),
	}
	hangs.Store(true)
	var running sync.WaitGroup
	for name, step := range steps {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				b := first.newTab(t)
				step(b)
				for _, blame := range []string{"No broker responded", "cluster did not respond", "cluster is not responding", "deadline"} {
					if b.shows(blame) {
						t.Errorf("the page says %q:\n%s", blame, b.eval("document.body.innerText"))
					}
				}
			})
		})
	}
	running.Wait()
}

// newTab opens another tab of the browser.
func (b *browser) newTab(t *testing.T) *browser {
	ctx, cancel := chromedp.NewContext(b.ctx)
	t.Cleanup(cancel)
	tab := b.inSubtest(t)
	tab.ctx = ctx
	tab.look("light", 1280, 900)
	return tab
}
