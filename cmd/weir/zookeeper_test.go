//go:build unix

package main

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/doctor"
	"weir/cmd/weir/internal/tools"
	"weir/internal/net/zookeeper"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
)

// compat-tests/zookeeper has the tests with a real ZooKeeper.
func TestBrokerWithStandIn(t *testing.T) {
	t.Parallel()
	ctx := testwait.Context(t)
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	go func() { _ = zookeeper.ServeStandIn(l) }() // until the listener is closed
	connect, inner, outer := l.Addr().String(), testport.FreeAddress(t), testport.FreeAddress(t)
	brokertest.Start(t, brokertest.Set("zookeeper.connect", connect), brokertest.Set("zookeeper.connection.timeout.ms", "3600000"),
		brokertest.Set("default.replication.factor", "3"), brokertest.Set("listeners", "PLAINTEXT://"+inner+",HOST://"+outer),
		brokertest.Set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT"))
	c := must(kgo.NewClient(kgo.SeedBrokers(inner, outer)))
	defer c.Close()

	testwait.Condition(t, "the doctor reports that the broker is alone", func() bool {
		_, out, _ := output(nil, "doctor", "--json", "--timeout", "1m", inner)
		return strings.Count(out, `"cause"`) == 1 && strings.Contains(out, string(doctor.ClusterSplit)) && strings.Contains(out, "stand-in")
	})

	quiet := tools.Streams{Err: io.Discard}
	inContainer := []string{"WEIR_CONTAINER=true", "KAFKA_LISTENERS=PLAINTEXT://" + inner, "KAFKA_ZOOKEEPER_CONNECT=" + connect + "/kafka"}
	for _, option := range []string{"--zookeeper " + connect, "--authorizer-properties zookeeper.connect=" + connect + "/kafka"} {
		if got, err := replaceZooKeeper(ctx, tools.Command{}, inContainer, strings.Fields(option), quiet); strings.Join(got, " ") != "--bootstrap-server "+inner {
			t.Errorf("%s beside the broker: %v, %v", option, got, err)
		}
		if _, err := replaceZooKeeper(ctx, tools.Command{}, nil, strings.Fields(option), quiet); !strings.Contains(fmt.Sprint(err), "--bootstrap-server") {
			t.Errorf("%s elsewhere: %v", option, err)
		}
	}

	for _, step := range [][2]string{
		{"kafka-topics --create --topic t --partition 1 --replication-factor 1 --force --config retention.ms=7", "Created"},
		{"kafka-topics --alter --topic=t --partitions 2 --config cleanup.policy=compact,delete --delete-config retention.ms", "Completed"},
		{"kafka-topics --describe --topic t", "PartitionCount: 2"},
		{"kafka-configs --describe --topic t", "cleanup.policy=compact,delete"},
		{"kafka-configs --alter --user u --add-config SCRAM-SHA-256=[password=p],SCRAM-SHA-512=[password=p],producer_byte_rate=9", "Completed"},
		{"kafka-configs --describe --user u", "SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512"},
	} {
		var out strings.Builder
		line := strings.Fields(step[0] + " --bootstrap-server " + inner)
		tool, _ := tools.Find(line[0])
		code := tool.RunViaZooKeeper(ctx, line[1:], tools.Streams{Out: &out, Err: t.Output()})
		if code != 0 || !strings.Contains(out.String(), step[1]) || strings.Contains(out.String(), "retention.ms=7") {
			t.Errorf("%s: exit code %d\n%s", step[0], code, &out)
		}
	}

	admin := kadm.NewClient(must(kgo.NewClient(kgo.SeedBrokers(inner))))
	defer admin.Close()
	for value, isValid := range map[string]bool{
		"PLAINTEXT://" + inner + ",HOST://127.0.0.1:7": true, "PLAINTEXT://127.0.0.1:7": false, "OTHER://127.0.0.1:7": false, "HOST://0.0.0.0:7": false,
	} {
		r := must(admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "advertised.listeners", Value: &value}}, 1))[0]
		if (r.Err == nil) != isValid {
			t.Fatalf("advertised.listeners=%s: %v %s", value, r.Err, r.ErrMessage)
		}
	}
	testwait.Condition(t, "the broker advertises the altered port", func() bool {
		return must(kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[1])).Brokers[0].Port == 7
	})
}
