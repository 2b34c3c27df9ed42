package container

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"weir/config"
)

func TestImageDefaults(t *testing.T) {
	const (
		delay   = "group.initial.rebalance.delay.ms"
		timeout = "zookeeper.connection.timeout.ms"
		both    = "PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:19092"
	)
	for _, c := range []struct{ environ, key, want string }{
		{"", delay, "0"},
		{"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=7", delay, "7"},
		{"KAFKA_CFG_NODE_ID=1", delay, ""},
		{"KAFKA_ZOOKEEPER_CONNECT=zk", delay, ""},
		{"ALLOW_PLAINTEXT_LISTENER=yes", "sasl.enabled.mechanisms", bitnamiMechanisms},
		{"KAFKA_CFG_SASL_ENABLED_MECHANISMS=GSSAPI", "sasl.enabled.mechanisms", "GSSAPI"},
		{"KAFKA_ZOOKEEPER_CONNECT=zk", "sasl.enabled.mechanisms", ""},
		{"ZOOKEEPER_CONNECT=zk", "zookeeper.connect", "zk"},

		// A setup that starts gets no fallbacks.
		{"", "process.roles", ""},
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092", "listeners", "PLAINTEXT://0.0.0.0:9092"},
		{"KAFKA_ADVERTISED_LISTENERS=" + both, "listeners", "PLAINTEXT://localhost:29092,CONTROLLER://localhost:29093,PLAINTEXT_HOST://0.0.0.0:9092"},
		{"KAFKA_ADVERTISED_LISTENERS=" + both, "offsets.topic.replication.factor", ""},
		{"KAFKA_LISTENERS=" + both, "advertised.listeners", "PLAINTEXT://localhost:29092,PLAINTEXT_HOST://localhost:9092"},
		{"KAFKA_NODE_ID=2 KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1 KAFKA_LISTENERS=CONTROLLER://b:1," + both, "process.roles", "broker,controller"},

		{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181", timeout, "0"},
		{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181 KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS=5", timeout, "5"},
		{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", timeout, ""},
		{"KAFKA_ZOOKEEPER_CONNECT=zk:2181", timeout, ""},
	} {
		if s, _ := settings(t, strings.Fields(c.environ)...); s.Other(c.key) != c.want {
			t.Errorf("%s: %s is %q, want %q", c.environ, c.key, s.Other(c.key), c.want)
		}
	}
	if _, warnings := settings(t, "KAFKA_LISTENERS="+both); len(warnings) == 0 || !strings.Contains(warnings[0].Text, assumedImage) {
		t.Errorf("the log does not list the fallbacks: %v", warnings)
	}
}

// Fallbacks do not guess the protocol of a listener.
func TestFallbacksKeepErrors(t *testing.T) {
	for _, environ := range []string{
		"KAFKA_LISTENERS=PLAINTEXT://a:1,SECURE://a:2",
		"KAFKA_LISTENERS=PLAINTEXT://a:1,PLAINTEXT_HOST://a:2 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:SSL",
		"KAFKA_CFG_LISTENERS=PLAINTEXT://a:1,PLAINTEXT_HOST://a:2",
	} {
		sources, err := Sources(append(strings.Fields(environ), variable), config.Source{}, config.Source{})
		if err == nil {
			_, _, err = config.Resolve(sources...)
		}
		if err == nil || !strings.Contains(err.Error(), "has none") {
			t.Errorf("%s: got %v", environ, err)
		}
	}
}

func TestRedpandasVolume(t *testing.T) {
	if got := dataDir("23 22 0:22 / /var/lib/redpanda rw"); got != redpandaVolume {
		t.Errorf("the volume is %s", got)
	}
	for _, c := range []struct {
		file         string
		unwritable   error
		dir, warning string
	}{
		{"/data/orders.csv", nil, besideRedpanda, ""},
		{besideRedpanda + "/meta.properties", nil, besideRedpanda, ""},
		{besideRedpanda + "/meta.properties", fs.ErrPermission, besideRedpanda, ""},
		{redpandaVolume + "/kafka/orders/0_1/0-1-v1.log", nil, besideRedpanda, "are not read"},
		{redpandaVolume + "/pid.lock", fs.ErrPermission, ownVolume, "volume's owner"},
		{"/data/kafka-data/orders.csv", nil, besideRedpanda, ""},
		{"/data/wal-checkpoint", nil, ownVolume, "already has data"},
		{"/data/meta.properties", nil, ownVolume, "already has data"},
	} {
		files := fstest.MapFS{c.file[1:]: {}}
		dir, warning := withRedpandas(func(dir string) ([]fs.DirEntry, error) { return files.ReadDir(dir[1:]) },
			func(string) error { return c.unwritable })
		if dir != c.dir || !strings.Contains(warning, c.warning) || (warning == "") != (c.warning == "") {
			t.Errorf("%+v: got %s, %q", c, dir, warning)
		}
	}
}
