package weirtest

import (
	"fmt"
	"reflect"
	"strings"
	"time"
)

// QuickInterval is the length of a quick timer, and the shortest that franz-go accepts for commits. Pass it
// to kgo.AutoCommitInterval, kgo.HeartbeatInterval and kgo.MetadataMinAge.
const QuickInterval = 100 * time.Millisecond

// quickTimers names the clients' fields, because this package must not import the clients.
var quickTimers = []struct {
	path      string
	keepsZero bool // zero turns the timer off, instead of selecting a default
}{
	// sarama, which commits only the offsets that the application has marked
	{"Consumer.Group.Heartbeat.Interval", true},
	{"Consumer.Offsets.AutoCommit.Interval", true},
	{"Metadata.RefreshFrequency", true},
	{"Producer.Flush.Frequency", true},
	// kafka-go. CommitInterval is missing, because ReadMessage queues its commit before the handler runs.
	{"BatchTimeout", false},
	{"HeartbeatInterval", false},
	{"MetadataTTL", false},
	{"PartitionWatchInterval", false},
}

// Quick shortens the timers in sarama's Config, or in kafka-go's ReaderConfig, Writer or Transport, to at
// most [QuickInterval], and returns its argument. It panics for a type without such timers. Quicker commits
// leave fewer records to redeliver after a crash. It keeps kafka-go's CommitInterval, which could otherwise commit
// a record while its handler still works.
func Quick[T any](config *T) *T {
	isKnown := false
	for _, timer := range quickTimers {
		field := reflect.ValueOf(config).Elem()
		for _, name := range strings.Split(timer.path, ".") {
			if field.Kind() != reflect.Struct {
				field = reflect.Value{}
				break
			}
			field = field.FieldByName(name)
		}
		if !field.IsValid() || field.Type() != reflect.TypeOf(QuickInterval) {
			continue
		}
		isKnown = true
		if d := time.Duration(field.Int()); d > QuickInterval || d == 0 && !timer.keepsZero {
			field.SetInt(int64(QuickInterval))
		}
	}
	if !isKnown {
		panic(fmt.Sprintf("weirtest: Quick needs a config of sarama or kafka-go, not %T", config))
	}
	return config
}
