package raft

import (
	"net"
	"strconv"
	"strings"
	"sync"

	"weir/controller"
)

func featureLevels(records []controller.Record) map[string]int16 {
	levels := map[string]int16{}
	for _, rec := range records {
		if f, ok := rec.(*controller.FeatureLevelRecord); ok {
			levels[f.Name] = f.Level
		}
	}
	return levels
}

// featureHint makes the active controller log once that the cluster lacks features after an
// upgrade.
type featureHint struct {
	mu     sync.Mutex
	logged string // the features in the last line
}

// look logs which features an administrator can raise, and the command for it.
func (h *featureHint) look(n *Node, img *controller.Image) {
	if !n.serving.Load() || !n.others.Load() {
		return
	}
	names := strings.Join(img.UnusedFeatures(), ", ")
	h.mu.Lock()
	defer h.mu.Unlock()
	if names == "" || names == h.logged {
		return
	}
	h.logged = names
	n.cfg.Logger.Info("the cluster still uses the feature levels of an older version: to enable the new "+
		"features, run the command once", "features", names,
		"command",
		"weir kafka-features --bootstrap-server "+brokerAddress(img)+" upgrade --release-version "+
			controller.Release)
}

// brokerAddress returns the address of any broker, for commands in the log.
func brokerAddress(img *controller.Image) string {
	for _, b := range img.Brokers() {
		if len(b.Endpoints) > 0 {
			return net.JoinHostPort(b.Endpoints[0].Host, strconv.Itoa(int(b.Endpoints[0].Port)))
		}
	}
	return "localhost:9092"
}
