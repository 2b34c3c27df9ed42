package console

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A search finds what it should, or says why it cannot.
func TestSearchMissesNothingSilently(t *testing.T) {
	page, clients := start(t, "message.max.bytes=10000000", "schema.registry.listeners=http://127.0.0.1:0")
	b, c := open(t, page), connect(t, clients)
	write := func(t *testing.T, all ...*kgo.Record) {
		t.Helper()
		if err := c.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	t.Run("keys", func(t *testing.T) {
		b.TB = t
		createOn(t, c, "keys", []int32{1})
		write(t, &kgo.Record{Topic: "keys", Key: []byte("\x00\x00\x00\x10\x00\x0417")},
			&kgo.Record{Topic: "keys", Key: []byte(`{"id":17}`)})
		b.visit("/topics/keys?key=17")
		b.sees("Some keys or values were searched only as stored.")
		b.sees("has no schema 4096")
		b.fill("Show", "key", `{  "id": 17}`)
		b.equals(listedOffsets, "1")
	})

	t.Run("live search", func(t *testing.T) {
		b.TB = t
		createOn(t, c, "busy", []int32{1})
		b.visit("/topics/busy?order=live&key=a")
		b.fill("Pause")
		all := []*kgo.Record{{Topic: "busy", Key: []byte("a"), Value: []byte("first")}}
		for range 30_000 {
			all = append(all, &kgo.Record{Topic: "busy"})
		}
		write(t, append(all, &kgo.Record{Topic: "busy", Key: []byte("a"), Value: []byte("last")})...)
		b.fill("Resume")
		b.equals(liveValues, "last,first")
		b.equals(`document.querySelectorAll(".gap").length`, "0")
	})

	t.Run("live transactions", func(t *testing.T) {
		b.TB = t
		createOn(t, c, "paid", []int32{1})
		b.visit("/topics/paid?order=live")
		const marks = `[...document.querySelectorAll("td.value")].map(e => e.querySelector(".bad")?.textContent).join()`
		producer, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.TransactionalID("a"), kgo.TransactionTimeout(10*time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()
		check := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}
		check(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "paid"}).FirstErr())
		b.equals(marks, "uncommitted")
		check(producer.EndTransaction(t.Context(), kgo.TryAbort))
		b.equals(marks, "aborted")
		check(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "paid"}).FirstErr())
		b.equals(marks, "uncommitted,aborted")
		b.fill("Pause")
		check(producer.EndTransaction(t.Context(), kgo.TryCommit))
		b.fill("Resume")
		b.equals(marks, ",aborted")
	})

	t.Run("memory limit", func(t *testing.T) {
		createOn(t, c, "large", []int32{1})
		producer, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.ProducerBatchMaxBytes(10_000_000),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()
		large := &kgo.Record{Topic: "large", Value: bytes.Repeat([]byte("x"), 6_000_000)}
		if err := producer.ProduceSync(t.Context(), large).FirstErr(); err != nil {
			t.Fatal(err)
		}
		t.Setenv("GOMEMLIMIT", "128MiB")
		_, ready := begin(t, "console", "--bootstrap-server", clients, "--listen", "127.0.0.1:0")
		b.TB, b.home = t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready)
		b.visit("/topics/large/file")
		limit := regexp.MustCompile(`larger than (\S+\sMB)`).FindStringSubmatch(b.eval("document.body.innerText"))
		if limit == nil {
			t.Fatal("the download names no limit")
		}
		b.visit("/topics/large?text=x")
		b.sees(fmt.Sprintf("A search skips records larger than %s.", limit[1]))
	})
}
