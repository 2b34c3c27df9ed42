package mirror

import (
	"context"
	"log/slog"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// settingsOf is a Controller with a topic, whose settings it checks as a whole.
type settingsOf struct {
	set      map[string]string
	requests int
}

func (x *settingsOf) Submit(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	x.requests++
	next := maps.Clone(x.set)
	for _, change := range req.(*kmsg.IncrementalAlterConfigsRequest).Resources[0].Configs {
		if change.Op == kmsg.IncrementalAlterConfigOpDelete {
			delete(next, change.Name)
		} else {
			next[change.Name] = *change.Value
		}
	}
	r := kmsg.NewIncrementalAlterConfigsResponseResource()
	if err := (&config.Layers{Topic: next}).CheckTopicSet(); err != nil {
		r.ErrorCode = int16(protocol.InvalidConfig)
		r.ErrorMessage = kmsg.StringPtr(err.Error())
	} else {
		x.set = next
	}
	return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{r}}, nil
}

// The source has changed settings that are valid only together. A setting that this cluster does
// not accept keeps back no other one, and is not tried again in each round.
func TestSettingsChangeTogether(t *testing.T) {
	for _, x := range []struct {
		now, want map[string]string
	}{
		{
			map[string]string{"max.compaction.lag.ms": "50", "min.compaction.lag.ms": "10"},
			map[string]string{"max.compaction.lag.ms": "50", "min.compaction.lag.ms": "10"},
		},
		{
			map[string]string{"max.compaction.lag.ms": "50", "min.compaction.lag.ms": "10", "remote.storage.enable": "true"},
			map[string]string{"max.compaction.lag.ms": "50", "min.compaction.lag.ms": "10"},
		},
	} {
		here := &settingsOf{set: map[string]string{"max.compaction.lag.ms": "500", "min.compaction.lag.ms": "400"}}
		var c copier
		c.init(&Config{Controller: here, Log: slog.New(slog.DiscardHandler)}, nil)
		for range 3 {
			if err := c.alterTopic(t.Context(), "orders", changedSettings(x.now, nil, here.set)); err != nil {
				t.Fatal(err)
			}
		}
		if !maps.Equal(here.set, x.want) {
			t.Errorf("%v became %v", x.now, here.set)
		}
		requests := here.requests
		if err := c.alterTopic(t.Context(), "orders", changedSettings(x.now, nil, here.set)); err != nil {
			t.Fatal(err)
		}
		if here.requests != requests {
			t.Errorf("%v: refused settings are sent again", x.now)
		}
	}
}
