package proxy

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// A client that learned from other routes where its topics are is still served. Java clients 4.4 can
// throw from poll after REBOOTSTRAP_REQUIRED.
func TestRoutesIdentity(t *testing.T) {
	t.Parallel()
	r := startRouted(t)
	clusterID := func() *string {
		resp := dial(t, r.proxy.Addr()).ask(version(kmsg.NewPtrMetadataRequest(), 12))
		return resp.(*kmsg.MetadataResponse).ClusterID
	}
	connectAs := func(id *string) protocol.Code {
		q := version(kmsg.NewPtrApiVersionsRequest(), 5)
		q.ClientSoftwareName = "test"
		q.ClientSoftwareVersion = "1"
		q.ClusterID = id
		q.NodeID = 1
		return protocol.Code(dial(t, r.proxy.Addr()).ask(q).(*kmsg.ApiVersionsResponse).ErrorCode)
	}
	before := clusterID()
	if before == nil || len(*before) != 22 || connectAs(before) != 0 || connectAs(nil) != 0 {
		t.Fatalf("cluster id %v is refused", before)
	}
	changed := *r.proxy.clusters[0].config()
	changed.Routes = []Route{{Topics: []string{"b.*", "c"}, Upstream: changed.Routes[0].Upstream}}
	if err := r.proxy.Reload([]Cluster{changed}); err != nil {
		t.Fatal(err)
	}
	after := clusterID()
	if *after == *before || connectAs(after) != 0 {
		t.Errorf("after a change of routes the cluster id is %s, before %s", *after, *before)
	}
	if code := connectAs(before); code != protocol.None {
		t.Errorf("a client with the old cluster id gets %v", code)
	}
}
