package api

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// streamsTopics has the internal topics that this broker is creating for streams groups, and the
// errors of those that could not be created. The zero value is empty.
type streamsTopics struct {
	mu       sync.Mutex
	creating map[string]struct{}
	failed   map[string]failedTopic
}

// failedTopic is a topic that could not be created. The broker tries again after the time until.
type failedTopic struct {
	message string
	until   time.Time
}

// maxFailedTopics limits the memory for topics that could not be created. Kafka has the same limit.
const maxFailedTopics = 1000

// createStreamsTopics starts to create the missing topics of a group, if the client may create
// them. The response does not wait for the topics, but its status contains the errors of earlier
// attempts.
func (s *Server) createStreamsTopics(
	who *Session, quota *controller.Client, reply *group.StreamsHeartbeat,
) {
	var denied []string
	if !s.allows(who, acl.Create, acl.Cluster, acl.ClusterName) {
		for i := range reply.Missing {
			if name := reply.Missing[i].Topic; !s.mayTopic(who, acl.Create, name) {
				denied = append(denied, name)
			}
		}
	}
	if len(denied) > 0 {
		addDetail(reply.Response, "Unauthorized to CREATE on topics "+strings.Join(denied, ", ")+".")
		return
	}
	// two heartbeats, so that the client sees the reason at least once
	keep := 2 * time.Duration(reply.Response.HeartbeatIntervalMillis) * time.Millisecond
	fresh, failed := s.streamsTopics.beginCreating(reply.Missing, s.Now())
	if len(fresh) > 0 {
		respondLater(s.Log, func() Response {
			s.streamsTopics.endCreating(fresh, s.streamsTopics.submit(s, fresh, who, quota), s.Now(), keep)
			return nil
		})
	}
	if n := len(failed); n > 3 {
		addDetail(reply.Response, fmt.Sprintf("Creation failed: %s and %d more.",
			strings.Join(failed[:3], ", "), n-3))
	} else if n > 0 {
		addDetail(reply.Response, "Creation failed: "+strings.Join(failed, ", ")+".")
	}
}

// addDetail adds a sentence to the status about missing internal topics.
func addDetail(resp *kmsg.StreamsGroupHeartbeatResponse, detail string) {
	resp.Status = slices.Clone(resp.Status)
	for i := range resp.Status {
		if x := &resp.Status[i]; x.StatusCode == group.StatusMissingInternalTopics {
			x.StatusDetail += "; " + detail
			return
		}
	}
}

// beginCreating returns the topics that are not being created yet, and the errors of those that
// have failed.
func (k *streamsTopics) beginCreating(
	topics []kmsg.CreateTopicsRequestTopic, now time.Time,
) (fresh []kmsg.CreateTopicsRequestTopic, failed []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.creating == nil {
		k.creating = map[string]struct{}{}
		k.failed = map[string]failedTopic{}
	}
	for _, t := range topics {
		if f, ok := k.failed[t.Topic]; ok && now.Before(f.until) {
			failed = append(failed, t.Topic+" ("+f.message+")")
			continue
		}
		delete(k.failed, t.Topic)
		if _, ok := k.creating[t.Topic]; !ok {
			k.creating[t.Topic] = struct{}{}
			fresh = append(fresh, t)
		}
	}
	return fresh, failed
}

// endCreating stores the topics that failed, with the reasons.
func (k *streamsTopics) endCreating(
	topics []kmsg.CreateTopicsRequestTopic, failed map[string]string, now time.Time,
	keep time.Duration,
) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, t := range topics {
		delete(k.creating, t.Topic)
	}
	for name, message := range failed {
		if len(k.failed) >= maxFailedTopics {
			for old := range k.failed {
				delete(k.failed, old)
				break
			}
		}
		k.failed[name] = failedTopic{message, now.Add(keep)}
	}
}

// submit creates topics and returns the errors by topic.
func (k *streamsTopics) submit(
	s *Server, topics []kmsg.CreateTopicsRequestTopic, who *Session, quota *controller.Client,
) map[string]string {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.Topics = topics
	req.TimeoutMillis = int32(s.forwardTimeout() / time.Millisecond)
	resp, err := s.submitAutoCreation(kmsg.StreamsGroupHeartbeat, who, quota, req)
	failed := map[string]string{}
	if err != nil {
		for _, topic := range topics {
			failed[topic.Topic] = s.submitErrorCode(err).Message()
		}
		return failed
	}
	for i := range resp.Topics {
		responseTopic := &resp.Topics[i]
		code := protocol.Code(responseTopic.ErrorCode)
		if code == protocol.None {
			continue
		}
		failed[responseTopic.Topic] = code.Message()
		if responseTopic.ErrorMessage != nil && *responseTopic.ErrorMessage != "" {
			failed[responseTopic.Topic] = *responseTopic.ErrorMessage
		}
		s.Log.Warn("an internal topic of a streams group could not be created", "topic", responseTopic.Topic,
			"error", code.String(), "message", failed[responseTopic.Topic])
	}
	return failed
}
