package broker

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/observer"
	"weir/broker/rpc"
	"weir/internal/findings"
	"weir/membership/stream"
)

func (b *Broker) newObserver() *observer.Observer {
	return observer.New(observer.Config{
		NodeID:           b.nodeID,
		Settings:         b.settings,
		Image:            b.node.Image,
		Replicas:         b.replicas,
		Groups:           func(ctx context.Context) ([]findings.Group, bool) { return b.groups.Observe(ctx) },
		TransactionalIDs: b.transactionalIDs,
		Call: func(ctx context.Context, broker int32, q *observer.Request, resp *observer.Response) error {
			body, err := b.callBroker(ctx, broker, rpc.Findings, q)
			if err != nil {
				return err
			}
			return json.Unmarshal(body, resp)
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
