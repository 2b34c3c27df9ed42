package filter

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// maxTopicIDs bounds the topic ids that are remembered. Forgotten ids are requested again.
const maxTopicIDs = 1 << 17

// TopicIDs remembers the names of topics by id. Kafka never reuses an id, and a topic keeps its
// name.
type TopicIDs struct {
	mu    sync.RWMutex
	names map[[16]byte]string
}

// Name returns the name of a topic, or "" if it is unknown.
func (t *TopicIDs) Name(id [16]byte) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.names[id]
}

// Learn remembers the name of a topic.
func (t *TopicIDs) Learn(id [16]byte, name string) {
	if id == [16]byte{} || name == "" || t.Name(id) == name {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.names == nil || len(t.names) >= maxTopicIDs {
		t.names = map[[16]byte]string{}
	}
	t.names[id] = name
}

// Resolve asks the cluster for the names of all unknown topic ids in a request. Ids that the
// cluster does not know stay unknown.
func (t *TopicIDs) Resolve(x *Exchange, req kmsg.Request) error { return t.resolve(x, req) }

// ResolveResponse is like Resolve, for a response that Exchange.Ask has returned.
func (t *TopicIDs) ResolveResponse(x *Exchange, resp kmsg.Response) error { return t.resolve(x, resp) }

func (t *TopicIDs) resolve(x *Exchange, message any) error {
	var unknown []kmsg.MetadataRequestTopic
	seen := map[[16]byte]bool{}
	w := Walker{TopicID: func(id *[16]byte, _ string) Fate {
		if *id != [16]byte{} && t.Name(*id) == "" && !seen[*id] {
			seen[*id] = true
			unknown = append(unknown, kmsg.MetadataRequestTopic{TopicID: *id})
		}
		return Keep
	}}
	w.Walk(message)
	if len(unknown) == 0 {
		return nil
	}
	q := kmsg.NewPtrMetadataRequest()
	q.Version = 12 // the first version that accepts topic ids
	q.Topics = unknown
	resp, err := x.Ask(q)
	if err != nil {
		return err
	}
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		if topic.Topic != nil {
			t.Learn(topic.TopicID, *topic.Topic)
		}
	}
	return nil
}

// Hide replaces a topic id with one that does not exist. The cluster then reports an unknown topic
// in its place in the response.
func (t *TopicIDs) Hide(id *[16]byte) {
	for i := range id {
		id[i] = ^id[i]
	}
}

// Shown reverses Hide. It returns the original id and the topic's name, or "" if the id was not
// hidden.
func (t *TopicIDs) Shown(id [16]byte) ([16]byte, string) {
	t.Hide(&id)
	return id, t.Name(id)
}

// RefuseFetch answers a Fetch request if it contains refused topics, and returns nil otherwise. The
// request must not reach the cluster: the cluster would add the topics to a fetch session, and the
// filter does not check later responses of that session. The response contains no records for the
// other topics; the client will fetch them again.
func RefuseFetch(
	q *kmsg.FetchRequest, refused func(name string, id [16]byte) bool, code protocol.Code,
) kmsg.Response {
	anyRefused := false
	resp := kmsg.NewPtrFetchResponse()
	for _, asked := range q.Topics {
		topicCode := protocol.None
		if refused(asked.Topic, asked.TopicID) {
			topicCode = code
			anyRefused = true
		}
		topic := kmsg.NewFetchResponseTopic()
		topic.Topic = asked.Topic
		topic.TopicID = asked.TopicID
		for _, p := range asked.Partitions {
			partition := kmsg.NewFetchResponseTopicPartition()
			partition.Partition = p.Partition
			partition.HighWatermark = -1
			partition.RecordBatches = []byte{} // librdkafka reads no error code beside null
			partition.ErrorCode = int16(topicCode)
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if !anyRefused {
		return nil
	}
	if q.SessionEpoch > 0 { // the client starts a new session, with all topics
		resp.Topics = nil
		resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
	}
	return resp
}
