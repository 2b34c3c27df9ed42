package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// deletes makes the test controller delete topics of the image.
func (w *world) deletes() {
	w.answer = func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		q := req.(*kmsg.DeleteTopicsRequest)
		resp := q.ResponseKind().(*kmsg.DeleteTopicsResponse)
		img := w.s.Image()
		for i := range q.Topics {
			r := kmsg.NewDeleteTopicsResponseTopic()
			r.Topic, r.TopicID = q.Topics[i].Topic, q.Topics[i].TopicID
			if r.Topic != nil && img.Topic(*r.Topic) != nil {
				r.TopicID = img.Topic(*r.Topic).ID
			} else if r.Topic != nil {
				r.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			} else if t := img.TopicByID(r.TopicID); t != nil {
				r.Topic = &t.Name
			} else {
				r.ErrorCode = int16(protocol.UnknownTopicID)
			}
			// Return the topics in another order than requested.
			resp.Topics = append([]kmsg.DeleteTopicsResponseTopic{r}, resp.Topics...)
		}
		return resp, nil
	}
}

func deleteOf(topics ...any) *kmsg.DeleteTopicsRequest {
	q := kmsg.NewPtrDeleteTopicsRequest()
	q.TimeoutMillis = 5000
	for _, x := range topics {
		t := kmsg.NewDeleteTopicsRequestTopic()
		switch x := x.(type) {
		case string:
			t.Topic = &x
			q.TopicNames = append(q.TopicNames, x)
		case protocol.UUID:
			t.TopicID = x
		}
		q.Topics = append(q.Topics, t)
	}
	return q
}

func TestDeleteTopics(t *testing.T) {
	versions(t, 20, func(t *testing.T, v int16) {
		w := newWorld(t)
		w.deletes()
		w.auth.deny(acl.Delete, acl.Cluster, acl.ClusterName)
		w.auth.deny(acl.Delete, acl.Topic, "kept")
		for _, name := range []string{"a", "b", "kept", "dup"} {
			w.topic(name, []int32{1})
		}
		r := call[*kmsg.DeleteTopicsResponse](w, v, deleteOf("b", "gone", "dup", "kept", "a", "dup"))
		want := []struct {
			name string
			code protocol.Code
		}{{"b", 0}, {"gone", protocol.UnknownTopicOrPartition}, {"dup", protocol.InvalidRequest}, {"kept", protocol.TopicAuthorizationFailed}, {"a", 0}}
		if len(r.Topics) != len(want) {
			t.Fatalf("got %d topics, want %d: %+v", len(r.Topics), len(want), r.Topics)
		}
		for i, x := range want {
			if code(t, r.Topics[i].ErrorCode, x.code, x.name); value(r.Topics[i].Topic) != x.name {
				t.Errorf("topic %d is %s, want %s", i, value(r.Topics[i].Topic), x.name)
			}
			if (r.Topics[i].TopicID != [16]byte{}) != (v >= 6 && x.code == 0) {
				t.Errorf("%s: got topic id %v", x.name, r.Topics[i].TopicID)
			}
		}
		if v >= 5 && value(r.Topics[2].ErrorMessage) != "Duplicate topic name." {
			t.Errorf("a duplicate topic: got message %q", value(r.Topics[2].ErrorMessage))
		}
		if sent := w.requests()[0].(*kmsg.DeleteTopicsRequest); len(sent.Topics) != 3 || sent.Version != 6 {
			t.Errorf("the controller got %+v, want three topics in version 6", sent)
		}
		w.s.Config = settings(t, "delete.topic.enable=false")
		disabled := protocol.TopicDeletionDisabled
		if v < 3 {
			disabled = protocol.InvalidRequest
		}
		r = call[*kmsg.DeleteTopicsResponse](w, v, deleteOf("b", "gone"))
		for i := range r.Topics {
			code(t, r.Topics[i].ErrorCode, disabled, "delete.topic.enable=false")
		}
		if len(r.Topics) != 2 || len(w.requests()) != 1 {
			t.Errorf("with delete.topic.enable=false: got %+v, and the controller got %d requests in total", r, len(w.requests()))
		}
	})
}

func TestDeleteTopicsByID(t *testing.T) {
	w := newWorld(t)
	w.deletes()
	a, kept, secret := w.topic("a", []int32{1}), w.topic("kept", []int32{1}), w.topic("secret", []int32{1})
	w.auth.deny(acl.Delete, acl.Cluster, acl.ClusterName)
	w.auth.deny(acl.Delete, acl.Topic, "kept")
	w.auth.deny(acl.Delete, acl.Topic, "secret")
	w.auth.deny(acl.Describe, acl.Topic, "secret")
	both := deleteOf(a, kept, secret, protocol.UUID{9}, nil, protocol.UUID{8}, protocol.UUID{8})
	named := kmsg.NewDeleteTopicsRequestTopic()
	name := "a"
	named.Topic, named.TopicID = &name, a
	both.Topics = append(both.Topics, named)
	r := call[*kmsg.DeleteTopicsResponse](w, 6, both)
	want := []struct {
		name string
		id   protocol.UUID
		code protocol.Code
	}{
		{"a", a, 0},
		{"kept", kept, protocol.TopicAuthorizationFailed},
		{"<null>", secret, protocol.TopicAuthorizationFailed},
		{"<null>", protocol.UUID{9}, protocol.UnknownTopicID},
		{"<null>", protocol.UUID{}, protocol.InvalidRequest},
		{"<null>", protocol.UUID{8}, protocol.InvalidRequest},
		{"a", a, protocol.InvalidRequest},
	}
	if len(r.Topics) != len(want) {
		t.Fatalf("got %d topics, want %d: %+v", len(r.Topics), len(want), r.Topics)
	}
	for i, x := range want {
		if code(t, r.Topics[i].ErrorCode, x.code, x.name); value(r.Topics[i].Topic) != x.name || r.Topics[i].TopicID != x.id {
			t.Errorf("topic %d: got %+v, want name %s and id %v", i, r.Topics[i], x.name, x.id)
		}
	}
	// The request has a topic by name and by id, and an id that only the controller knows.
	w.auth.denied = nil
	r = call[*kmsg.DeleteTopicsResponse](w, 6, deleteOf(a, "a", protocol.UUID{9}))
	if len(r.Topics) != 2 {
		t.Fatalf("got topics %+v, want 2", r.Topics)
	}
	code(t, r.Topics[0].ErrorCode, protocol.InvalidRequest, "a topic by id and by name")
	if value(r.Topics[0].Topic) != "a" || r.Topics[0].TopicID != a {
		t.Errorf("a topic by id and by name: got %+v", r.Topics[0])
	}
	code(t, r.Topics[1].ErrorCode, protocol.UnknownTopicID, "an id that this broker does not know")
	if sent := w.requests()[1].(*kmsg.DeleteTopicsRequest); len(sent.Topics) != 1 || sent.Topics[0].TopicID != [16]byte{9} {
		t.Errorf("the controller got %+v, want only the unknown id", sent)
	}
	w.answer = nil
	r = call[*kmsg.DeleteTopicsResponse](w, 6, deleteOf(a, nil))
	code(t, r.Topics[0].ErrorCode, protocol.NotController, "no controller")
	code(t, r.Topics[1].ErrorCode, protocol.NotController, "no controller")
}
