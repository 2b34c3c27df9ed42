package tenant

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

func assignmentOf(topic string) []byte {
	return (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic}}}).AppendTo(nil)
}

// plantMembers sets the protocol types in a message, and gives its members a topic.
func plantMembers(v reflect.Value, protocolType, topic string) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			plantMembers(v.Index(i), protocolType, topic)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			switch kind := filter.KindOf(field.Name, field.Type); {
			case kind == filter.Assignment:
				v.Field(i).SetBytes(assignmentOf(topic))
			case kind == filter.Subscription:
				v.Field(i).SetBytes((&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil))
			case field.Name == "ProtocolType":
				reflect.Indirect(v.Field(i)).SetString(protocolType)
			case field.Name != "UnknownTags":
				plantMembers(v.Field(i), protocolType, topic)
			}
		}
	}
}

// For each key and version, the cluster gets exactly one more prefix on each name, and the response loses
// exactly that one. The data of members that are not consumers stays unchanged, whatever it looks like.
func TestResponseUndoesRequest(t *testing.T) {
	for _, protocolType := range []string{"consumer", "connect"} {
		for _, name := range []string{"orders", "team.orders", "team.team."} {
			f := newFilter(t)
			for _, api := range protocol.APIs { // JoinGroup precedes SyncGroup
				key := kmsg.Key(api.Key)
				if api.Listeners&protocol.OnBroker == 0 || key == kmsg.DescribeQuorum || key == kmsg.DescribeACLs || key == kmsg.DeleteACLs {
					continue // the last two translate patterns, not names: see TestACLs
				}
				if key == kmsg.CreateDelegationToken || key == kmsg.DescribeDelegationToken {
					continue // they have no names, and their responses depend on the user: see TestTokensOfOthers
				}
				for version := int16(0); version <= api.Max; version++ {
					checkRoundTrip(t, f, key, version, protocolType, name)
				}
			}
		}
	}
}

func checkRoundTrip(t *testing.T, f *Filter, key kmsg.Key, version int16, protocolType, name string) {
	type message interface {
		SetVersion(int16)
		AppendTo([]byte) []byte
		ReadFrom([]byte) error
	}
	isName := func(field string) bool {
		isKey := key == kmsg.FindCoordinator && strings.Contains(field, "Key")
		return isKey || field == "ResourceName" || kindOf(field) != filter.NoName && kindOf(field) != filter.NameRegex
	}
	// encode returns a full message as one side of the filter sees it. It lacks the fields of other versions.
	encode := func(m message, prefix string) []byte {
		v := reflect.ValueOf(m).Elem()
		plant(v, "", prefix+name, isName)
		switch m := m.(type) {
		case *kmsg.CreateACLsRequest:
			for i := range m.Creations {
				m.Creations[i].ResourcePatternType = literal
			}
		case *kmsg.ListConfigResourcesResponse:
			for i := range m.ConfigResources {
				m.ConfigResources[i].Type = int8(kmsg.ConfigResourceTypeClientMetrics)
				if version > 0 {
					m.ConfigResources[i].Type, m.ConfigResources[i].Name = int8(kmsg.ConfigResourceTypeTopic), prefix+name
				}
			}
		}
		if protocolType != "consumer" {
			prefix = ""
		}
		plantMembers(v, protocolType, prefix+name)
		m.SetVersion(version)
		return m.AppendTo(nil)
	}
	decode := func(m message, b []byte) {
		m.SetVersion(version)
		if err := m.ReadFrom(b); err != nil {
			t.Fatalf("%s v%d: %v", key.Name(), version, err)
		}
	}
	req, resp := key.Request(), key.Response()
	decode(req, encode(key.Request(), ""))
	decode(resp, encode(key.Response(), f.prefix))
	exchange(t, f, req, func(q kmsg.Request) kmsg.Response {
		if q != req {
			return nil
		}
		return resp
	})
	if got, want := req.AppendTo(nil), encode(key.Request(), f.prefix); !bytes.Equal(got, want) {
		t.Errorf("%s v%d of %s: the cluster gets %q, want %q", key.Name(), version, protocolType, got, want)
	}
	if got, want := resp.AppendTo(nil), encode(key.Response(), ""); !bytes.Equal(got, want) {
		t.Errorf("%s v%d of %s: the client gets %q, want %q", key.Name(), version, protocolType, got, want)
	}
}

func TestSyncGroupWithoutProtocolType(t *testing.T) {
	// sync returns what the cluster and the client get. The cluster returns stored, or else what it got.
	sync := func(f *Filter, topic string, stored []byte) (sent, received []byte) {
		q := &kmsg.SyncGroupRequest{Version: 3, Group: "g",
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: assignmentOf(topic)}}}
		resp := exchange(t, f, q, func(kmsg.Request) kmsg.Response {
			if sent = q.GroupAssignment[0].MemberAssignment; stored == nil {
				stored = sent
			}
			return &kmsg.SyncGroupResponse{MemberAssignment: stored}
		})
		return sent, resp.(*kmsg.SyncGroupResponse).MemberAssignment
	}
	join := func(f *Filter, code protocol.Code) {
		exchange(t, f, &kmsg.JoinGroupRequest{Group: "g", ProtocolType: "connect"}, func(kmsg.Request) kmsg.Response {
			return &kmsg.JoinGroupResponse{ErrorCode: int16(code)}
		})
	}
	f := newFilter(t) // it has not seen the JoinGroup, as after a restart
	if _, received := sync(f, "orders", assignmentOf("orders")); !bytes.Equal(received, assignmentOf("orders")) {
		t.Errorf("an assignment that an earlier release has stored becomes %q", received)
	}
	join(f, protocol.InconsistentGroupProtocol)
	if sent, received := sync(f, "team.a", nil); !bytes.Equal(sent, assignmentOf("team.team.a")) || !bytes.Equal(received, assignmentOf("team.a")) {
		t.Errorf("sent %q, received %q", sent, received)
	}
	join(f, protocol.None)
	reloaded := newFilter(t)
	reloaded.Succeed(f)
	if sent, _ := sync(reloaded, "a", nil); !bytes.Equal(sent, assignmentOf("a")) {
		t.Errorf("after a reload, the data of another protocol becomes %q", sent)
	}
}
