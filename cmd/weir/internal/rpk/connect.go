package rpk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/sys/steady"
)

const (
	// brokerWait is how long commands wait for a broker, like Kafka's tools.
	brokerWait     = time.Minute
	attemptTimeout = 10 * time.Second
	retryPause     = 250 * time.Millisecond
)

// session is a connection to a cluster.
type session struct {
	kafka *kgo.Client
	admin *kadm.Client
	seed  *kgo.Broker // has responded, whereas advertised addresses may be unreachable
}

// retry calls attempt until it returns false, at least once and at most for the given time.
func retry(ctx context.Context, limit time.Duration, attempt func() (again bool)) {
	for deadline := time.Now().Add(limit); attempt() && time.Now().Before(deadline); {
		if steady.Sleep(ctx, retryPause) != nil {
			return
		}
	}
}

// isUnavailable reports whether the reason for an error can be that the broker is still starting.
func isUnavailable(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op != "remote error" // a TLS alert
	}
	return errors.Is(err, io.EOF) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errUnavailable)
}

// awaitBroker repeats an attempt while the broker is unavailable.
func (c *cli) awaitBroker(ctx context.Context, attempt func() error) (err error) {
	if c.noWait {
		return attempt()
	}
	reported := false
	retry(ctx, brokerWait, func() bool {
		err = attempt()
		if isUnavailable(err) && !reported {
			reported = true
			fmt.Fprintf(c.Err, "rpk: %v; retrying for %v\n", err, brokerWait)
		}
		return isUnavailable(err)
	})
	return err
}

// connect waits until a broker responds.
func (c *cli) connect(ctx context.Context, more ...kgo.Opt) (s *session, err error) {
	err = c.awaitBroker(ctx, func() error {
		s, err = c.connectOnce(ctx, more)
		return err
	})
	return s, err
}

func (c *cli) connectOnce(ctx context.Context, more []kgo.Opt) (*session, error) {
	p, err := c.options.clientConfigs()
	if err != nil {
		return nil, err
	}
	servers := strings.Join(c.options.addresses("brokers", "9092"), ",")
	switch {
	case servers != "":
	case c.options["admin.hosts"] != "":
		if servers, err = c.brokerOfAdmin(ctx); err != nil {
			return nil, err
		}
	default:
		local := findLocal(c.Environ)
		if servers = local.address(p["security.protocol"]); !c.options.usesTLS("tls.") {
			more = append(more, kgo.Dialer(local.dialer(servers)))
		}
	}
	p["bootstrap.servers"] = servers
	connected, err := client.NewService(p, "rpk", io.Discard, more...)
	if err != nil {
		return nil, err
	}
	kafka := connected.Client
	for _, seed := range kafka.SeedBrokers() {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		_, err = seed.Request(limited, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		if cancel(); err == nil {
			return &session{kafka, kadm.NewClient(kafka), seed}, nil
		}
	}
	kafka.Close()
	return nil, fmt.Errorf("cannot connect to %s: %w", servers, err)
}

// connected returns the RunE of a command that needs a session.
func (c *cli) connected(run func(ctx context.Context, s *session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := c.connect(cmd.Context())
		if err != nil {
			return err
		}
		defer s.kafka.Close()
		return run(cmd.Context(), s, args)
	}
}

// metadata returns the metadata of the given topics, or of all.
func (s *session) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req.RequestWith(ctx, s.seed)
}
