package broker

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/observer"
	"weir/broker/rpc"
	"weir/internal/findings"
	"weir/membership/stream"
)

func (b *Broker) newObserver() *observer.Observer {
	var lines sync.Map // of *rpc.Line, by broker
	return observer.New(observer.Config{
		NodeID:           b.nodeID,
		Settings:         b.settings,
		Image:            b.node.Image,
		Replicas:         b.replicas,
		Groups:           func(ctx context.Context) ([]findings.Group, bool) { return b.groups.Observe(ctx) },
		TransactionalIDs: b.transactionalIDs,
		Call: func(ctx context.Context, broker int32, q *observer.Request, resp *observer.Response) error {
			address := b.watcher.Address(broker)
			if address == "" {
				return errors.New("its address is unknown")
			}
			line, ok := lines.Load(broker)
			if !ok { // a round calls each broker once
				line = b.calls.NewLine(b.ctx)
				lines.Store(broker, line)
			}
			return line.(*rpc.Line).Call(ctx, address, rpc.Findings, q, resp)
		},
		Now: b.cfg.Now,
		Log: b.log,
	})
}

// exchangeFacts handles an rpc.Findings.
func (b *Broker) exchangeFacts(dst, request []byte, _ stream.Identity) ([]byte, error) {
	if !b.started.Load() {
		return nil, errors.New("the broker is starting")
	}
	var q observer.Request
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	resp, err := json.Marshal(b.api.Observer.Respond(b.ctx, &q))
	return append(dst, resp...), err
}

func (b *Broker) transactionalIDs(ctx context.Context, producers []int64) map[int64]string {
	ids := map[int64]string{}
	resp, err := b.api.Request(ctx, &kmsg.ListTransactionsRequest{ProducerIDFilters: producers, DurationFilterMillis: -1})
	if list, ok := resp.(*kmsg.ListTransactionsResponse); ok && err == nil { // otherwise the next round asks again
		for _, t := range list.TransactionStates {
			ids[t.ProducerID] = t.TransactionalID
		}
	}
	return ids
}
