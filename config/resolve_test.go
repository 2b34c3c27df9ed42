package config

import (
	"slices"
	"strings"
	"testing"

	"time"
	"weir/internal/text/spelling"
)

// A node that knows of other nodes but has no process.roles does not start.
func TestOtherNodesWithoutRoles(t *testing.T) {
	const voters, servers = "controller.quorum.voters=1@a:9093,2@b:9093", "controller.quorum.bootstrap.servers=a:9093,b:9093"
	for _, test := range []struct {
		sets string
		want string // the beginning of the error
	}{
		{voters, voters + ": must be used together with process.roles, for example process.roles=broker,controller"},
		{servers, servers + ": must be used together with process.roles"},
		{"node.id=2 controller.quorum.voters=1@a:9093", "controller.quorum.voters=1@a:9093: must be used together with process.roles"},
		{"controller.quorum.voters=1@a:9093", ""},
		{"controller.quorum.bootstrap.servers=a:9093", ""}, // the broker checks it
		{servers + " cluster.join=a:9092", ""},
		{voters + " process.roles=broker,controller node.id=1 controller.listener.names=CONTROLLER listeners=PLAINTEXT://:9092,CONTROLLER://:9093", ""},
	} {
		source, err := FromSets(strings.Fields(test.sets))
		if err != nil {
			t.Fatal(err)
		}
		_, warnings, err := Resolve(source)
		if len(warnings) > 0 || (err != nil) != (test.want != "") || err != nil && !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%s: %v, %v", test.sets, err, warnings)
		}
	}
}

func TestPrecedence(t *testing.T) {
	file, err := FromProperties("server.properties", []byte("# a comment\nnum.partitions=2\nlog.dirs = /a, /b ,/a\nmessage.max.bytes: 7\n"+
		"log.retention.ms=1\nlog.retention.ms=2\nbroker.rack=caf\\u00e9 ${HOME}\nmax.connections.per.ip.overrides=1.1.1.1:1,\\\n   2.2.2.2:1\n"))
	if err != nil {
		t.Fatal(err)
	}
	env, _ := FromEnv([]string{"KAFKA_NUM_PARTITIONS=3", "KAFKA_MESSAGE_MAX_BYTES=8"}, nil)
	sets, _ := FromSets([]string{"num.partitions=4", "num.partitions = 5 "})
	s, warnings, err := Resolve(file, env, sets)
	if err != nil || len(warnings) != 0 {
		t.Fatal(err, warnings)
	}
	for _, test := range []struct{ name, value, origin string }{
		{"num.partitions", "5", "--set"},
		{"message.max.bytes", "8", "KAFKA_MESSAGE_MAX_BYTES"},
		{"log.retention.ms", "2", "server.properties"},
		{"broker.rack", "café ${HOME}", "server.properties"},
		{"max.connections.per.ip.overrides", "1.1.1.1:1,2.2.2.2:1", "server.properties"},
		{"log.segment.bytes", "1073741824", "default"},
		{"node.id", "1", "default"},
	} {
		if s.String(test.name) != test.value || s.Origin(test.name) != test.origin {
			t.Errorf("%s: %q from %s, want %q from %s", test.name, s.String(test.name), s.Origin(test.name), test.value, test.origin)
		}
	}
	if dirs := s.LogDirs(); !slices.Equal(dirs, []string{"/a", "/b"}) || s.MetadataLogDir() != "/a" {
		t.Errorf("log.dirs: %q, metadata in %s", dirs, s.MetadataLogDir())
	}
	if s.Int("num.partitions") != 5 || s.Int64("log.retention.ms") != 2 || !s.Bool("auto.create.topics.enable") || s.Float("log.cleaner.min.cleanable.ratio") != 0.5 {
		t.Error("typed getters")
	}
	if s.Has("log.retention.minutes") || !s.Has("log.retention.hours") || s.IsSet("log.retention.hours") || !s.IsSet("log.dirs") {
		t.Error("Has and IsSet")
	}
}

// A huge number means never. It must not become a short or negative duration.
func TestDurations(t *testing.T) {
	s := resolve(t, "log.retention.check.interval.ms=9223372036854775807", "leader.imbalance.check.interval.seconds=9223372036854775807",
		"connections.max.idle.ms=-1", "controller.quota.window.size.seconds=3")
	for name, want := range map[string]time.Duration{
		"log.retention.check.interval.ms": MaxDuration, "leader.imbalance.check.interval.seconds": MaxDuration,
		"connections.max.idle.ms": -time.Millisecond, "controller.quota.window.size.seconds": 3 * time.Second, "request.timeout.ms": 30 * time.Second,
	} {
		if got, layered := s.Duration(name), (&Layers{Static: s}).Duration(name); got != want || layered != want {
			t.Errorf("%s: got %v and %v, want %v", name, got, layered, want)
		}
	}
}

func TestDefaults(t *testing.T) {
	for _, s := range []*Static{nil, resolve(t)} {
		if s.NodeID() != 1 || s.ClusterID() != "" || !slices.Equal(s.LogDirs(), []string{"./data"}) || s.MetadataLogDir() != "./data" {
			t.Errorf("%d %q %q", s.NodeID(), s.ClusterID(), s.LogDirs())
		}
	}
	s := resolve(t, "log.dir=/x", "metadata.log.dir=/m", "cluster.id=ciWo7IWazngRchmPES6q5A==")
	if !slices.Equal(s.LogDirs(), []string{"/x"}) || s.MetadataLogDir() != "/m" || s.ClusterID() != "ciWo7IWazngRchmPES6q5A" {
		t.Errorf("%q %s %s", s.LogDirs(), s.MetadataLogDir(), s.ClusterID())
	}
}

func TestNodeID(t *testing.T) {
	file := func(text string) Source { s, _ := FromProperties("f", []byte(text)); return s }
	tests := []struct {
		file, set string
		id        int32
		wrong     string
	}{
		{"broker.id=4", "", 4, ""},
		{"node.id=4", "", 4, ""},
		{"node.id=4\nbroker.id=4", "", 4, ""},
		{"node.id=4", "broker.id=5", 5, ""},
		{"broker.id=4", "node.id=5", 5, ""},
		{"broker.id=-1", "", 1, ""},
		{"node.id=4\nbroker.id=+4", "", 4, ""},
		{"node.id=4", "node.id=5 broker.id=5", 5, ""},
		{"node.id=4", "node.id=5 node.id=6", 6, ""},
		{"", "node.id=1 broker.id=2", 0, "broker.id=2: must be 1, as node.id says (set by --set)"},
		{"", "node.id=1 broker.id=1 node.id=2", 0, "node.id=2: must be 1, as broker.id says (set by --set)"},
		{"node.id=4\nbroker.id=x", "", 0, "broker.id=x: must be 4, as node.id says (set by f)"},
		{"node.id=4\nbroker.id=5", "", 0, "broker.id=5: must be 4, as node.id says (set by f)"},
		{"broker.id=5\nnode.id=4", "", 0, "node.id=4: must be 5, as broker.id says (set by f)"},
		{"node.id=-1", "", 0, "node.id=-1: must be an integer of at least 0 (set by f)"},
		{"broker.id=-2", "", 0, "broker.id=-2: must be an integer of at least 0 (set by f)"},
		{"node.id=x", "", 0, "node.id=x: must be an integer of at least 0 (set by f)"},
	}
	for _, test := range tests {
		var sets Source
		if test.set != "" {
			sets, _ = FromSets(strings.Fields(test.set))
		}
		s, _, err := Resolve(file(test.file), sets)
		if test.wrong != "" {
			if err == nil || err.Error() != test.wrong {
				t.Errorf("%q: %v, want %s", test.file, err, test.wrong)
			}
			continue
		}
		if err != nil || s.NodeID() != test.id || s.Int("broker.id") != int(test.id) && s.IsSet("broker.id") {
			t.Errorf("%q %q: %v, %v", test.file, test.set, s, err)
		}
	}
}

// The error about a bad value is a single line with the setting, the value, what is allowed and the
// origin. It never contains a password.
func TestBadValues(t *testing.T) {
	tests := []struct{ set, want string }{
		{"log.retention.ms=abc", "log.retention.ms=abc: must be an integer (set by --set)"},
		{"num.partitions=0", "num.partitions=0: must be an integer of at least 1 (set by --set)"},
		{"compression.lz4.level=18", "compression.lz4.level=18: must be an integer from 1 to 17 (set by --set)"},
		{"compression.gzip.level=0", "compression.gzip.level=0: must be -1 or an integer from 1 to 9 (set by --set)"},
		{"schema.registry.url=registry:8081", "schema.registry.url=registry:8081: must be a URL such as http://registry:8081, without a user, or several separated by commas (set by --set)"},
		{"schema.registry.url=https://ada:secret@registry", "schema.registry.url=https://ada:[hidden]@registry: must be a URL such as http://registry:8081, without a user, or several separated by commas (set by --set)"},
		{"compression.type=brotli", "compression.type=brotli: must be one of uncompressed, zstd, lz4, snappy, gzip, producer (set by --set)"},
		{"log.cleanup.policy=shred", "log.cleanup.policy=shred: must be a list of compact, delete, separated by commas (set by --set)"},
		{"log.dirs=", "log.dirs=: must be a list, separated by commas, not empty (set by --set)"},
		{"log.dirs=/a,,/b", "log.dirs=/a,,/b: must be a list, separated by commas, not empty (set by --set)"},
		{"log.cleaner.min.cleanable.ratio=2", "log.cleaner.min.cleanable.ratio=2: must be a number from 0 to 1 (set by --set)"},
		{"auto.create.topics.enable=yes", "auto.create.topics.enable=yes: must be true or false (set by --set)"},
		{"offsets.topic.replication.factor=40000", "offsets.topic.replication.factor=40000: must be an integer of at least 1 (set by --set)"},
		{"remote.log.storage.manager.impl.prefix=", "remote.log.storage.manager.impl.prefix=: must be a non-empty string (set by --set)"},
		{"listener.name.plaintext.max.connections=many", "listener.name.plaintext.max.connections=many: must be an integer of at least 0 (set by --set)"},
		{"controller.quorum.voters=1@host", "controller.quorum.voters=1@host: must be a list of id@host:port, separated by commas (set by --set)"},
		{"cluster.id=a b", "cluster.id=a b: must be printable ASCII without spaces, such as the output of kafka-storage random-uuid (set by --set)"},
		{"log.retention.hours=0", "log.retention.hours=0: must be -1, for no limit, or at least 1 (set by --set)"},
		{"log.roll.ms=0", "log.roll.ms=0: must be at least 1 (set by --set)"},
		{"log.cleaner.dedupe.buffer.size=1048576", "log.cleaner.dedupe.buffer.size=1048576: must be more than 1048576 for each of log.cleaner.threads (set by --set)"},
		{"replica.fetch.wait.max.ms=40000", "replica.fetch.wait.max.ms=40000: must be at most replica.socket.timeout.ms (set by --set)"},
		{"group.consumer.session.timeout.ms=70000", "group.consumer.session.timeout.ms=70000: must be at most group.consumer.max.session.timeout.ms (set by --set)"},
		{"max.connections.per.ip=0", "max.connections.per.ip=0: must be above 0 unless max.connections.per.ip.overrides is set (set by --set)"},
		{"cordoned.log.dirs=/nope", "cordoned.log.dirs=/nope: must be directories of log.dirs (set by --set)"},
	}
	for _, test := range tests {
		source, err := FromSets([]string{test.set})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err = Resolve(source); err == nil || err.Error() != test.want || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s:\nhave %v\nwant %s", test.set, err, test.want)
		}
	}
	if _, err := FromSets([]string{"novalue"}); err == nil || err.Error() != "--set novalue: must be key=value" {
		t.Error(err)
	}
	if _, err := FromProperties("f", []byte("a=\\u00zz")); err == nil || !strings.HasPrefix(err.Error(), "f: ") {
		t.Error(err)
	}
	source, _ := FromSets([]string{"sasl.jaas.config=secret"})
	s, _, _ := Resolve(source)
	for _, v := range s.All() {
		if v.Value == "secret" && !v.Sensitive {
			t.Error("a secret is not marked")
		}
	}
}

func TestUnknownKeys(t *testing.T) {
	source, _ := FromSets([]string{
		"log.retentoin.hours=1", "LOG.RETENTION.HOURS=1", "KAFKA_LOG_RETENTION_HOURS=1", "Retention.ms=1", "num.partition=2", "retention.ms=5", "zzz.qqq.xxx=1", "zookeeper.sync.time.ms=1", "confluent.license.topic=x",
		"listener.name.a.ssl.keystore.location=/k", "listener.name.a.nope=1", "inter.broker.protocol.version=3.9", "listener.name.a.plain.sasl.jaas.config=x",
	})
	_, warnings, err := Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"unknown config KAFKA_LOG_RETENTION_HOURS (set by --set): did you mean log.retention.hours?",
		"unknown config LOG.RETENTION.HOURS (set by --set): did you mean log.retention.hours?",
		"unknown config Retention.ms (set by --set): this is a topic config; the broker config is log.retention.ms",
		"unknown config listener.name.a.nope (set by --set)",
		"unknown config log.retentoin.hours (set by --set): did you mean log.retention.hours?",
		"unknown config num.partition (set by --set): did you mean num.partitions?",
		"unknown config retention.ms (set by --set): this is a topic config; the broker config is log.retention.ms",
		"unknown config zzz.qqq.xxx (set by --set)",
		"ignored configs that only ZooKeeper, the JVM, older versions or Confluent Platform use: " +
			"confluent.license.topic, inter.broker.protocol.version, zookeeper.sync.time.ms",
	}
	var got []string
	for _, w := range warnings {
		got = append(got, w.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("have\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Nearest finds a setting whose name has one typing error.
func TestNearest(t *testing.T) {
	for _, s := range Settings(BrokerScope) {
		if s.Internal {
			continue
		}
		n := len(s.Name) / 2
		for _, typo := range []string{
			s.Name[:n] + s.Name[n+1:], s.Name[:n] + "q" + s.Name[n:], s.Name[:n] + "q" + s.Name[n+1:], s.Name[:n] + s.Name[n+1:n+2] + s.Name[n:n+1] + s.Name[n+2:],
		} {
			if got := Nearest(BrokerScope, typo); got != s.Name && spelling.DistanceWithSwaps(got, typo, 2) > 1 {
				t.Errorf("%s: %q, want %s", typo, got, s.Name)
			}
		}
	}
	if got := Nearest(BrokerScope, "x"); got != "" {
		t.Errorf("x: %q", got)
	}
}

// A file for ZooKeeper, which has no process.roles, gives a node both roles.
func TestZooKeeperFile(t *testing.T) {
	file, _ := FromProperties("server.properties", []byte("broker.id=7\nzookeeper.connect=localhost:2181\nlisteners=PLAINTEXT://:9092\n"+
		"advertised.listeners=PLAINTEXT://localhost:9092\nlog.dirs=/tmp/kafka-logs\nzookeeper.connection.timeout.ms=18000\ngroup.initial.rebalance.delay.ms=0\n"))
	s, warnings, err := Resolve(file)
	if err != nil || s.NodeID() != 7 || len(warnings) != 0 || s.ZooKeeper().Connect != "localhost:2181" || !slices.Equal(s.List("process.roles"), []string{"broker", "controller"}) {
		t.Errorf("%v %v", warnings, err)
	}
}

func TestGettersPanicOnBugs(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a name that the table does not have is no panic")
		}
	}()
	resolve(t).Int("log.retentoin.ms")
}

func TestCanonical(t *testing.T) {
	tests := []struct {
		kind        Type
		value, want string
	}{
		{Double, "1", "1.0"}, {Double, "0.5", "0.5"}, {Double, "1e7", "1.0E7"}, {Double, "12345678.9", "1.23456789E7"}, {Double, "0.0001", "1.0E-4"},
		{Double, "-0.25", "-0.25"}, {Double, "0", "0.0"}, {Double, "1.7976931348623157E308", "1.7976931348623157E308"}, {Double, "Infinity", "Infinity"},
		{Double, "-Infinity", "-Infinity"}, {Double, "NaN", "NaN"},
		{Int, " +5 ", "5"}, {Boolean, "TRUE", "true"}, {List, " a , b,a", "a,b"}, {String, " x ", "x"}, {List, "", ""},
	}
	for _, test := range tests {
		if got := (&Setting{Type: test.kind}).Canonical(test.value); got != test.want {
			t.Errorf("%s %q: %q, want %q", test.kind, test.value, got, test.want)
		}
	}
}

func TestShareReset(t *testing.T) {
	s := Lookup(GroupScope, "share.auto.offset.reset")
	for _, good := range []string{"latest", "earliest", "by_duration:P1D", "by_duration:PT1H30M", "by_duration:P2DT3H4M5.6S", "by_duration:pt0s"} {
		if wrong := s.Check(good); wrong != "" {
			t.Error(good, wrong)
		}
	}
	for _, bad := range []string{"", "none", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:P1DT", "by_duration:1D", "by_duration:PT1M1H", "by_duration:P1.5D", "by_duration:PTH"} {
		if s.Check(bad) == "" {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestEmptyValueUnsetsOptionalChoice(t *testing.T) {
	for key, word := range map[string]string{"rest.authentication.method": "NONE", "logger.audit.level": "WARN"} {
		s, _, err := Resolve(FromMap("file", map[string]string{key: word}), FromMap("--set", map[string]string{key: ""}))
		if err != nil || s.IsSet(key) {
			t.Errorf("%s is not unset: %v", key, err)
		}
	}
	if _, _, err := Resolve(FromMap("file", map[string]string{"log.message.timestamp.type": ""})); err == nil {
		t.Error("an empty value that Kafka rejects was accepted")
	}
}
