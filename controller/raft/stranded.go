package raft

import (
	"sync"

	"weir/controller"
)

// strandedHint makes the active controller say how to go on if partitions have lost the replica
// that had all records.
type strandedHint struct {
	mu     sync.Mutex
	logged int // the number of partitions in the last line
}

// look logs such partitions.
func (h *strandedHint) look(n *Node, img *controller.Image) {
	if !n.serving.Load() {
		return
	}
	partitions, topic := img.Stranded()
	h.mu.Lock()
	defer h.mu.Unlock()
	if partitions == h.logged {
		return
	}
	h.logged = partitions
	if partitions == 0 {
		return
	}
	n.cfg.Logger.Error("partitions are offline although all of their brokers are running: the replica that "+
		"had all records is lost, or its log directory is offline. If it does not come back, run the "+
		"command. Records that only this replica had are then lost",
		"partitions", partitions, "topic", topic,
		"command", "weir kafka-leader-election --bootstrap-server "+brokerAddress(img)+
			" --election-type unclean --all-topic-partitions")
}
