package compose

import (
	"slices"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
)

// layout is a cluster of a file in deploy/examples.
type layout struct {
	name, file  string
	omitted     []string
	edit        func(*project)
	controllers []string // dedicated ones
	brokers     []string
	voters      int
	seed        string // the first broker's published address
	port        int    // of the brokers, for other containers
}

const (
	firstBroker = "localhost:29092"

	// Apache's examples keep their logs in the container.
	logsWithoutVolume = "/tmp/kraft-combined-logs"
)

var (
	oneNode  = layout{name: "one node", file: "one-broker.yaml", brokers: []string{"broker"}, voters: 1, seed: "localhost:9092", port: 9092}
	combined = layout{
		name: "combined nodes", file: "three-brokers.yaml",
		brokers: []string{"kafka-1", "kafka-2", "kafka-3"}, voters: 3, seed: firstBroker, port: 19092,
	}
	dedicated = layout{
		name: "dedicated controllers", file: "controllers.yaml", controllers: []string{"controller-1", "controller-2", "controller-3"},
		brokers: []string{"broker-1", "broker-2"}, voters: 3, seed: firstBroker, port: 19092,
	}
	threeWithZooKeeper = layout{
		name: "ZooKeeper with three brokers", file: "zookeeper-cluster.yaml", omitted: []string{"init-topics", "schema-registry", "rest-proxy"},
		brokers: []string{"kafka-1", "kafka-2", "kafka-3"}, voters: 3, seed: firstBroker, port: 9092,
	}
	twoWithZooKeeper = layout{
		name: "ZooKeeper with two brokers", file: "zookeeper-cluster.yaml", omitted: []string{"kafka-3", "init-topics", "schema-registry", "rest-proxy"},
		brokers: []string{"kafka-1", "kafka-2"}, voters: 1, seed: firstBroker, port: 9092,
		edit: func(p *project) {
			p.setVariable("KAFKA_DEFAULT_REPLICATION_FACTOR", "2", "kafka-1", "kafka-2")
			p.setVariable("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "2", "kafka-1", "kafka-2")
		},
	}
	redpanda = layout{
		name: "Redpanda", file: "redpanda-cluster.yaml",
		brokers: []string{"redpanda-1", "redpanda-2", "redpanda-3"}, voters: 3, seed: firstBroker, port: 9092,
	}
)

// After "docker compose up -d" has replaced nodes by empty ones, the cluster serves what the others have, without a
// command, a restart or a variable of Weir.
func TestRecreateWithoutVolumes(t *testing.T) {
	t.Run(oneNode.name, func(t *testing.T) {
		h := newHistory(t, oneNode)
		h.unmount("broker")
		h.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, "broker")
		h.up()
		h.fill()
		h.setVariable("KAFKA_NUM_PARTITIONS", "4", "broker")
		h.up()
		h.fill()
	})

	// The recreated majority starts first, and a client uses its new cluster. That yields to the old one.
	t.Run(combined.name, func(t *testing.T) {
		h := newHistory(t, combined)
		h.unmount(h.brokers...)
		h.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, h.brokers...)
		h.up()
		h.fill()
		h.compose("stop")
		emptied := h.brokers[:2]
		h.setVariable("KAFKA_NUM_PARTITIONS", "4", emptied...)
		h.up(emptied...)
		h.awaitCluster(2, false)
		h.createTopic("interim", 1, 2)
		h.up()
		lost := h.forget(emptied...)
		h.check()
		h.wantReports(reports{lost: lost, recoveries: 1, setAside: emptied})
	})

	t.Run(dedicated.name, func(t *testing.T) {
		h := newHistory(t, dedicated)
		h.unmount(h.nodes()...)
		h.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, h.nodes()...)
		h.setVariable("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1", h.brokers...)
		h.publish("broker-1", "8081", 8081)
		h.publish("broker-2", "18081", 8081)
		h.publish("broker-1", "8082", 8082)
		h.up()
		h.fill()
		h.createTopic(postedTopic, 1, 1)
		h.useServices("first")

		h.setVariable("KAFKA_NUM_PARTITIONS", "4", h.brokers...)
		h.up()
		lost := h.forget(h.brokers...)
		h.check()
		h.wantReports(reports{lost: lost})
		h.useServices("second")

		brokers := h.process("broker-1") + h.process("broker-2")
		h.setVariable("KAFKA_NUM_PARTITIONS", "4", h.controllers...)
		h.up()
		h.check()
		h.wantReports(reports{lost: lost, recoveries: 1, emptied: h.controllers})
		h.useServices("third", "second")
		if now := h.process("broker-1") + h.process("broker-2"); now != brokers {
			t.Errorf("the brokers have restarted:\n%s%s", brokers, now)
		}
	})

	// These use the image's anonymous volume. First a minority is recreated, and then a majority.
	for _, l := range []layout{threeWithZooKeeper, twoWithZooKeeper, redpanda} {
		t.Run(l.name, func(t *testing.T) {
			h := newHistory(t, l)
			h.unmount(h.brokers...)
			h.up()
			h.fill()
			majority := h.majority()
			minority := slices.DeleteFunc(slices.Clone(h.brokers), func(name string) bool { return slices.Contains(majority, name) })
			h.renew(minority...)
			lost := h.forget(minority...)
			h.check()
			h.wantReports(reports{lost: lost, emptied: minority})

			h.majority() // the recreated node is a voter again, if it was one
			h.renew(majority...)
			lost += h.forget(majority...)
			h.check()
			h.wantReports(reports{lost: lost, recoveries: 1, emptied: h.brokers})
		})
	}

	// The second node starts when its only seed is already waiting for the old cluster.
	t.Run("Redpanda with a late node", func(t *testing.T) {
		h := newHistory(t, redpanda)
		h.unmount(h.brokers...)
		h.up()
		h.fill()
		emptied := h.majority()
		h.compose(append([]string{"rm", "--stop", "--force", "--volumes"}, emptied...)...)
		h.up(emptied[0])
		h.awaitLog(`It waits for nodes \[\d+\], which may have the newest data: start them`, emptied[0])
		h.up()
		lost := h.forget(emptied...)
		h.check()
		h.wantReports(reports{lost: lost, recoveries: 1, emptied: emptied})
	})
}

// A cluster waits for named volumes, until they return or the logged remedy gives them up.
func TestRecreateWithVolumes(t *testing.T) {
	// No other node remembers the volume, so there is nothing to wait for.
	t.Run(oneNode.name, func(t *testing.T) {
		h := newHistory(t, oneNode)
		h.up()
		h.fill()
		undo := h.unmount("broker")
		h.up()
		h.awaitCluster(1, false)
		h.createTopic("interim", 1, 1)
		undo()
		h.up()
		h.check()
		h.wantReports(reports{})
		h.down("--volumes")
		h.up()
		h.fill()
	})

	for _, l := range []layout{combined, dedicated, threeWithZooKeeper, twoWithZooKeeper, redpanda} {
		t.Run(l.name, func(t *testing.T) {
			h := newHistory(t, l)
			h.up()
			h.fill()
			majority := h.majority()

			undo := h.unmount(majority...)
			h.up()
			h.awaitQuorumRemedy(majority...)
			undo()
			h.up()
			h.check()
			h.wantReports(reports{})

			h.removeVolumes(majority...)
			h.up()
			follow := h.awaitQuorumRemedy(majority...)
			follow()
			lost := h.forget(majority...)
			h.check()
			h.wantReports(reports{lost: lost, recoveries: 1, emptied: majority})

			// The variable stays. It gives up neither the new volumes, nor anything of the next cluster.
			h.majority()
			undo = h.unmount(majority...)
			h.up()
			h.awaitQuorumRemedy(majority...)
			undo()
			h.down()
			h.up()
			h.check()
			h.down("--volumes")
			h.up()
			h.fill()
		})
	}
}

// Many files give only the brokers volumes. The controllers then recover from the brokers' metadata after each "down".
func TestOnlyBrokersHaveVolumes(t *testing.T) {
	h := newHistory(t, dedicated)
	h.unmount(h.controllers...)
	h.up()
	h.fill()
	h.down()
	h.up()
	h.check()
	h.wantReports(reports{recoveries: 1, emptied: h.controllers})

	h.removeVolumes("broker-2")
	h.up()
	follow := h.awaitPartitionRemedy("broker-2")
	follow()
	lost := h.forget("broker-2")
	h.check()
	h.down()
	h.up()
	h.check()
	h.wantReports(reports{lost: lost, recoveries: 2, emptied: h.controllers})
}

// Compose passes an anonymous volume on to the next container. If log.dirs has changed, the data is unused but not lost.
func TestChangedLogDirs(t *testing.T) {
	h := newHistory(t, dedicated)
	h.unmount(h.nodes()...)
	h.up()
	h.fill()

	h.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, "broker-2")
	h.up()
	h.awaitPartitionRemedy("broker-2")
	delete(h.Services["broker-2"].Environment, "KAFKA_LOG_DIRS")
	h.up()
	h.check()

	h.setVariable("KAFKA_LOG_DIRS", logsWithoutVolume, h.controllers...)
	h.up()
	h.awaitQuorumRemedy(h.controllers...)
	for _, name := range h.controllers {
		delete(h.Services[name].Environment, "KAFKA_LOG_DIRS")
	}
	h.up()
	h.check()
	h.wantReports(reports{})
}

// Each broker starts when the one before is healthy. At the second "up", the first one must become healthy without a quorum.
func TestHealthChain(t *testing.T) {
	h := newHistory(t, threeWithZooKeeper)
	previous := types.DependsOnConfig{zooKeeperService: {Condition: types.ServiceConditionStarted, Required: true}}
	for _, name := range h.brokers {
		s := h.Services[name]
		s.DependsOn, s.HealthCheck = previous, &types.HealthCheckConfig{
			Test:     []string{"CMD", "kafka-topics", "--bootstrap-server", h.inside(name), "--list"},
			Interval: new(types.Duration(time.Second)), Retries: new(uint64(60)),
		}
		h.Services[name] = s
		previous = types.DependsOnConfig{name: {Condition: types.ServiceConditionHealthy, Required: true}}
	}
	// It waits only for the first broker, so that it meets one without a quorum.
	const initService = "init"
	start := func(topic string) {
		t.Helper()
		s := types.ServiceConfig{Name: initService}
		s.Image, s.DependsOn = testImage, h.Services["kafka-2"].DependsOn
		s.Command = []string{"bash", "-ec", "for topic in first " + topic + "; do kafka-topics --bootstrap-server " + h.inside("kafka-1") +
			" --create --if-not-exists --topic $$topic --replication-factor 1; done"}
		h.Services[initService] = s
		h.up()
		if code := h.docker("wait", h.compose("ps", "--all", "--quiet", initService)); code != "0\n" {
			t.Fatalf("the init container has exited with code %s", code)
		}
		h.awaitOutput(`(?m)^`+topic+`$`, "exec", "-T", "kafka-3", "kafka-topics", "--bootstrap-server", h.inside("kafka-3"), "--list")
	}
	start("first")
	h.fill()
	h.majority()
	h.down()
	start("second")
	h.check()
	h.wantReports(reports{})
}
