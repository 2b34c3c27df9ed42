package quorum

import (
	"context"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/internal/net/handshake"
)

type storageUpdate struct {
	Node    int32
	Storage controller.NodeStorage
	Always  bool `json:",omitempty"` // even if the metadata has it
}

// RecordStorage asks the active controller to record this node's directories.
func (q *Quorum) RecordStorage(ctx context.Context, storage controller.NodeStorage) error {
	u := storageUpdate{q.cfg.NodeID, storage, q.cfg.Settings.IsSet(controller.LostDirsConfig)}
	switch id, address := q.cfg.Node.LeaderAddress(); {
	case id < 0:
		return errNoLeader
	case id == q.cfg.NodeID:
		return q.storeStorage(ctx, u)
	default:
		return q.cfg.Calls.Call(ctx, address, rpc.Status, statusQuestion{Storage: &u}, new(struct{}))
	}
}

func (q *Quorum) storeStorage(ctx context.Context, u storageUpdate) error {
	if !u.Always && q.cfg.Node.Serving() && q.cfg.Node.Image().Storage(u.Node).Equal(u.Storage) {
		return nil
	}
	ctx, cancel := handshake.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return q.cfg.Node.Propose(ctx, u.Storage.Record(u.Node))
}
