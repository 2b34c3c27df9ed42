package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
)

// The controller learns which client creates and deletes partitions, and whether the client knows
// THROTTLING_QUOTA_EXCEEDED (KIP-599). The client gets its throttle time.
func TestMutators(t *testing.T) {
	name := "t"
	for _, c := range []struct {
		strictSince int16
		req         kmsg.Request
	}{
		{6, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name}}, TimeoutMillis: 5000}},
		{5, &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}, TimeoutMillis: 5000}},
		{3, &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 2}}, TimeoutMillis: 5000}},
		{0, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: true}},
	} {
		versionsInVirtualTime(t, c.req.Key(), func(t *testing.T, v int16) {
			w := newWorld(t)
			w.s.Config = settings(t, "auto.create.topics.enable=true")
			w.who = &Session{Principal: "User:alice"}
			w.answer = func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
				resp := req.ResponseKind()
				resp.(kmsg.SetThrottleResponse).SetThrottle(77)
				return resp, nil
			}
			r := call[kmsg.Response](w, v, c.req)
			if w.by == nil || *w.by != (controller.Client{User: "alice", Strict: v >= c.strictSince}) {
				t.Errorf("%T v%d: the controller got the client %+v", c.req, v, w.by)
			}
			told, _ := r.(kmsg.ThrottleResponse).Throttle()
			if _, creates := c.req.(*kmsg.MetadataRequest); (told == 77) == creates {
				t.Errorf("%T v%d: the client got a throttle time of %d ms", c.req, v, told)
			}
		})
	}
}
