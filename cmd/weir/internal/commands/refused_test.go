package commands

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/client/jsonline"
)

// A broker says why it refuses a record, and the user reads that.
func TestRefusedRecord(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.session(func(ctx context.Context, s *Session) error {
		return s.CreateTopic(ctx, NewTopic{Name: "t", Partitions: 1, Replicas: 1,
			Settings: map[string]string{"cleanup.policy": "compact"}})
	})
	produce := func(line string, intent jsonline.Intent, want string) {
		t.Helper()
		var out strings.Builder
		options := sh.Options
		options.JSON = true
		err := ProduceLines(t.Context(), options, Streams{strings.NewReader(line), &out, &out}, Writing{Topic: "t", Intent: intent})
		sh.contains(fmt.Sprint(err), want)
	}
	const future = `{"key":"k","value":1,"time":"2200-01-01T00:00:00Z"}`
	produce(future, jsonline.Intent{KeepTime: true}, "line 1 was rejected: timestamp 7258118400000 is not within")
	// What the topic's configs tell in advance is not sent.
	produce(future, jsonline.Intent{}, "line 1: timestamp 2200-01-01T00:00:00Z is further in the future")
	produce(`{"value":1}`, jsonline.Intent{}, "line 1: the record has no key, which a compacted topic requires")
}

// A topic that the user may not use is not reported as missing.
func TestForbiddenTopic(t *testing.T) {
	server := brokertest.Start(t,
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("super.users", "User:admin")).Addr()
	var out strings.Builder
	err := Produce(t.Context(), Options{Server: server}, Streams{strings.NewReader("x\n"), &out, &out}, "t", false)
	if err == nil || !strings.Contains(err.Error(), "User:ANONYMOUS lacks Describe on topic t") {
		t.Errorf("got the error %v", err)
	}
	sh := shell{t, Options{Server: server}}
	const refusal = "error: User:ANONYMOUS lacks Describe on the cluster at SERVER\n"
	sh.want(sh.try("", func(ctx context.Context, s *Session) error { return s.ShowUsers(ctx, nil) }), refusal)
	sh.want(sh.try("", func(ctx context.Context, s *Session) error { return s.ShowACLs(ctx, nil, Resources{}) }),
		refusal)
	if text := sh.try("", func(ctx context.Context, s *Session) error {
		return s.ShowBrokers(ctx, nil)
	}); !strings.Contains(text, " unknown  unknown") {
		t.Errorf("the sizes should be unknown:\n%s", text)
	}
}
