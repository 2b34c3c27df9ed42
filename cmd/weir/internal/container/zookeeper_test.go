package container

import (
	"slices"
	"strings"
	"testing"
)

// Health checks for older images ask ZooKeeper. The broker of the container answers instead.
func TestZooKeeperOptionBecomesLocalBroker(t *testing.T) {
	for _, test := range []struct{ environ, args, want string }{
		{variable, "--list --zookeeper zookeeper:2181", "--list --bootstrap-server localhost:9092"},
		{variable, "--zookeeper=zk:2181/kafka --list", "--bootstrap-server localhost:9092 --list"},
		{variable + " KAFKA_LISTENERS=CONTROLLER://:9093,PLAINTEXT://kafka:29092", "--list --zookeeper zk:2181", "--list --bootstrap-server kafka:29092"},
		{variable, "--list --zookeeper", "--list --bootstrap-server localhost:9092"},
		{variable, "--list --bootstrap-server kafka:9092", "--list --bootstrap-server kafka:9092"},
		{variable + " KAFKA_LISTENERS=SASL_PLAINTEXT://:9092", "--list --zookeeper zk:2181", "--list --zookeeper zk:2181"},
		{"HOME=/", "--list --zookeeper zk:2181", "--list --zookeeper zk:2181"},
	} {
		got := strings.Fields(test.args)
		_, replace := ZooKeeperOption(got)
		if server, _ := LocalBroker(strings.Fields(test.environ)); replace != nil && server != "" {
			got = replace(server)
		}
		if !slices.Equal(got, strings.Fields(test.want)) {
			t.Errorf("%s, %s: got %q, want %s", test.environ, test.args, got, test.want)
		}
	}
}
