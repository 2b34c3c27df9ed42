package fault

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/refusal"
)

var ordersID = protocol.UUID{1}

func requestOf(q kmsg.Request) *Request {
	return &Request{Body: q, ClientID: "app", Broker: 1, TopicID: func(name string) protocol.UUID {
		return map[string]protocol.UUID{"orders": ordersID}[name]
	}}
}

func TestInvalidSpecs(t *testing.T) {
	produce := []string{"Produce"}
	for want, spec := range map[string]Spec{
		`unknown request type "produce": use one of AddOffsetsToTxn,`: {Keys: []string{"produce"}, Disconnect: true},
		`unknown request type "Vote"`:                                 {Keys: []string{"Vote"}, Disconnect: true},
		`unknown error "NONE": Produce can return `:                   {Keys: produce, Error: "NONE"},
		"Produce cannot return REBALANCE_IN_PROGRESS: use one of ":    {Keys: produce, Error: "REBALANCE_IN_PROGRESS"},
		"Heartbeat cannot return NOT_ENOUGH_REPLICAS": {
			Keys: []string{"Produce", "Heartbeat"}, Error: "NOT_ENOUGH_REPLICAS"},
		"Fetch requests have no group: select them by topic, partition, client_id": {
			Keys: []string{"Fetch"}, Group: "g", Disconnect: true},
		"CreateTopics requests have no partition": {
			Keys: []string{"CreateTopics"}, Topic: "t", Partition: new(int32), Disconnect: true},
		"cannot be injected into ApiVersions": {Keys: []string{"ApiVersions"}, Error: "INVALID_REQUEST"},
		"error requires keys":                 {Error: "INVALID_REQUEST"},
		"partition requires a topic":          {Partition: new(int32), Disconnect: true},
		"set a delay, one of":                 {Keys: produce, After: true},
		"one of error, disconnect":            {Keys: produce, Error: "INVALID_REQUEST", LoseResponse: true},
		"skip is -1":                          {Skip: -1, Disconnect: true},
		"changes none":                        {Count: true, Disconnect: true},
		"count counts all":                    {Count: true, Times: 2},
		"times is -2":                         {Times: -2, Disconnect: true},
		"delay is -1s":                        {Delay: -time.Second},
	} {
		if _, err := NewSet().Add(spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", &spec, err, want)
		}
	}
}

func TestErrorNamesExist(t *testing.T) {
	for _, a := range protocol.APIs {
		for _, name := range errorsOf(a) {
			if _, ok := protocol.FindCode(name); !ok {
				t.Errorf("%s has the unknown error %s", a.Name, name)
			}
		}
	}
}

func TestClaim(t *testing.T) {
	set := NewSet()
	add := func(spec Spec) *Fault {
		spec.Disconnect = true
		f, err := set.Add(spec)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	add(Spec{ClientID: "other", Times: Always})
	add(Spec{Broker: new(int32(2))})
	add(Spec{Group: "other"})
	twice, always := add(Spec{Keys: []string{"Heartbeat"}, Group: "g", Times: 2}), add(Spec{Times: Always})
	heartbeat := requestOf(&kmsg.HeartbeatRequest{Group: "g"})
	for i, want := range []*Fault{twice, twice, always, always} {
		if got := set.Load().Claim(heartbeat); got != want {
			t.Errorf("request %d met %+v", i, got)
		}
	}
	registry := requestOf(&kmsg.HeartbeatRequest{})
	registry.ClientID = registryClientID
	if set.Load().Claim(requestOf(&kmsg.ApiVersionsRequest{})) != nil || set.Load().Claim(registry) != nil {
		t.Error("a fault without selectors hits ApiVersions or the schema registry")
	}
	before := set.Load()
	set.Reset()
	if set.Load().IsActive() || before.Claim(heartbeat) != nil || set.Find(always.ID) != always {
		t.Error("a removed fault is still active, or its hits are lost")
	}
}

// fill gives each list of a request two elements. The first has the names that faults in this test
// select, and the second has others.
func fill(v reflect.Value, name string, isFirst bool) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name, isFirst)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			fill(v.Index(0), name, true)
			fill(v.Index(1), name, false)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" && f.Name != "Version" {
				fill(v.Field(i), f.Name, isFirst)
			}
		}
	case reflect.String:
		v.SetString(map[bool]string{true: "orders", false: "other"}[isFirst])
	case reflect.Int32:
		v.SetInt(map[bool]int64{true: 7, false: 8}[isFirst])
	case reflect.Array:
		v.Index(0).SetUint(map[bool]uint64{true: 1, false: 2}[isFirst])
	}
}

// Every selector that a request type accepts matches in some version, selects nothing in the rest, and
// the responses to both parts can be merged.
func TestSplitOfAllRequests(t *testing.T) {
	for _, a := range protocol.APIs {
		for _, spec := range []Spec{
			{Topic: "orders"}, {Topic: "orders", Partition: new(int32(7))}, {Group: "orders"}, {TransactionalID: "orders"},
		} {
			spec.Keys, spec.Disconnect = []string{a.Name}, true
			f, err := compile(spec)
			if err != nil {
				continue
			}
			matched := false
			for version := a.Min; version <= a.Max; version++ {
				full, q := kmsg.RequestForKey(a.Key), kmsg.RequestForKey(a.Key)
				fill(reflect.ValueOf(full).Elem(), "", true)
				full.SetVersion(version)
				q.SetVersion(version)
				if err := q.ReadFrom(full.AppendTo(nil)); err != nil {
					t.Fatal(err)
				}
				selected, rest := f.Split(requestOf(q))
				if matched = matched || selected != nil; selected == nil || rest == nil {
					continue
				}
				if again, _ := f.Split(requestOf(rest)); again != nil {
					t.Errorf("%v, version %d: the rest still has %+v", &spec, version, again)
				}
				merged := refusal.Of(rest, protocol.InvalidRequest, "")
				Merge(merged, refusal.Of(selected, protocol.InvalidRequest, ""))
				if got, want := merged.AppendTo(nil), refusal.Of(q, protocol.InvalidRequest, "").AppendTo(nil); len(got) != len(want) {
					t.Errorf("%v, version %d: the merged response has %d bytes, want %d", &spec, version, len(got), len(want))
				}
			}
			if !matched {
				t.Errorf("%v is accepted, but can never fire", &spec)
			}
		}
	}
}

func TestSkipAndCount(t *testing.T) {
	s := NewSet()
	waiting := s.Load().Refetch()
	for _, spec := range []Spec{{Count: true}, {Skip: 1, Disconnect: true}, {Skip: 3, Times: 2, Disconnect: true}, {Count: true}} {
		spec.ClientID = "app"
		if _, err := s.Add(spec); err != nil {
			t.Fatal(err)
		}
	}
	if s.Load().Refetch() != waiting {
		t.Error("waiting fetches were ended")
	}
	for i, id := range []int64{0, 2, 0, 3, 3, 0} {
		s.Load().Claim(&Request{Body: &kmsg.HeartbeatRequest{}, ClientID: "other"})
		if got := s.Load().Claim(requestOf(&kmsg.HeartbeatRequest{})); got != s.Find(id) {
			t.Errorf("request %d: got %v, want fault %d", i+1, got, id)
		}
	}
	if first, last := s.Find(1).Status(), s.Find(4).Status(); first.Hits != 6 || last.Hits != 6 {
		t.Errorf("got %v and %v, want 6 hits each", first, last)
	}
}

// sarama has one connection for each broker, so a fault on its fetches leaves a running member without any.
func TestMayPreventLeaving(t *testing.T) {
	for _, x := range []struct {
		spec Spec
		want bool
	}{
		{Spec{Times: Always}, true},
		{Spec{Times: Always, Keys: []string{"Fetch", "LeaveGroup"}}, true},
		{Spec{Times: Always, Keys: []string{"Fetch", "OffsetCommit"}}, false},
		{Spec{Times: 1}, false},
	} {
		if got := (&Fault{spec: x.spec}).MayPreventLeaving(); got != x.want {
			t.Errorf("%+v: got %t", x.spec, got)
		}
	}
}
