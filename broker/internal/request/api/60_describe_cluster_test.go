package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

func TestDescribeCluster(t *testing.T) {
	versions(t, 60, func(t *testing.T, v int16) {
		w := newWorld(t)
		q := kmsg.NewPtrDescribeClusterRequest()
		r := call[*kmsg.DescribeClusterResponse](w, v, q)
		if r.ErrorCode != 0 || r.ErrorMessage != nil || r.ClusterID != testCluster || r.ControllerID != 1 || r.ClusterAuthorizedOperations != unknownOperations || r.EndpointType != 1 {
			t.Errorf("got unexpected response %+v", r)
		}
		if len(r.Brokers) != 2 || r.Brokers[0].Host != "h1" || r.Brokers[1].NodeID != 2 || value(r.Brokers[1].Rack) != "r2" || r.Brokers[0].IsFenced {
			t.Errorf("got brokers %+v, want the two that are not fenced", r.Brokers)
		}
		q.IncludeClusterAuthorizedOperations, q.IncludeFencedBrokers = true, true
		r = call[*kmsg.DescribeClusterResponse](w, v, q)
		if r.ClusterAuthorizedOperations != 8096 {
			t.Errorf("got authorized operations %d, want 8096", r.ClusterAuthorizedOperations)
		}
		if (len(r.Brokers) == 3 && r.Brokers[2].IsFenced) != (v >= 2) {
			t.Errorf("with fenced brokers: got %+v", r.Brokers)
		}
		w.auth.deny(acl.Describe, acl.Cluster, acl.ClusterName)
		if r = call[*kmsg.DescribeClusterResponse](w, v, q); r.ErrorCode != 0 || r.ClusterAuthorizedOperations != 0 {
			t.Errorf("without permission: got %+v", r)
		}
		if v == 0 {
			return
		}
		for endpoint, want := range map[int8]struct {
			code    protocol.Code
			message string
		}{
			0: {protocol.UnsupportedEndpointType, "Unsupported endpoint type 0"},
			2: {protocol.MismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"},
			3: {protocol.UnsupportedEndpointType, "Unsupported endpoint type 3"},
		} {
			q.EndpointType = endpoint
			r = call[*kmsg.DescribeClusterResponse](w, v, q)
			if code(t, r.ErrorCode, want.code, "endpoint"); value(r.ErrorMessage) != want.message || r.ClusterID != "" || r.ControllerID != -1 || r.ClusterAuthorizedOperations != unknownOperations {
				t.Errorf("endpoint type %d: got %+v with message %q", endpoint, r, value(r.ErrorMessage))
			}
		}
	})
}

func TestDescribeClusterOnController(t *testing.T) {
	w := newWorld(t)
	w.who.OnController, w.who.ListenerName = true, "EXTERNAL"
	q := kmsg.NewPtrDescribeClusterRequest()
	r := call[*kmsg.DescribeClusterResponse](w, 2, q)
	if code(t, r.ErrorCode, protocol.MismatchedEndpointType, "a request for brokers"); value(r.ErrorMessage) != "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER" {
		t.Errorf("a request for brokers: got message %q", value(r.ErrorMessage))
	}
	q.EndpointType = 2
	w.s.Controllers = func(_ context.Context, listener string) []protocol.NodeEndpoint {
		if listener != "EXTERNAL" {
			t.Errorf("got a request for listener %s, want the connection's listener EXTERNAL", listener)
		}
		return []protocol.NodeEndpoint{{ID: 1, Host: "c1", Port: 9093}, {ID: 7, Host: "c7", Port: 9097}}
	}
	// Node 1 is this node. It accepts requests for the controller, whoever leads.
	for leader, want := range map[int32]int32{7: 7, 1: 1, -1: 1, 9: 1} {
		w.s.LeaderID = func() int32 { return leader }
		r = call[*kmsg.DescribeClusterResponse](w, 2, q)
		if r.ErrorCode != 0 || r.EndpointType != 2 || r.ControllerID != want || len(r.Brokers) != 2 || r.Brokers[1].Host != "c7" || r.Brokers[1].Port != 9097 {
			t.Errorf("leader %d: got %+v, want controller %d", leader, r, want)
		}
	}
	w.auth.deny(acl.Alter, acl.Cluster, acl.ClusterName)
	code(t, call[*kmsg.DescribeClusterResponse](w, 2, q).ErrorCode, protocol.ClusterAuthorizationFailed, "denied")
}
