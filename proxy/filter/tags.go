package filter

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// DenyChangingTags returns hooks that deny requests which change something by one of Weir's tagged
// fields, although their API may be one that only reads.
func DenyChangingTags(why string) []Hook {
	changes := func(t protocol.PrivateTag) bool { return t.Changes != protocol.ReachesNothing }
	return denyTags(changes, nil, why)
}

// DenyClusterWideTags returns hooks that deny requests which read or change all topics by one of
// Weir's tagged fields. A filter that hides topics needs them, because such a request names none.
// If applies is not nil, it selects the exchanges.
func DenyClusterWideTags(applies func(*Exchange) bool) []Hook {
	isWide := func(t protocol.PrivateTag) bool { return max(t.Reads, t.Changes) == protocol.ReachesAllTopics }
	return denyTags(isWide, applies, "The proxy denies this request, because it concerns all topics of the "+
		"cluster. Send it to the brokers directly.")
}

func denyTags(isDenied func(protocol.PrivateTag) bool, applies func(*Exchange) bool, why string) (hooks []Hook) {
	for _, t := range protocol.PrivateTags {
		if t.NodesOnly || !isDenied(t) {
			continue
		}
		hooks = append(hooks, Hook{Key: int16(t.Key), Request: func(x *Exchange, r kmsg.Request) (kmsg.Response, error) {
			tags := reflect.ValueOf(r).Elem().FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags)
			value, ok := tagged.Get(tags, t.Number)
			if !ok || t.Inert != "" && string(value) == t.Inert || applies != nil && !applies(x) {
				return nil, nil
			}
			return nil, Refuse(protocol.ClusterAuthorizationFailed, why)
		}})
	}
	return hooks
}
