package trace

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
)

func TestText(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		if r := kmsg.RequestForKey(key); r != nil {
			Text(r) // must not panic
			Text(r.ResponseKind())
		}
	}
	login := kmsg.NewPtrSASLAuthenticateRequest()
	login.SASLAuthBytes = []byte("\x00ada\x00secret")
	change := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceName = "1"
	for _, name := range []string{"ssl.key.password", "retention.ms"} {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Value = name, kmsg.StringPtr("5")
		r.Configs = append(r.Configs, c)
	}
	change.Resources = append(change.Resources, r)
	many := kmsg.NewPtrDeleteTopicsRequest()
	for range 1000 {
		many.TopicNames = append(many.TopicNames, strings.Repeat("x", 900))
	}
	for _, x := range []struct {
		message any
		want    string
	}{
		{login, "{SASLAuthBytes: <11 bytes>}"},
		{change, `{Resources: [{ResourceName: "1", Configs: [{Name: "ssl.key.password", Value: <hidden>}, {Name: "retention.ms", Value: "5"}]}]}`},
	} {
		if got := Text(x.message); got != x.want {
			t.Errorf("got  %s\nwant %s", got, x.want)
		}
	}
	if got := Text(many); len(got) > maxText+3 || !strings.HasSuffix(got, "…") {
		t.Errorf("%d bytes: …%s", len(got), got[len(got)-20:])
	}
}

func TestTap(t *testing.T) {
	var tap Tap
	ctx, cancel := context.WithCancel(t.Context())
	ada, ok := tap.Watch(ctx, "ada")
	if !ok || !tap.Watched([]byte("ada")) || tap.Watched([]byte("ken")) {
		t.Fatal("the tap does not know who is watched")
	}
	for i := range int32(waiting + 10) {
		tap.Pass(&Exchange{Client: "ken"})
		tap.Pass(&Exchange{Client: "ada", Version: int16(i)})
	}
	for x := range ada {
		if x.Client != "ada" || x.Version != 0 || x.Missed != 10 {
			t.Errorf("%+v", x)
		}
		break
	}
	for range maxWatchers - 1 {
		if _, ok := tap.Watch(ctx, ""); !ok {
			t.Fatal("too few may watch")
		}
	}
	if _, ok := tap.Watch(ctx, ""); ok {
		t.Error("too many may watch")
	}
	cancel()
	testwait.Condition(t, "the watcher is removed", func() bool { return !tap.Watched([]byte("ada")) })
}
