package node

import (
	"context"
	"time"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/sys/steady"
	"weir/security/acl"
)

const (
	// earlyAfter is how long a broker waits for other nodes before it responds to health checks. Nodes that start
	// together need less.
	earlyAfter = 5 * time.Second
	earlyPoll  = 250 * time.Millisecond
	// unassignedID stands for a node id that the cluster has yet to assign. Clients identify connections by node id,
	// so it must not be that of another broker.
	unassignedID = 1 << 30
)

// serveHealthChecks lets a broker of the image respond to health checks while it waits for other nodes, because
// Compose may start those only when this one is healthy. Kubernetes has /readyz instead.
//
// The start changes the run's settings and ids, so the task uses only copies of them.
func (sv *serving) serveHealthChecks() {
	settings, cl := sv.settings, sv.cluster
	if !controller.IsInImage(settings) || !settings.HasRole("broker") {
		return
	}
	self := &controller.Broker{ID: unassignedID, Rack: settings.String("broker.rack")}
	if settings.IsSet("node.id") {
		self.ID = sv.nodeID
	}
	for _, e := range sv.endpoints {
		self.Endpoints = append(self.Endpoints, controller.Endpoint{Name: e.Name, Host: e.AdvertisedHost, Port: e.AdvertisedPort})
	}
	early := &api.Server{Starting: self, NodeID: self.ID, ClusterID: sv.clusterID, Config: settings, Authorizer: sv.authorizer,
		Release: sv.release, Registry: sv.cfg.SchemaRegistryReport, Now: sv.cfg.Now, Log: sv.log}
	path, hasMetadata := sv.storage.dirs.MetadataPath(), sv.storage.dirs.HasMetadata()
	loadsData := hasMetadata || sv.storage.awaitsKafkaTakeover()
	waitsForOthers := func(ctx context.Context) bool {
		if cl.hasRaft.Load() {
			_, _, hasController := cl.raft.Leader()
			return !hasController
		}
		return !loadsData && (sv.cfg.Rejoin != nil || sv.zooKeeper.HasSeenClaim() ||
			len(bootstrap.SeedsOf(ctx, settings, sv.endpoints).Others) > 0)
	}
	sv.tasks.start(func() {
		for waited := time.Duration(0); waited < earlyAfter; {
			if steady.Sleep(sv.ctx, earlyPoll) != nil || sv.started.Load() {
				return
			}
			if waitsForOthers(resolve.NewContext(sv.ctx, sv.names)) {
				waited += earlyPoll
			}
		}
		img := controller.NewImage()
		if hasMetadata {
			img = intactImage(path)
		}
		early.Image = func() *controller.Image { return img }
		if acls, ok := sv.authorizer.(*api.ACLs); ok && img.ClusterID == "" {
			early.Authorizer = &api.ACLs{Rules: new(acl.Rules), Image: early.Image} // unknown ACLs deny everything
		} else if ok {
			early.Authorizer, early.Audit = &api.ACLs{Rules: acls.Rules, Image: early.Image}, sv.audit
		}
		sv.server.ServeEarly(early)
		sv.log.Info("waiting for other nodes; until they start, this broker responds only to Metadata and DescribeCluster, " +
			"so that health checks pass")
	})
}

// intactImage returns the stored metadata. If a part is lost, which may have had ACLs, it returns an empty image.
func intactImage(path string) *controller.Image {
	if stored, err := raft.Salvage(path, true); err == nil && !stored.Rejoining { // the start reports errors
		if img, err := stored.Image(); err == nil {
			return img
		}
	}
	return controller.NewImage()
}
