package fetchwaketest

import (
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testwait"
)

// The states of a fetch loop in franz-go.
const (
	unstarted = 0
	working   = 1
)

// LoseWakeUp calls replace, which must replace the consumer session, and makes the client lose the
// wake-up of the new session. The client must already consume the topic from a single broker.
// replace is called twice.
func LoseWakeUp(t testing.TB, client *kgo.Client, topic string, replace func()) {
	t.Helper()
	state := findLoopState(t, client)
	client.PauseFetchTopics(topic)
	replace() // cancels the request in flight, and drops buffered records
	// From here on, this function is a fetch loop that has loaded the old session.
	testwait.Condition(t, "the fetch loop has ended", func() bool {
		return state.CompareAndSwap(unstarted, working)
	})
	client.ResumeFetchTopics(topic)
	replace()
	state.Store(unstarted)
}

// findLoopState returns the state of the fetch loop for the only broker.
func findLoopState(t testing.TB, client *kgo.Client) *atomic.Uint32 {
	t.Helper()
	fields := reflect.ValueOf(client).Elem()
	mu := (*sync.Mutex)(fields.FieldByName("sinksAndSourcesMu").Addr().UnsafePointer())
	mu.Lock()
	defer mu.Unlock()
	brokers := fields.FieldByName("sinksAndSources")
	if brokers.Len() != 1 {
		t.Fatalf("the client knows %d brokers, want 1", brokers.Len())
	}
	source := brokers.MapIndex(brokers.MapKeys()[0]).FieldByName("source").Elem()
	state := source.FieldByName("fetchState").FieldByName("state")
	if state.Type() != reflect.TypeFor[atomic.Uint32]() {
		t.Fatalf("franz-go has changed: the state of its fetch loop is a %s", state.Type())
	}
	return (*atomic.Uint32)(state.Addr().UnsafePointer())
}
