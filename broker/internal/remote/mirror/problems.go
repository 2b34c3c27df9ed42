package mirror

import (
	"log/slog"
	"sync"

	"weir/protocol"
)

// problems logs what keeps this cluster from following, once.
type problems struct {
	log *slog.Logger

	mu     sync.Mutex
	silent bool // the source does not answer, which was logged
	topics map[string]protocol.Code
}

// noteCluster notes whether the source answers.
func (x *problems) noteCluster(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case err != nil && !x.silent:
		x.log.Warn("cannot read from the source cluster", "reason", protocol.ExplainSource(codeOf(err)),
			"error", err.Error())
	case err == nil && x.silent:
		x.log.Info("the source cluster can be read again")
	}
	x.silent = err != nil
}

// noteTopic notes why partitions of a topic cannot be read.
func (x *problems) noteTopic(topic string, code protocol.Code) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.silent || x.topics[topic] == code {
		return
	}
	if x.topics == nil {
		x.topics = map[string]protocol.Code{}
	}
	x.topics[topic] = code
	x.log.Warn("a topic cannot follow the source cluster", "topic", topic, "reason", protocol.ExplainSource(code))
}

// clearTopic notes that a topic can be read again.
func (x *problems) clearTopic(topic string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ok := x.topics[topic]; ok {
		delete(x.topics, topic)
		x.log.Info("a topic is following the source cluster again", "topic", topic)
	}
}
