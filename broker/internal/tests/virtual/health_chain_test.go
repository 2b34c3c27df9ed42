//go:build synctests

package virtual

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/protocol"
)

// startHealthy starts nodes as Compose does with service_healthy: each one when the previous one lists its topics.
func (c *Cluster) startHealthy(ids ...int32) {
	for _, id := range ids {
		c.Start(id)
		c.Metadata(id)
	}
}

// askOnly returns a connection to one node.
func (c *Cluster) askOnly(id int32, more ...kgo.Opt) *kgo.Broker {
	return c.Client(append(more, kgo.SeedBrokers(c.addresses(id)...), kgo.RequestTimeoutOverhead(time.Minute))...).SeedBrokers()[0]
}

// expectWaiting checks the responses of a broker that waits for other nodes. Only the topics in stored are visible.
func (c *Cluster) expectWaiting(broker *kgo.Broker, id int32, clusterID string, stored []string, others ...string) {
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), broker)
	c.Must(err)
	if len(all.Brokers) != 1 || all.Brokers[0].NodeID != id || all.ControllerID != -1 || len(all.Topics) != len(stored) ||
		(all.ClusterID == nil) != (clusterID == "") {
		c.Errorf("Metadata returns %+v, want only broker %d and the topics %v", all, id, stored)
	}
	described, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(c.Context(), broker)
	c.Must(err)
	if len(described.Brokers) != 1 || described.Brokers[0].NodeID != id || described.ControllerID != -1 || described.ClusterID != clusterID {
		c.Errorf("DescribeCluster returns %+v, want only broker %d of cluster %q", described, id, clusterID)
	}
	for _, name := range slices.Concat(stored, others) {
		request := kmsg.NewPtrMetadataRequest()
		request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &name}}
		response, err := request.RequestWith(c.Context(), broker)
		c.Must(err)
		topic, want := response.Topics[0], protocol.LeaderNotAvailable
		if slices.Contains(stored, name) {
			want = protocol.None
		}
		if protocol.Code(topic.ErrorCode) != want || (len(topic.Partitions) > 0) != (want == protocol.None) {
			c.Errorf("topic %s is %+v, want %v", name, topic, want)
		}
		for _, p := range topic.Partitions {
			if p.Leader != -1 || p.LeaderEpoch != -1 || protocol.Code(p.ErrorCode) != protocol.LeaderNotAvailable {
				c.Errorf("a partition of %s is %+v, want no leader", name, p)
			}
		}
	}
}

// inBackground runs a client's call. The result waits for it, and ends the story if it has failed.
func (c *Cluster) inBackground(call func(context.Context) error) (await func()) {
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
		defer cancel()
		done <- call(ctx)
	}()
	return func() { c.Must(<-done) }
}

func TestHealthChain(t *testing.T) {
	for name, o := range map[string]Options{
		"ZooKeeper":           inImage(Options{Layout: withZooKeeper}),
		"static voters":       inImage(Options{Layout: staticVoters}),
		"static voters, wait": inImage(Options{Layout: staticVoters}, "lost.data.policy=wait"),
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, o, func(c *Cluster) {
				c.CreateTopic("orders", []int32{1, 2, 3})
				c.Write("orders", 3)
				c.AwaitMetadata()
				clusterID, topics := *c.Metadata(1).ClusterID, c.Topics(1)
				c.Stop(3)
				c.Stop(2)
				c.Stop(1)

				c.startHealthy(1)
				c.expectWaiting(c.askOnly(1), 1, clusterID, topics, "absent")
				if _, err := c.Broker(1); err == nil {
					c.Errorf("broker 1 has started without a quorum")
				}
				// This client does not retry, so its request must be served on the connection that has had an early response.
				waiting := c.askOnly(1, kgo.RequestRetries(0))
				_, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), waiting)
				c.Must(err)
				listed := c.inBackground(func(ctx context.Context) error {
					_, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, waiting)
					return err
				})
				producer := c.Client(kgo.SeedBrokers(c.addresses(1)...))
				produced := c.inBackground(func(ctx context.Context) error {
					return producer.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
				})
				admin := kadm.NewClient(c.Client(kgo.SeedBrokers(c.addresses(1)...)))
				created := c.inBackground(func(ctx context.Context) error {
					_, err := admin.CreateTopic(ctx, 1, 3, nil, "init")
					return err
				})
				c.Sleep(3 * time.Second)
				c.startHealthy(2)
				c.Sleep(3 * time.Second)
				c.startHealthy(3)
				listed()
				produced()
				created()
				c.Check()
				if slices.Contains(c.Topics(1), "absent") {
					c.Errorf("a request to the waiting broker has created a topic")
				}
			})
		})
	}
}

func TestHealthChainOfEmptyBrokers(t *testing.T) {
	t.Run("static voters", func(t *testing.T) {
		Run(t, inImage(Options{Layout: staticVoters}), func(c *Cluster) {
			c.Stop(1, 2, 3)
			for _, id := range c.Nodes() {
				c.Wipe(id)
			}
			c.startHealthy(1)
			c.expectWaiting(c.askOnly(1), 1, "", nil, "absent")
			c.startHealthy(2, 3)
			c.AwaitInSync()
		})
	})
	t.Run("ZooKeeper without ids", func(t *testing.T) {
		layout := func(c *Cluster, id int32) []string {
			if id == 2 && c.Logged("waiting for other nodes") > 0 {
				return withZooKeeper(c, id)[1:]
			}
			return withZooKeeper(c, id)
		}
		Run(t, inImage(Options{Layout: layout}), func(c *Cluster) {
			c.Stop(1, 2, 3)
			c.Wipe(2)
			c.startHealthy(1, 2)
			c.expectWaiting(c.askOnly(2), 1<<30, "", nil, "absent")
			c.startHealthy(3)
			c.AwaitReady(1, 3)
		})
	})
}

func TestHealthChainWithAuthorizer(t *testing.T) {
	o := inImage(Options{Layout: withZooKeeper, Secure: true}, "super.users=User:"+user, "allow.everyone.if.no.acl.found=true",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	Run(t, o, func(c *Cluster) {
		c.CreateTopic("open", []int32{1})
		c.CreateTopic("secret", []int32{1})
		admin := kadm.NewClient(c.Client())
		_, err := admin.AlterUserSCRAMs(c.Context(), nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "tea"}})
		c.Must(err)
		_, err = admin.CreateACLs(c.Context(), kadm.NewACLs().Topics("secret").ResourcePatternType(kadm.ACLPatternLiteral).
			Allow("User:alice").Operations(kadm.OpAll))
		c.Must(err)
		c.AwaitMetadata()
		clusterID := *c.Metadata(1).ClusterID
		asBob := func(id int32, password string) *kgo.Broker {
			client, err := kgo.NewClient(kgo.SeedBrokers(c.addresses(id)...), kgo.Dialer(c.dial), kgo.DisableClientMetrics(),
				kgo.SASL(scram.Auth{User: "bob", Pass: password}.AsSha256Mechanism()), kgo.RequestTimeoutOverhead(time.Minute))
			c.Must(err)
			c.closers = append(c.closers, client.Close)
			return client.SeedBrokers()[0]
		}
		c.Stop(1, 2, 3)
		c.Wipe(2)

		c.startHealthy(1, 2)
		bob := asBob(1, "tea")
		c.expectWaiting(bob, 1, clusterID, []string{"open"}, "secret", "absent")
		c.expectWaiting(c.askOnly(1), 1, clusterID, []string{"open", "secret"})
		c.expectWaiting(c.askOnly(2), 2, "", nil, "open")
		c.expectWaiting(asBob(2, "tea"), 2, "", nil, "open", "secret") // it has the users of broker 1
		for _, id := range []int32{1, 2} {
			_, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), asBob(id, "wrong"))
			if err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
				c.Errorf("broker %d cannot verify the password, and returns %v; want a closed connection", id, err)
			}
		}
		listed := c.inBackground(func(ctx context.Context) error {
			if _, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, bob); err == nil {
				return errors.New("an authentication with stored credentials has outlasted the start")
			}
			return nil
		})
		c.startHealthy(3)
		listed()
		c.AwaitInSync()
		_, err = kmsg.NewPtrListGroupsRequest().RequestWith(c.Context(), bob)
		c.Must(err)
	})
}

func TestClientsWaitForTheStart(t *testing.T) {
	expectNoResponse := func(c *Cluster) {
		c.Start(1)
		c.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
		defer cancel()
		if r, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.askOnly(1)); err == nil {
			c.Errorf("the broker responds with %+v", r)
		}
	}
	t.Run("outside the image", func(t *testing.T) {
		Run(t, Options{Layout: staticVoters}, func(c *Cluster) {
			c.Stop(1, 2, 3)
			expectNoResponse(c)
		})
	})
	t.Run("single broker that waits for ZooKeeper", func(t *testing.T) {
		layout := func(*Cluster, int32) []string { return []string{"zookeeper.connect=" + zooKeeperAddress} }
		Run(t, inImage(Options{Nodes: 1, Layout: layout}), func(c *Cluster) {
			c.Stop(1)
			c.Wipe(1)
			expectNoResponse(c)
		})
	})
}
