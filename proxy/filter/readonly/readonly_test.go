package readonly

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

func TestReadOnly(t *testing.T) {
	for _, g := range []bool{false, true} {
		f, err := New(Config{Groups: g})
		if err != nil {
			t.Fatal(err)
		}
		chain := filter.NewChain(f)
		for key, refused := range map[int16]bool{0: true, 19: true, 1: false, 3: false, 8: g, 11: g, 88: true} {
			x := &filter.Exchange{Key: key}
			chain.Begin(x)
			var r *filter.Refused
			if err := x.Before(); errors.As(err, &r) != refused || refused && r.Code != protocol.ClusterAuthorizationFailed {
				t.Errorf("key %d: %v", key, err)
			}
		}
		api, _ := protocol.Lookup(19)
		if chain.Limit(api) >= 0 {
			t.Error("CreateTopics is offered to clients")
		}
		x := &filter.Exchange{Key: 3}
		chain.Begin(x)
		m := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true}
		if _, err := x.Request(m); err != nil || m.AllowAutoTopicCreation {
			t.Error("a Metadata request may create a topic")
		}
	}
}

// Only some users may write. The others and unknown clients still see the APIs.
func TestUsers(t *testing.T) {
	f, err := New(Config{ExceptUsers: filter.Users{"ann"}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	for user, refused := range map[string]bool{"ann": false, "bob": true, "": true} {
		x := &filter.Exchange{Key: int16(kmsg.CreateTopics)}
		x.Client.Identify(filter.Identity{User: user})
		chain.Begin(x)
		if err := x.Before(); (err != nil) != refused {
			t.Errorf("%q: %v", user, err)
		}
	}
	if a, _ := protocol.Lookup(int16(kmsg.CreateTopics)); chain.Limit(a) < 0 {
		t.Error("CreateTopics is hidden from all users")
	}
}

// A Metadata request must not create the topics that it names. Before version 4 it has no flag for
// that, so the name of a missing topic must not reach the cluster.
func TestMetadataCreatesNoTopic(t *testing.T) {
	f, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	for _, version := range []int16{3, 4, 12} {
		x := &filter.Exchange{Key: int16(kmsg.Metadata), Version: version}
		x.Asker = func(kmsg.Request) (kmsg.Response, error) {
			return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
				{Topic: kmsg.StringPtr("new"), ErrorCode: int16(protocol.UnknownTopicOrPartition)},
			}}, nil
		}
		filter.NewChain(f).Begin(x)
		q := &kmsg.MetadataRequest{
			Version: version, AllowAutoTopicCreation: true,
			Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("new")}},
		}
		if _, err := x.Request(q); err != nil {
			t.Fatal(err)
		}
		if (version < 4 || q.AllowAutoTopicCreation) && *q.Topics[0].Topic == "new" {
			t.Errorf("version %d may create the topic", version)
		}
	}
}

func TestGroups(t *testing.T) {
	commit := func(group, member string, generation int32) kmsg.Request {
		return &kmsg.OffsetCommitRequest{Version: 9, Group: group, MemberID: member, Generation: generation}
	}
	leave := func(members ...kmsg.LeaveGroupRequestMember) kmsg.Request {
		return &kmsg.LeaveGroupRequest{Version: 5, Group: "g", Members: members}
	}
	type member = kmsg.LeaveGroupRequestMember
	list := []string{"own-*"}
	configs := []Config{{}, {WritableGroups: list}, {Groups: true, WritableGroups: list}}
	for _, test := range []struct {
		request kmsg.Request
		allowed [3]bool // with each of configs
	}{
		{commit("g", "m", 0), [3]bool{true, true, false}},
		{commit("g", "m", -1), [3]bool{}},
		{commit("g", "", 1), [3]bool{}},
		{commit("own-1", "", -1), [3]bool{false, true, true}},
		{&kmsg.JoinGroupRequest{Group: "g"}, [3]bool{true, true, false}},
		{&kmsg.JoinGroupRequest{Group: "own-1"}, [3]bool{true, true, true}},
		{&kmsg.ShareFetchRequest{GroupID: new("g")}, [3]bool{true, true, false}},
		{&kmsg.LeaveGroupRequest{Group: "g", MemberID: "m"}, [3]bool{true, true, false}},
		{leave(member{MemberID: "m", InstanceID: new("i")}), [3]bool{true, true, false}},
		{leave(member{InstanceID: new("i")}), [3]bool{}},
		{leave(member{MemberID: "m"}, member{MemberID: "n"}), [3]bool{}},
		{&kmsg.DeleteGroupsRequest{Groups: []string{"own-1"}}, [3]bool{false, true, true}},
		{&kmsg.DeleteGroupsRequest{Groups: []string{"own-1", "g"}}, [3]bool{}},
	} {
		for i, c := range configs {
			f, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			x := &filter.Exchange{Key: test.request.Key()}
			filter.NewChain(f).Begin(x)
			if err = x.Before(); err == nil {
				_, err = x.Request(test.request)
			}
			denial, isDenied := errors.AsType[*filter.Refused](err)
			if isDenied == test.allowed[i] || isDenied && denial.Code != protocol.GroupAuthorizationFailed {
				t.Errorf("%+v with %+v: %v", test.request, c, err)
			}
		}
	}
	if _, err := New(Config{WritableGroups: []string{"["}}); err == nil {
		t.Error("an invalid pattern is accepted")
	}
}

// A client that fetches as a follower could raise the high watermark above what the follower has.
func TestFetchAsFollower(t *testing.T) {
	f, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	for _, version := range []int16{14, 15} {
		for _, replica := range []int32{-2, -1, 0} {
			q := kmsg.NewPtrFetchRequest()
			if q.Version = version; version < 15 {
				q.ReplicaID = replica
			} else {
				q.ReplicaState.ID = replica
			}
			x := &filter.Exchange{Key: q.Key()}
			filter.NewChain(f).Begin(x)
			if _, err := x.Request(q); (err != nil) != (replica >= 0) {
				t.Errorf("version %d, replica %d: %v", version, replica, err)
			}
		}
	}
}
