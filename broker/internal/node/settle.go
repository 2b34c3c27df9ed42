package node

import (
	"context"
	"encoding/json"
	"errors"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/coordinators"
	"weir/membership/stream"
)

// askCoordinator is a coordinators.AskCoordinator.
func (sv *serving) askCoordinator(ctx context.Context, broker int32, q *coordinators.Inquiry, resp *coordinators.Verdicts) error {
	address := sv.cluster.watcher.Address(broker)
	if address == "" {
		return errors.New("its address is unknown")
	}
	return sv.cluster.calls.CallWithin(ctx, quorum.RecoveryTimeout, address, rpc.Outcomes, q, resp)
}

// findOutcomes handles an rpc.Outcomes.
func (sv *serving) findOutcomes(dst, request []byte, _ stream.Identity) ([]byte, error) {
	if !sv.started.Load() {
		return nil, errors.New("the broker is starting")
	}
	var q coordinators.Inquiry
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	resp, err := json.Marshal(sv.txns.Inquire(sv.ctx, &q))
	return append(dst, resp...), err
}
