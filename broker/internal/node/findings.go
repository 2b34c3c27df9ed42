package node

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/observer"
	"weir/internal/report/findings"
	"weir/membership/stream"
)

func (sv *serving) newObserver() *observer.Observer {
	var lines sync.Map // of *rpc.Line, by broker
	return observer.New(observer.Config{
		NodeID:           sv.nodeID,
		Settings:         sv.settings,
		Image:            sv.cluster.raft.Image,
		Replicas:         sv.storage.replicas,
		Groups:           func(ctx context.Context) ([]findings.Group, bool) { return sv.groups.Observe(ctx) },
		Connected:        func() func(group, member string) bool { return api.ConnectedMembers([]*api.Server{sv.api}) },
		TransactionalIDs: sv.transactionalIDs,
		Call: func(ctx context.Context, broker int32, q *observer.Request, resp *observer.Response) error {
			address := sv.cluster.watcher.Address(broker)
			if address == "" {
				return errors.New("its address is unknown")
			}
			line, ok := lines.Load(broker)
			if !ok { // a round calls each broker once
				line = sv.cluster.calls.NewLine(sv.ctx)
				lines.Store(broker, line)
			}
			return line.(*rpc.Line).Call(ctx, address, rpc.Findings, q, resp)
		},
		PollTimedOut: func(group, member string) { sv.groups.PollTimedOut(group, member) },
		Now:          sv.cfg.Now,
		Log:          sv.log,
	})
}

// exchangeFacts handles an rpc.Findings.
func (sv *serving) exchangeFacts(dst, request []byte, _ stream.Identity) ([]byte, error) {
	if !sv.started.Load() {
		return nil, errors.New("the broker is starting")
	}
	var q observer.Request
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	resp, err := json.Marshal(sv.api.Observer.Respond(sv.ctx, &q))
	return append(dst, resp...), err
}

func (sv *serving) transactionalIDs(ctx context.Context, producers []int64) map[int64]string {
	ids := map[int64]string{}
	resp, err := sv.api.Request(ctx, &kmsg.ListTransactionsRequest{ProducerIDFilters: producers, DurationFilterMillis: -1})
	if list, ok := resp.(*kmsg.ListTransactionsResponse); ok && err == nil { // otherwise the next round asks again
		for _, t := range list.TransactionStates {
			ids[t.ProducerID] = t.TransactionalID
		}
	}
	return ids
}
