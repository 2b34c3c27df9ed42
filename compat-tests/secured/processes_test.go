package secured

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	compat "weir/compat-tests"
)

// Brokers and controllers with secured listeners are processes of their own. The cluster goes on
// while a controller and a broker are away, and they come back.
func TestProcesses(t *testing.T) {
	c := compat.StartSecuredCluster(t, 3, 3)
	login := plain.Auth{User: compat.SecuredUser, Pass: compat.SecuredPassword}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers[0].Outside, c.Brokers[1].Outside), kgo.SASL(login.AsMechanism()),
		kgo.AlwaysRetryEOF(),
		kgo.DialTLSConfig(c.Files.Config(t, "")), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 3, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	produce := func() {
		t.Helper()
		for range 30 {
			if err := client.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	produce()
	c.Controllers[0].Kill(t)
	c.Brokers[2].Kill(t)
	produce()
	if _, err := admin.CreateTopic(ctx, 1, 2, nil, "u"); err != nil {
		t.Error(err)
	}
	c.Controllers[0].Restart(t)
	c.Brokers[2].Restart(t)
	for {
		topics, err := admin.ListTopics(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		all := 0
		topics.EachPartition(func(p kadm.PartitionDetail) { all += len(p.ISR) })
		if all == 9 {
			break
		}
		time.Sleep(50 * time.Millisecond) // clients can only poll
	}
	produce()
	for _, n := range append(c.Controllers[:3:3], c.Brokers...) {
		if log := n.Log(); strings.Contains(log, compat.SecuredPassword) || strings.Contains(log, "authentication failed") {
			t.Errorf("the log of the node at %s:\n%s", n.Addr, log)
		}
	}
}
