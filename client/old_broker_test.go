package client

import (
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
)

// older is a filter that makes a broker look older.
type older map[kmsg.Key]int16

func (o older) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnResponse(func(_ *filter.Exchange, r *kmsg.ApiVersionsResponse) error {
		for i := range r.ApiKeys {
			if most, ok := o[kmsg.Key(r.ApiKeys[i].ApiKey)]; ok {
				r.ApiKeys[i].MaxVersion = most
			}
		}
		return nil
	})}
}

// An old broker ignores options, filters and special timestamps that it does not know. The client
// must not send them, or must not take the response for an answer.
func TestOldBrokers(t *testing.T) {
	b := brokertest.Start(t)
	dial := func(addr string) *Client {
		c, err := New(Properties{"bootstrap.servers": addr}, Admin, io.Discard, kgo.AllowAutoTopicCreation())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	recent := dial(b.Addr())
	if err := recent.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{
			older{kmsg.ListGroups: 3, kmsg.ListOffsets: 6, kmsg.ListConfigResources: 0,
				kmsg.AlterPartitionAssignments: 0, kmsg.ElectLeaders: 0},
		}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	old := dial(p.Addr())

	all := []TopicPartition{{"t", 0}}
	for name, request := range map[string]func(*Client) error{
		"groups by state": func(c *Client) error {
			_, err := c.ListGroups(t.Context(), []string{"Empty"}, nil)
			return err
		},
		"groups by type": func(c *Client) error {
			_, err := c.ListGroups(t.Context(), nil, []string{"share"})
			return err
		},
		"groups with settings": func(c *Client) error {
			_, err := c.ListConfigResources(t.Context(), kmsg.ConfigResourceTypeGroupConfig)
			return err
		},
		"the largest timestamp": func(c *Client) error {
			found, err := c.listOffsets(t.Context(), all, -3)
			if err != nil {
				t.Fatal(err)
			}
			return found[all[0]].Err
		},
		"an unclean election": func(c *Client) error {
			_, err := c.ElectLeaders(t.Context(), 1, all)
			return err
		},
		"a reassignment that keeps the replication factor": func(c *Client) error {
			_, err := c.Reassign(t.Context(), map[TopicPartition][]int32{all[0]: {1}}, true)
			return err
		},
	} {
		if err := request(recent); err != nil {
			t.Errorf("%s, a recent broker: %v", name, err)
		}
		if err := request(old); !Is(err, protocol.UnsupportedVersion) {
			t.Errorf("%s, an old broker: got error %v, want UNSUPPORTED_VERSION", name, err)
		}
	}
}
