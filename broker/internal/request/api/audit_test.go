package api

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/internal/report/balance"
	"weir/protocol"
	"weir/security/acl"
)

// trail has the lines of an audit log as "operation resource detail result".
type trail []string

func (l *trail) Write(b []byte) (int, error) {
	var e audit.Event
	err := json.Unmarshal(b, &e)
	*l = append(*l, e.Operation+" "+joinWords(e.Resource, e.Detail)+" "+e.Result)
	return len(b), err
}

func (l *trail) expect(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(*l, want) {
		t.Errorf("got lines %q, want %q", *l, want)
	}
	*l = nil
}

func auditedWorld(t *testing.T) (*world, *trail) {
	w, lines := newWorld(t), new(trail)
	w.s.Audit = audit.New(slog.New(slog.NewJSONHandler(lines, nil)))
	w.s.Audit.Close() // so that repeated events show
	w.s.Background = func(f func(context.Context)) { go f(t.Context()) }
	return w, lines
}

// respondWith passes a request through its audit rule, to a handler that returns resp.
func (w *world) respondWith(q kmsg.Request, resp Response) Response {
	row := audited(Row{q.Key(), func(*Server, *Call) (Response, error) { return resp, nil }}, "Op")
	got, _ := row.Handle(w.s, &Call{Session: w.who, Body: q})
	return got
}

func TestEveryKeyIsClassifiedForAudit(t *testing.T) {
	others := slices.Concat(
		// These only read.
		[]int16{1, 2, 9, 15, 16, 18, 23, 29, 32, 41, 46, 48, 50, 55, 60, 61, 65, 66, 69, 74, 75, 77, 84, 87, 89, 90},
		// The work of producers, consumers and coordinators.
		[]int16{0, 10, 11, 12, 14, 17, 22, 24, 25, 26, 28, 36, 68, 71, 72, 76, 78, 79, 83, 85, 86, 93},
		// These create topics by submitAutoCreation.
		[]int16{3, 88},
	)
	for _, row := range Table {
		if _, ok := auditRules[kmsg.Key(row.Key)]; ok == slices.Contains(others, row.Key) {
			t.Errorf("key %d must be either in auditRules or in this test", row.Key)
		}
	}
	for _, tag := range protocol.PrivateTags {
		if _, ok := auditRules[tag.Key]; !ok && !tag.NodesOnly && tag.Changes != protocol.ReachesNothing {
			t.Errorf("tag %d of key %d changes something, but has no audit rule", tag.Number, tag.Key)
		}
	}
}

// A request for one resource gives one line, with the result of the response.
func TestAuditRules(t *testing.T) {
	w, lines := auditedWorld(t)
	for key, rule := range auditRules {
		for code, result := range map[protocol.Code]string{
			protocol.None: audit.OK, protocol.RequestTimedOut: audit.Unknown, protocol.InvalidRequest: audit.Failed,
		} {
			q, resp := key.Request(), key.Response()
			fill(reflect.ValueOf(q).Elem(), int64(code))
			fill(reflect.ValueOf(resp).Elem(), int64(code))
			q.SetVersion(q.MaxVersion())
			x := w.s.beginChanges(w.who, key.Name())
			rule.describe(x, q)(resp)
			x.end(protocol.None)
			if len(*lines) != 1 || !strings.HasSuffix((*lines)[0], result) {
				t.Errorf("%s with %v: got %q", key.Name(), code, *lines)
			}
			*lines = nil
			if f := reflect.ValueOf(q).Elem().FieldByName("ValidateOnly"); f.IsValid() {
				f.SetBool(true)
				w.respondWith(q, resp)
				lines.expect(t)
			}
		}
	}
}

func TestAuditOutlastsTheConnection(t *testing.T) {
	for result, takes := range map[string]time.Duration{audit.OK: time.Second, audit.Unknown: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			w, lines := auditedWorld(t)
			p := w.respondWith(&kmsg.UnregisterBrokerRequest{BrokerID: 3}, respondLater(w.s.Log, func() Response {
				time.Sleep(takes) // a slow controller
				return new(kmsg.UnregisterBrokerResponse)
			}))
			closed, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := p.(*Pending).Wait(closed); err == nil {
				t.Error("a closed connection waits for the response")
			}
			time.Sleep(takes) // until the controller has responded
			synctest.Wait()
			lines.expect(t, "Op Node:3 "+result)
		})
	}
}

func TestAuditOfUnusualRequests(t *testing.T) {
	w, lines := auditedWorld(t)
	id := w.topic("t", []int32{1})
	w.send(6, &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}})
	lines.expect(t, "DeleteTopics Topic:t unknown")

	w.respondWith(&kmsg.DeleteTopicsRequest{TopicNames: []string{"t", "t"}}, &kmsg.DeleteTopicsResponse{
		Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new("t"), ErrorCode: 42}, {Topic: new("t")}},
	})
	lines.expect(t, "Op Topic:t ok")

	drain := new(kmsg.AlterPartitionAssignmentsRequest)
	balance.Attach(&drain.UnknownTags, balance.Command{Remove: []int32{2}})
	w.respondWith(drain, drain.ResponseKind())
	lines.expect(t, "Op Node:2 drain=start ok")

	q, resp := new(kmsg.DeleteGroupsRequest), new(kmsg.DeleteGroupsResponse)
	for i := range maxTargets + 5 {
		q.Groups = append(q.Groups, strconv.Itoa(i))
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: q.Groups[i]})
	}
	if w.respondWith(q, resp); len(*lines) != len(q.Groups) {
		t.Errorf("got %d lines for %d groups", len(*lines), len(q.Groups))
	}
}

func TestOnlyRealDenialsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, lines := auditedWorld(t)
		w.topic("hidden", []int32{1})
		w.auth.deny(acl.Describe, acl.Topic, "hidden")
		w.auth.deny(acl.Create, acl.Cluster, acl.ClusterName)
		w.auth.deny(acl.Create, acl.Topic, "hidden")
		w.auth.deny(acl.Describe, acl.Group, "g")
		w.send(10, &kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true})
		lines.expect(t)
		w.send(10, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("hidden")}, {Topic: new("new")}}})
		slices.Sort(*lines)
		lines.expect(t, "AutoCreateTopics Topic:new unknown", "DESCRIBE Topic:hidden denied")
		w.send(7, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "hidden"}}})
		lines.expect(t, "CREATE Topic:hidden denied")
		w.send(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		lines.expect(t, "DESCRIBE Group:g denied")
	})
}

func TestRoutineRequestsCostNoAudit(t *testing.T) {
	w, lines := auditedWorld(t)
	assigned := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1}
	committed := new(kmsg.OffsetCommitResponse)
	fill(reflect.ValueOf(committed).Elem(), 0)
	w.respondWith(assigned, committed)
	lines.expect(t, "Op Group:g topic=t partition=0 ok")
	const client = "broker-1-markers"
	for _, q := range []kmsg.Request{
		new(kmsg.ProduceRequest), new(kmsg.FetchRequest), new(kmsg.WriteTxnMarkersRequest), assigned,
		&kmsg.OffsetCommitRequest{Generation: 1}, &kmsg.LeaveGroupRequest{MemberID: client + "-1"},
	} {
		row := audited(Row{q.Key(), func(s *Server, c *Call) (Response, error) {
			s.mayTopic(c.Session, acl.Read, "t")
			return nil, nil
		}}, "Op")
		c := &Call{Header: protocol.Header{ClientID: []byte(client)}, Session: w.who, Body: q}
		if n := testing.AllocsPerRun(100, func() { _, _ = row.Handle(w.s, c) }); n > 0 {
			t.Errorf("%T: %v allocations", q, n)
		}
	}
	lines.expect(t)
	w.send(5, new(kmsg.DescribeGroupsRequest))
	w.respondWith(assigned, committed)
	lines.expect(t, "Op Group:g topic=t partition=0 ok")
}

func TestAuditNamesRequestServiceAndTopic(t *testing.T) {
	w := newWorld(t)
	var lines strings.Builder
	w.s.Audit = audit.New(slog.New(slog.NewTextHandler(&lines, nil)))
	defer w.s.Audit.Close()
	w.who.Service, w.who.RemoteHost, w.who.RemotePort = "console", "10.0.0.7", "0"
	w.topic("hidden", []int32{1})
	w.auth.deny(acl.Delete, acl.Cluster, acl.ClusterName)
	w.auth.deny(acl.Describe, acl.Topic, "hidden")
	w.send(5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"hidden"}})
	committed := new(kmsg.OffsetCommitResponse)
	fill(reflect.ValueOf(committed).Elem(), 0)
	w.respondWith(&kmsg.OffsetCommitRequest{Group: "g", Generation: -1}, committed)
	for _, want := range []string{
		"operation=DESCRIBE resource=Topic:hidden result=denied request=DeleteTopics service=console topic=hidden\n",
		"result=ok request=Op service=console topic=t\n", " address=10.0.0.7 ",
	} {
		if !strings.Contains(lines.String(), want) {
			t.Errorf("no line has %q:\n%s", want, lines.String())
		}
	}
	if lines.Reset(); w.s.mayShowTopic(w.who, "hidden") || lines.Len() > 0 {
		t.Errorf("the console's description of a group shows a hidden topic, or logs %q", lines.String())
	}
}
