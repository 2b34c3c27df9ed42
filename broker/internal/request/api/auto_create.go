package api

import (
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// autoCreateWait limits how long a response waits for a new topic. After that, the client gets
// UNKNOWN_TOPIC_OR_PARTITION and tries again, as it always does with Kafka. The creation continues.
const autoCreateWait = time.Second

// kafkasCreationTime is about what Kafka needs to create a topic. Without it, a test broker with Kafka's timing would
// hide UNKNOWN_TOPIC_OR_PARTITION from a client that sends two requests in a row, as librdkafka does.
const kafkasCreationTime = 80 * time.Millisecond

// creations holds the topics that this broker is creating for clients. If a thousand clients
// request the same new topic, the controller gets one request. The zero value is empty.
type creations struct {
	mu       sync.Mutex
	inFlight map[string]chan struct{} // closed when the result is known
}

// create creates topics with the broker's defaults, or internal topics with the settings that they
// need. It returns when each topic exists or has failed, or after autoCreateWait. The image then
// shows which topics exist: as in Kafka, a topic that could not be created is unknown. The new
// partitions count against the quota of the client; nil means no quota.
func (k *creations) create(s *Server, names []string, who *Session, client *controller.Client) {
	timeout := time.NewTimer(autoCreateWait)
	defer timeout.Stop()
	for _, done := range k.start(s, names, who, client, 0) {
		select {
		case <-done:
		case <-timeout.C:
			return
		}
	}
}

// start is create without the wait, and after a delay. Each channel is closed when a result is known.
func (k *creations) start(
	s *Server, names []string, who *Session, client *controller.Client, delay time.Duration,
) (wait []chan struct{}) {
	var mine []string
	k.mu.Lock()
	for _, name := range names {
		done, ok := k.inFlight[name]
		if !ok {
			if s.Image().Topic(name) != nil {
				continue // another request has just created it
			}
			if k.inFlight == nil {
				k.inFlight = make(map[string]chan struct{})
			}
			done = make(chan struct{})
			k.inFlight[name] = done
			mine = append(mine, name)
		}
		wait = append(wait, done)
	}
	k.mu.Unlock()
	if len(mine) > 0 {
		mayProceed := s.beginDelay(delay)
		respondLater(s.Log, func() Response {
			defer k.finish(mine)
			if mayProceed() {
				k.submit(s, mine, who, client)
			}
			return nil
		})
	}
	return wait
}

func (k *creations) finish(names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range names {
		close(k.inFlight[name])
		delete(k.inFlight, name)
	}
}

// submit sends one CreateTopics request for all names. It logs errors, because the client does not
// get them.
func (k *creations) submit(s *Server, names []string, who *Session, client *controller.Client) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.TimeoutMillis = int32(s.forwardTimeout() / time.Millisecond)
	for _, name := range names {
		req.Topics = append(req.Topics, s.defaultTopic(name))
	}
	resp, err := s.submitAutoCreation(kmsg.Metadata, who, client, req)
	if err != nil {
		s.Log.Warn("topics could not be created automatically", "topics", strings.Join(names, ","),
			"error", s.submitErrorCode(err).String())
		return
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		code := protocol.Code(t.ErrorCode)
		if code == protocol.None || code == protocol.TopicAlreadyExists {
			continue
		}
		message := ""
		if t.ErrorMessage != nil {
			message = *t.ErrorMessage
		}
		s.Log.Warn("topic could not be created automatically", "topic", t.Topic,
			"error", code.String(), "message", message)
	}
}

// isInternal reports whether a topic is one of Kafka's internal topics.
func isInternal(topic string) bool {
	_, ok := controller.InternalTopics[topic]
	return ok
}

// defaultTopic returns the request to create a topic of which only the name is known. An internal
// topic gets at most one replica for each broker, so that groups work in a small cluster without
// further settings. The controller adds replicas as brokers join. If the settings name further
// brokers, it waits for them instead.
func (s *Server) defaultTopic(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = -1
	t.ReplicationFactor = -1
	kind, ok := controller.InternalTopics[name]
	if !ok { // the controller's default applies
		if s.Config.IsSet("num.partitions") {
			t.NumPartitions = int32(s.Config.Int("num.partitions"))
		}
		if s.Config.IsSet("default.replication.factor") {
			t.ReplicationFactor = int16(s.Config.Int("default.replication.factor"))
		}
		return t
	}
	t.NumPartitions = int32(s.Config.Int(kind.Partitions))
	t.ReplicationFactor = int16(s.Config.Int(kind.Replicas))
	small := false
	if brokers := int16(max(1, len(s.Image().Brokers()))); brokers < t.ReplicationFactor &&
		!s.Config.IsSet(kind.Replicas) && !s.namesOthers() {
		t.ReplicationFactor = brokers
		small = true
	}
	for name, value := range kind.Configs(s.Config, small) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return t
}

// namesOthers reports whether this broker's settings name other nodes.
func (s *Server) namesOthers() bool {
	return len(s.Config.List("controller.quorum.voters")) > 1 ||
		len(s.Config.List("controller.quorum.bootstrap.servers")) > 1
}

// AutoCreates reports whether topics are created when clients request their metadata.
func (s *Server) AutoCreates() bool {
	l := s.layers(s.Image())
	return l.Bool(config.AutoCreate)
}
