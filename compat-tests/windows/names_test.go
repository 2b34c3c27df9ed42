package windows

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// Topics keep their records apart although Windows ignores case, reserves the names of devices, and
// has a limit of 260 characters for paths. They can be deleted, too.
func TestTopicNames(t *testing.T) {
	t.Setenv("WEIR_BIN", newWine(t).buildProgram(t))
	b := compat.Start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.AllowAutoTopicCreation(), kgo.RecordRetries(5))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	topics := []string{"orders", "Orders", "aux.events", "CON.x", "nul", "com1.a.b", "dot.", strings.Repeat("x", 249)}
	for _, topic := range topics {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(topic)}).FirstErr(); err != nil {
			t.Fatalf("%s: %v", topic, err)
		}
	}
	b.Kill(t)
	b.Restart(t)
	for _, topic := range topics {
		if got := readAll(t, b, topic); !slices.Equal(got, []string{topic}) {
			t.Errorf("%s has the records %q", topic, got)
		}
	}
	deleted, err := kadm.NewClient(client).DeleteTopics(t.Context(), topics...)
	if err != nil || deleted.Error() != nil {
		t.Errorf("deletion: %v, %v", err, deleted.Error())
	}
}
