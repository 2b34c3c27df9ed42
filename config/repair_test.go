package config

import (
	"fmt"
	"strings"
	"testing"
)

const (
	withZooKeeper  = "zookeeper.connect=z:2181 "
	onlyController = "process.roles=controller controller.listener.names=C listeners=C://:9093 "
	namedRegistry  = "schema.registry.listeners=internal://:8081 "
)

func resolveFields(t *testing.T, sets string) (*Static, []Warning, error) {
	t.Helper()
	source, err := FromSets(strings.Fields(sets))
	if err != nil {
		t.Fatal(err)
	}
	return Resolve(source)
}

func TestStartsWhereKafkaDoes(t *testing.T) {
	for _, c := range []struct{ sets, key, value, warning string }{
		{withZooKeeper + "log.segment.bytes=10000", "log.segment.bytes", "1048576", "is read as 1048576"},
		{withZooKeeper + "metadata.log.segment.bytes=100 num.replica.fetchers=0", "num.replica.fetchers", "1", "is read as 8388608"},
		{onlyController + "log.segment.bytes=10000", "log.segment.bytes", "1048576", "is read as 1048576"},
		{withZooKeeper + "log.dirs=/a, log.dir=", "log.dirs", "/a", "is ignored"},
		{withZooKeeper + "sasl.enabled.mechanisms=PLAIN,", "sasl.enabled.mechanisms", "PLAIN", "is read as"},
		{"controller.quorum.voters=1@C://h:1", "controller.quorum.voters", "1@h:1", "is read as"},
		{"controller.quorum.voters=1@:1", "controller.quorum.voters", "1@localhost:1", "is read as"},
		{"controller.quorum.bootstrap.servers=C://h:1", "controller.quorum.bootstrap.servers", "h:1", "is read as"},
		{"listener.name.other.ssl.client.auth=yes", "listener.name.other.ssl.client.auth", "", "is ignored"},
		{withZooKeeper + "remote.log.manager.copier.thread.pool.size=-1", "remote.log.manager.copier.thread.pool.size", "", "is ignored"},
		{withZooKeeper + "process.roles= controller.listener.names= node.id=-1", "node.id", "", "is ignored"},
		{withZooKeeper + "security.inter.broker.protocol=plaintext compression.type=GZIP", "security.inter.broker.protocol", "PLAINTEXT", "is read as"},

		{withZooKeeper + "host.name=h port=1 advertised.host.name=a", "listeners", "", "ignored"},
		{withZooKeeper + "listeners=PLAINTEXT://:1 advertised.host.name=a", "advertised.listeners", "", "ignored"},
		{withZooKeeper + "listeners=PLAINTEXT://0.0.0.0:1 advertised.host.name=a advertised.port=2", "advertised.listeners", "PLAINTEXT://a:2", "obsolete"},
		{withZooKeeper + "listeners=PLAINTEXT://h:1 port=2 advertised.host.name=a", "advertised.listeners", "", "ignored"},
		{withZooKeeper + "port=tcp://10.0.0.1:9092 advertised.host.name=a", "listeners", "", "ignored"},
		{"port=9095", "listeners", "", "ignored"},

		{"listeners=PLAINTEXT://[::]:1", "", "", "machine's name"},
		{"listeners=PLAINTEXT://0.0.0.0:1,SSL://0.0.0.0:2 advertised.listeners=PLAINTEXT://h:1", "", "", "listener SSL"},
		{onlyController + "advertised.listeners=PLAINTEXT://h:1 inter.broker.listener.name=C", "", "", ""},

		{namedRegistry + "schema.registry.listener.protocol.map=INTERNAL:https", "schema.registry.listeners", "https://:8081", ""},
		{namedRegistry, "schema.registry.listeners", "", "has no protocol"},
		{namedRegistry + "schema.registry.listener.protocol.map=internal:http schema.registry.listener.name.internal.authentication.method=BASIC",
			"schema.registry.listeners", "", "configs of its own"},
	} {
		s, warnings, err := resolveFields(t, c.sets)
		if err != nil || s.Other(c.key) != c.value || !strings.Contains(fmt.Sprint(warnings), c.warning) {
			t.Errorf("%s: %s=%s, warnings %q, error %v", c.sets, c.key, s.Other(c.key), warnings, err)
		}
	}
}

func TestValuesThatAreNotRepaired(t *testing.T) {
	for _, sets := range []string{
		withZooKeeper + "log.segment.bytes=13", withZooKeeper + "log.dirs=,", withZooKeeper + "log.dir=", withZooKeeper + "ssl.cipher.suites=,",
		"process.roles=",
		"listeners=SSL://h:1 listener.name.ssl.ssl.client.auth=yes",
		"listeners=PLAINTEXT://0.0.0.0:1,SSL://0.0.0.0:2 advertised.listeners=SSL://h:2",
		"listeners=PLAINTEXT://h:1,SSL://0.0.0.0:2 advertised.listeners=PLAINTEXT://h:1,SSL://0.0.0.0:2",
	} {
		if _, _, err := resolveFields(t, sets); err == nil {
			t.Errorf("%s: no error", sets)
		}
	}
}
