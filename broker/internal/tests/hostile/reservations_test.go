package hostile_test

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/node"
	"weir/broker/internal/request/api"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
	"weir/protocol"
)

// reservation counts what one request reserves.
type reservation struct{ early, late int }

func (r *reservation) Reserve(bytes int) error { r.early += bytes; return nil }
func (r *reservation) ReserveLate(bytes int)   { r.late = max(r.late, bytes) }
func (r *reservation) BeginRead() int32        { return 0 }
func (r *reservation) EndRead()                {}

// shorten cuts each list in v to at most n elements.
func shorten(v reflect.Value, n int) {
	switch v.Kind() {
	case reflect.Pointer:
		shorten(v.Elem(), n)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				shorten(value, n)
			}
		}
	case reflect.Slice:
		v.SetLen(min(v.Len(), n))
		for i := range v.Len() {
			shorten(v.Index(i), n)
		}
	}
}

// reservesAhead has the keys that reserve for each named partition what another outcome would need.
var reservesAhead = map[kmsg.Key]string{
	kmsg.ListPartitionReassignments: "an error of the controller repeats each partition",
	kmsg.DescribeShareGroupOffsets:  "the share coordinator can be another broker",
	kmsg.AlterShareGroupOffsets:     "the share coordinator can be another broker",
}

// Each handler reserves no more than twice what it allocates, and no less than its encoded response.
// The broker has both large and small topics, groups and transactions.
func TestReservationsMatchTheirUse(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the race detector multiplies memory")
	}
	b, log := testbed.StartBroker(t, nil, "group.initial.rebalance.delay.ms=0")
	bed := &testbed.Bed{Network: "tcp", Addr: b.Addr(), Log: log}
	createWide(t, bed)
	createGroups(t, bed)
	createTransactions(t, bed)
	bed.Create(t, "narrow")
	small := map[int16][]kmsg.Request{
		9:  {&kmsg.OffsetFetchRequest{Version: 8, Groups: many(30, func(g *kmsg.OffsetFetchRequestGroup, _ int) { g.Group = "none" })}},
		15: {&kmsg.DescribeGroupsRequest{Version: 5, Groups: groupNames(30, "none")}},
		61: {&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "narrow", Partitions: make([]int32, 100)}}}},
		66: {&kmsg.ListTransactionsRequest{StateFilters: []string{"Dead"}}},
		75: {&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "narrow"}}}},
	}
	all := multiplyingRequests()
	for _, row := range api.Table {
		requests := append(all[row.Key](), small[row.Key]...)
		if key := kmsg.Key(row.Key); key != kmsg.DescribeACLs { // its empty request is malformed
			requests = append(requests, protocol.NewRequest(protocol.Header{Key: row.Key, Version: requests[0].GetVersion()}))
		}
		for _, n := range []int{300, 1} {
			for i, q := range requests {
				shorten(reflect.ValueOf(q), n)
				if _, err := node.Of(b).Use(t.Context(), func(ctx context.Context, s *api.Server) error {
					return checkReservation(ctx, s, row.Handle, q, n > 1 && reservesAhead[kmsg.Key(row.Key)] != "")
				}); err != nil {
					t.Errorf("%s %d with lists of %d: %v", kmsg.NameForKey(row.Key), i, n, err)
				}
			}
		}
	}
}

func checkReservation(ctx context.Context, s *api.Server, handle api.Handler, q kmsg.Request, isAhead bool) (err error) {
	header := protocol.Header{Key: q.Key(), Version: q.GetVersion()}
	var decoded, room reservation
	call := &api.Call{Header: header, Body: protocol.NewRequest(header), Room: &room, Received: time.Now(),
		Session: &api.Session{ListenerName: "PLAINTEXT", Principal: "User:ANONYMOUS"}}
	if err := protocol.Decode(call.Body, q.AppendTo(nil), &decoded); err != nil {
		return err
	}
	encoded := 0
	allocated := testheap.Allocated(func() {
		var r api.Response
		r, err = handle(s, call)
		if p, ok := r.(*api.Pending); ok {
			if p.Poll != nil {
				p.Poll.EndWait()
			}
			r, err = p.Wait(api.WithLateRoom(ctx, &room))
		}
		switch r := r.(type) {
		case api.Streamed:
			encoded = r.Held()
			r.Release()
		case kmsg.Response:
			encoded = len(r.AppendTo(nil))
		}
	}).Bytes
	// Responses that encode themselves come from pools, so they may allocate less than they hold.
	switch own := max(room.early, room.late); {
	case err != nil:
		return err
	case !isAhead && own > api.UncountedBytes+2*max(int(allocated), encoded):
		return fmt.Errorf("it reserves %d bytes, but allocates only %d", own, allocated)
	case encoded > api.UncountedBytes+own+decoded.early: // the server adds the size of the decoded request
		return fmt.Errorf("it reserves %d+%d bytes, but its response has %d", own, decoded.early, encoded)
	}
	return nil
}
