package main

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/tools"
	"weir/config"
	"weir/protocol"
)

// wantedTopics are the topics that an environment variable of the container image names.
type wantedTopics struct {
	variable string
	topics   []container.Topic
	server   string // address of a listener without TLS and login, or ""
	log      *slog.Logger
}

// create creates the topics that do not exist yet. It returns after one attempt for each topic. If
// a topic needs more brokers than there are, create tries again for a minute in the background,
// because other brokers may still be starting.
func (w *wantedTopics) create(ctx context.Context) {
	if len(w.topics) > 0 && w.server == "" {
		w.log.Warn(w.variable + " has no effect: it needs a PLAINTEXT listener")
		return
	}
	for _, t := range w.topics {
		err := w.createTopic(ctx, t)
		if needsBrokers(err) {
			go w.createLater(ctx, t)
		} else if err != nil {
			w.warn(t, err)
		}
	}
}

// createLater tries to create a topic until there are enough brokers.
func (w *wantedTopics) createLater(ctx context.Context, t container.Topic) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ticker := time.NewTicker(500 * time.Millisecond)
	defer ticker.Stop()
	var err error
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			if err != nil {
				w.warn(t, err)
			}
			return
		}
		err = w.createTopic(ctx, t)
		if err == nil {
			return
		}
		if !needsBrokers(err) && ctx.Err() == nil {
			w.warn(t, err)
			return
		}
	}
}

func (w *wantedTopics) warn(t container.Topic, err error) {
	w.log.Warn("cannot create a topic of "+w.variable, "topic", t.Name, "error", err.Error())
}

// createTopic makes one attempt. The variable can have any option of kafka-topics.
func (w *wantedTopics) createTopic(ctx context.Context, t container.Topic) error {
	options := []string{"--bootstrap-server", w.server, "--if-not-exists", "--topic", t.Name}
	if t.Partitions != "" {
		options = append(options, "--partitions", t.Partitions)
	}
	if t.Replicas != "" {
		options = append(options, "--replication-factor", t.Replicas)
	}
	return tools.CreateTopic(ctx, append(options, t.Options...)...)
}

// needsBrokers reports whether a topic has more replicas than the cluster has brokers now.
func needsBrokers(err error) bool { return client.Is(err, protocol.InvalidReplicationFactor) }

// plaintextAddress returns the address of a listener that needs neither TLS nor a login, or "".
func plaintextAddress(s *config.Static) string {
	listeners, _ := s.Listeners()
	for _, l := range listeners {
		if l.Controller || l.Protocol != config.Plaintext || l.Port == 0 {
			continue
		}
		host := l.Host
		if host == "" || host == "0.0.0.0" || host == "::" {
			host = "localhost"
		}
		return net.JoinHostPort(host, strconv.Itoa(int(l.Port)))
	}
	return ""
}
