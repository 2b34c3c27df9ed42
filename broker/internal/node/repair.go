package node

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/replication/partition"
	"weir/internal/report/nodehealth"
	"weir/membership/stream"
	"weir/protocol"
)

// The request of an rpc.Repair is a partition.RepairRequest as JSON. The response is the uint32
// length of a partition.RepairOffer as JSON, that JSON, and the batches.

// offerBatches handles an rpc.Repair.
func (st *storage) offerBatches(dst, request []byte, _ stream.Identity) ([]byte, error) {
	var q partition.RepairRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	offer, err := st.replicas.Offer(&q)
	if err != nil {
		return nil, err
	}
	head, err := json.Marshal(offer)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(head)))
	return append(append(dst, head...), offer.Batches...), err
}

// askReplica sends an rpc.Repair to another broker.
func (cl *cluster) askReplica(
	ctx context.Context, broker int32, q *partition.RepairRequest,
) (*partition.RepairOffer, error) {
	address := cl.watcher.Address(broker)
	if address == "" {
		return nil, errors.New("its address is unknown")
	}
	request, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	nc, err := cl.calls.OpenTo(ctx, broker, address)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	body, err := cl.calls.Exchange(ctx, nc, append(rpc.NewCall(rpc.Repair), request...))
	if err != nil {
		return nil, err
	}
	if len(body) < 4 || int64(binary.BigEndian.Uint32(body)) > int64(len(body)-4) {
		return nil, fmt.Errorf("%w: a response of %d bytes", protocol.ErrMalformed, len(body))
	}
	end := 4 + binary.BigEndian.Uint32(body)
	offer := &partition.RepairOffer{Batches: body[end:]}
	return offer, json.Unmarshal(body[4:end], offer)
}

// scrubMetadata is raft.Node.Scrub, unless the disk is known to hang.
func (cl *cluster) scrubMetadata() ([]string, error) {
	if st := cl.storage; st.disks.Of(st.dirs.MetadataDir()).State() == nodehealth.Hung {
		return nil, errors.New("its disk does not respond")
	}
	return cl.raft.Scrub()
}
