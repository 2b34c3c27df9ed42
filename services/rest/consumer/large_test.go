package consumer

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/net/httpmemory"
)

// TestLargeRecords reads uncompressed records of 30 MB with more instances than there is memory
// for. An instance gets the memory of those that nobody uses.
func TestLargeRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs this test, which writes 60 MB")
	}
	const size = 30 << 20
	b := brokertest.Start(t, brokertest.Set("message.max.bytes", "40000000"))
	options := []kgo.Opt{kgo.SeedBrokers(b.Addr()), kgo.MetadataMinAge(10 * time.Millisecond)}
	client, err := kgo.NewClient(append(options, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(39_000_000),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	for range 2 {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, size)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	dial, _ := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	p := NewPool(Config{
		Client: options, Dial: dial, Admin: kadm.NewClient(client), Idle: time.Hour, Limit: 10,
		Log: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(p.Close)
	p.keep = 100 * time.Millisecond
	httpmemory.New(0).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for i := range 3 {
			key := Key{fmt.Sprint("g", i), "a"}
			if err := p.Create(key, Settings{Reset: ResetEarliest}); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				got := 0
				err := p.UseInstance(key, func(i *Instance) error {
					if err := i.Subscribe(r.Context(), []string{"orders"}); err != nil {
						return err
					}
					return i.Read(r.Context(), Limits{Wait: time.Minute, MinBytes: 1, MaxBytes: 1}, func(r *kgo.Record) error {
						got += len(r.Value)
						return nil
					})
				})
				if err != nil || got != size {
					t.Errorf("instance %d got %d bytes: %v", i, got, err)
				}
			}
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
}
