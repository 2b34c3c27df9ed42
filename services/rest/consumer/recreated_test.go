package consumer

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

func TestRecreatedTopic(t *testing.T) {
	for _, mode := range []string{"subscribed", "assigned"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			p := startPool(t, 5)
			i := subscribe(t, p, "a", Settings{Reset: ResetEarliest})
			if mode == "assigned" {
				must(nil, i.Unsubscribe(t.Context()))
				must(nil, i.Assign(t.Context(), []Partition{{"orders", 0}}))
			}
			mustRead(t, i, three, "0", "1", "2")
			must(p.Admin.DeleteTopic(t.Context(), "orders"))
			producer, err := kgo.NewClient(append([]kgo.Opt{kgo.AllowAutoTopicCreation()}, p.Client...)...)
			must(producer, err)
			defer producer.Close()
			for _, value := range "abcdef" {
				must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte{byte(value)}}).First())
			}
			got := ""
			testwait.Condition(t, "the instance reads the new topic", func() bool {
				must(nil, i.Read(t.Context(), Limits{MaxBytes: 100, Wait: 100 * time.Millisecond}, func(r *kgo.Record) error {
					if r.Value[0] >= 'a' { // it may have fetched old records before the deletion
						got += string(r.Value)
					}
					return nil
				}))
				return got != "" && got[len(got)-1] == 'f'
			})
			if got != "abcdef" {
				t.Errorf("read %q of the new topic", got)
			}
		})
	}
}
