package control

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// State says whether a broker runs.
type State string

// The states of a broker.
const (
	Running  State = "running"
	Starting State = "starting"
	Stopped  State = "stopped"
)

// Broker is a broker of this process.
type Broker struct {
	ID      int32  `json:"broker"`
	Address string `json:"address"` // for clients
	State   State  `json:"state"`
}

// Brokers returns all brokers, by node id.
func (c *Control) Brokers() []Broker { return c.process.Brokers() }

// selectBrokers returns the id of a broker, or of all brokers for nil.
func (c *Control) selectBrokers(id *int32) (ids []int32, err error) {
	for _, b := range c.process.Brokers() {
		ids = append(ids, b.ID)
	}
	switch {
	case id == nil:
		return ids, nil
	case !slices.Contains(ids, *id):
		return nil, notFound("this process has no broker %d: its brokers are %v", *id, ids)
	}
	return []int32{*id}, nil
}

// Stop stops a broker, or all for nil. A crash skips the controlled shutdown.
func (c *Control) Stop(ctx context.Context, broker *int32, crash bool) error {
	ids, err := c.selectBrokers(broker)
	if err != nil {
		return err
	}
	return orTimeout(ctx, c.process.Stop(ctx, ids, crash))
}

// Start starts a stopped broker, or all for nil, with the same ports and data.
func (c *Control) Start(ctx context.Context, broker *int32) error {
	ids, err := c.selectBrokers(broker)
	if err != nil {
		return err
	}
	return orTimeout(ctx, c.process.Start(ctx, ids))
}

// Restart is Stop and Start.
func (c *Control) Restart(ctx context.Context, broker *int32, crash bool) error {
	c.restarting.Add(1)
	defer c.restarting.Add(-1)
	if err := c.Stop(ctx, broker, crash); err != nil {
		return err
	}
	return c.Start(ctx, broker)
}

func orTimeout(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return notYet("timed out: %v", err)
	}
	return err
}

// Fence fences the producer with a transactional id as a new instance would, and aborts its open
// transaction.
func (c *Control) Fence(ctx context.Context, id string) error {
	if id == "" {
		return invalid("transactional_id is missing")
	}
	return c.retry(ctx, fmt.Sprintf("fencing producer %q", id), func() error {
		v, err := newView(ctx, c)
		if err != nil {
			return err
		}
		unknown := notFound("no producer has the transactional id %q", id)
		topic, partition := v.server.TransactionPartition(id)
		if v.Topic(topic) == nil {
			return unknown
		}
		resp, err := v.askLeader(ctx, topic, partition, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}, 0)
		if errors.Is(err, protocol.TransactionalIDNotFound) {
			return unknown
		} else if err != nil {
			return err
		}
		_, err = v.askLeader(ctx, topic, partition, &kmsg.InitProducerIDRequest{
			TransactionalID: &id, ProducerID: -1, ProducerEpoch: -1,
			TransactionTimeoutMillis: resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].TimeoutMillis,
		}, 4)
		return err
	})
}
