package main

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/report/status"
	"weir/internal/testkit/testwait"
)

func TestHiddenTopicsAreCounted(t *testing.T) {
	c := brokertest.StartCluster(t, 3, withAuthorizer...)
	server := c.Broker(1).Addr()
	weir := commandsAt(t, server)
	await := func(text string, args ...string) {
		testwait.Condition(t, text, func() bool {
			_, out, errs := output(nil, append(args, "-b", server)...)
			return strings.Contains(out+errs, text)
		})
	}
	weir("topics create secret --partitions 3 --replicas 3", 0)
	weir("acls deny ANONYMOUS all --topic secret", 0)
	await("counted, but not listed", "cluster", "status")
	weir("cluster status --wait 1m", 0, "3 partitions, 0 under-replicated")
	weir("topics", 0, "only topics on which")
	weir("brokers 1", 0, "has 3 replicas")
	weir("topics set-replicas 2 --all", 1, "lacks Describe on some topics")
	weir("cluster balance --dry-run", 0, "not counting hidden topics")

	control := brokertest.Control(t, c)
	control.Stop(3)
	await("3 partitions, 3 under-replicated", "cluster", "status")
	weir("cluster status --wait 1ms", 1, "under-replicated partitions: 3", "broker 3 is offline")
	if text := weir("cluster status --json", 0, `"partial": true`); strings.Contains(text, "secret") {
		t.Errorf("the status reveals a hidden topic:\n%s", text)
	}
	control.Start(3)
	weir("cluster status --wait 2m", 0, "3 partitions, 0 under-replicated")
}

// withoutTotals is a broker that ignores Weir's tagged field, as Kafka does.
type withoutTotals struct{ status.Requester }

func (b withoutTotals) Request(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	if q, ok := q.(*kmsg.DescribeQuorumRequest); ok {
		q.UnknownTags = kmsg.Tags{}
	}
	return b.Requester.Request(ctx, q)
}

func TestStatusWithoutTotals(t *testing.T) {
	server := brokertest.Start(t, withAuthorizer...).Addr()
	weir := commandsAt(t, server)
	c, err := kgo.NewClient(kgo.SeedBrokers(server))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for acl, partial := range map[string]bool{
		"allow ANONYMOUS read --topic orders":       false,
		"deny ANONYMOUS all --topic secret":         true,
		"deny ANONYMOUS all --topic sec --prefixed": true,
		"deny ANONYMOUS all --topic *":              true,
	} {
		weir("acls "+acl, 0)
		s, err := status.ReadFrom(t.Context(), withoutTotals{c.SeedBrokers()[0]})
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := printStatus(&out, s, server); err != nil {
			t.Fatal(err)
		}
		says := regexp.MustCompile(`(?s)partitions unknown.*lacks Describe`).MatchString(out.String())
		if err := status.CheckInSync(s); (err != nil) != partial || says != partial {
			t.Errorf("%s: got the error %v and the status\n%s", acl, err, &out)
		}
		weir("acls delete ANONYMOUS", 0)
	}
	weir("topics", 0, "0 topics") // the check creates none
}
