package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// elsewhere lists the dynamic broker settings that are not defaults of topic settings, and the test
// that changes each of them.
var elsewhere = map[string]string{
	"findings.muted":                                   "TestFindingsObeyACLsAndTheMuteSetting in broker/brokertest",
	"cluster.balance":                                  "controller.TestBalanceSettingsApplyAtOnce",
	"cluster.balance.cancel.pause.ms":                  "controller.TestBalanceSettingsApplyAtOnce",
	"cluster.balance.dead.broker.ms":                   "controller.TestBalanceSettingsApplyAtOnce",
	"cluster.balance.interval.ms":                      "controller.TestBalanceSettingsApplyAtOnce",
	"cluster.balance.max.disk.percent":                 "controller.TestRepairStopsAtTheDiskLimit",
	"cluster.balance.stable.ms":                        "controller.TestBalanceSettingsApplyAtOnce",
	"cluster.balance.rate":                             "commands.TestInterruptedRemoval",
	"auto.create.topics.override":                      "rpk.TestAutoCreation",
	"branch.follow":                                    "broker/internal/remote/mirror TestMoveUnderLoad",
	"cordoned.log.dirs":                                "TestCordonedDirs",
	"errors.deadletterqueue.auto.create.topics.enable": "broker TestDeadLetters",
	"errors.deadletterqueue.topic.name.prefix":         "broker TestDeadLetters",
	"follower.fetch.last.tiered.offset.enable":         "TestFollowerBeginsBehindUploadedRecords",
	"follower.replication.throttled.rate":              "TestThrottled",
	"group.consumer.assignment.interval.ms":            "broker/internal/request/coordinators TestGroupSettingsAreDynamic",
	"group.share.assignment.interval.ms":               "broker/internal/request/coordinators TestIntervalsOfGroupTypesAreDynamic",
	"group.streams.assignment.interval.ms":             "broker/internal/request/coordinators TestIntervalsOfGroupTypesAreDynamic",
	"leader.replication.throttled.rate":                "TestThrottled",
	"listener.security.protocol.map":                   "broker: protocols of listeners stay as they are until the next start",
	"listeners":                                        "broker TestMessageSizeIsDynamic: refused",
	"log.cleaner.backoff.ms":                           "TestCleanerIsDynamic",
	"log.cleaner.dedupe.buffer.size":                   "TestCleanerIsDynamic",
	"log.cleaner.io.buffer.load.factor":                "TestCleanerIsDynamic",
	"log.cleaner.io.buffer.size":                       "TestCleanerIsDynamic",
	"log.cleaner.io.max.bytes.per.second":              "TestCleanerIsDynamic",
	"log.cleaner.threads":                              "TestCleanerIsDynamic",
	"max.connection.creation.rate":                     "broker TestCreationRate",
	"max.connections":                                  "broker TestFewerConnections",
	"max.connections.per.ip":                           "broker TestConnectionLimitsAreDynamic",
	"max.connections.per.ip.overrides":                 "broker TestConnectionLimitsAreDynamic",
	"num.replica.fetchers":                             "TestFetchersAreDynamic",
	"producer.id.expiration.ms":                        "TestProducerExpiryIsDynamic",
	"remote.fetch.max.wait.ms":                         "broker/internal/request/api TestFetchOfRecordsElsewhere",
	"remote.list.offsets.request.timeout.ms":           "broker/internal/request/api TestListOffsetsElsewhere",
	"remote.log.manager.copier.thread.pool.size":       "broker/internal/remote/tier TestLimitsAreDynamic",
	"remote.log.manager.copy.max.bytes.per.second":     "broker/internal/remote/tier TestLimitsAreDynamic",
	"remote.log.manager.fetch.max.bytes.per.second":    "broker/internal/remote/tier TestLimitsAreDynamic",
	"remote.log.reader.threads":                        "broker/internal/remote/tier TestLimitsAreDynamic",
	"replica.alter.log.dirs.io.max.bytes.per.second":   "TestMoveIsThrottled",
	"sasl.enabled.mechanisms":                          "broker/internal/request/login TestSASLSettingsAreDynamic",
	"sasl.jaas.config":                                 "broker/internal/request/login TestSASLSettingsAreDynamic",
	"sasl.kerberos.principal.to.local.rules":           "broker/internal/request/login TestKerberosSettingsAreDynamic",
	"sasl.kerberos.service.name":                       "broker: connections to other nodes keep the value of the start",
	"sasl.login.refresh.buffer.seconds":                "broker: connections to other nodes keep the value of the start",
	"sasl.login.refresh.min.period.seconds":            "broker: connections to other nodes keep the value of the start",
	"sasl.login.refresh.window.factor":                 "broker: connections to other nodes keep the value of the start",
	"sasl.login.refresh.window.jitter":                 "broker: connections to other nodes keep the value of the start",
	"sasl.mechanism.inter.broker.protocol":             "broker: connections to other nodes keep the value of the start",
	"ssl.cipher.suites":                                "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.client.auth":                                  "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.enabled.protocols":                            "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.endpoint.identification.algorithm":            "broker: connections to other nodes keep the value of the start",
	"ssl.key.password":                                 "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.keystore.certificate.chain":                   "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.keystore.key":                                 "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.keystore.location":                            "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.keystore.password":                            "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.keystore.type":                                "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.protocol":                                     "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.truststore.certificates":                      "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.truststore.location":                          "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.truststore.password":                          "broker/internal/request/login TestTLSSettingsAreDynamic",
	"ssl.truststore.type":                              "broker/internal/request/login TestTLSSettingsAreDynamic",
	"transaction.partition.verification.enable":        "broker TestVerificationIsDynamic",
}

// TestInheritedSettingsAreDynamic changes every dynamic broker setting that is the default of a
// topic setting. A loaded partition must apply the change at once. A topic's value has precedence
// over the broker's, the broker's over the cluster's, and the cluster's over the static one.
func TestInheritedSettingsAreDynamic(t *testing.T) {
	b := newBed(t, 1)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	b.ok(id, 1)
	inForce := func() config.Topic { return *b.m.replicas.get(id).topic.cfg }
	change := func(resourceType int8, name, key string, value *string) {
		b.change(&controller.ConfigRecord{ResourceType: resourceType, ResourceName: name, Name: key, Value: value})
	}
	seen := map[string]bool{}
	before := inForce()
	for _, s := range config.Settings(config.TopicScope) {
		if !s.Honoured || len(s.Synonyms) == 0 {
			continue
		}
		key := s.Synonyms[0].Name
		seen[key] = true
		if config.Lookup(config.BrokerScope, key).Update != config.ClusterWide {
			t.Errorf("%s cannot be changed for the whole cluster", key)
		}
		values := othersOf(s)
		want := make([]config.Topic, len(values))
		for i, v := range values {
			want[i] = *before.With(map[string]string{s.Name: v})
		}
		for i, step := range []struct {
			resourceType int8
			name, key    string
			value        *string
			want         config.Topic
		}{
			{controller.BrokerConfig, "", key, &values[0], want[0]},
			{controller.BrokerConfig, "1", key, &values[1], want[1]},
			{controller.BrokerConfig, "2", key, &values[0], want[1]}, // of another broker
			{controller.TopicConfig, "t", s.Name, &values[0], want[0]},
			{controller.TopicConfig, "t", s.Name, nil, want[1]},
			{controller.BrokerConfig, "1", key, nil, want[0]},
			{controller.BrokerConfig, "", key, nil, before},
		} {
			change(step.resourceType, step.name, step.key, step.value)
			if got := inForce(); got != step.want {
				t.Errorf("%s, step %d: got %+v, want %+v", key, i, got, step.want)
			}
		}
		if want[0] == before || want[1] == want[0] {
			t.Errorf("a change of %s has no effect on a partition", s.Name)
		}
	}
	for _, s := range config.Settings(config.BrokerScope) {
		if s.Honoured && s.Update != config.ReadOnly && !seen[s.Name] && elsewhere[s.Name] == "" {
			t.Errorf("%s is dynamic: test that a change applies at once, and add the test to elsewhere", s.Name)
		}
	}
}

// othersOf returns two valid values of a setting that differ from its default. A setting with only
// two values returns the default second.
func othersOf(s *config.Setting) []string {
	var found []string
	for _, v := range []string{"true", "false", "compact", "compact,delete", "gzip", "zstd", "LogAppendTime", "CreateTime", "5", "6", "2000000", "3000000", "0.25", "0.75"} {
		if s.Check(v) == "" && v != s.Default {
			found = append(found, v)
		}
	}
	if len(found) == 1 { // the setting has only two values
		found = append(found, s.Default)
	}
	return found[:2]
}

// TestProducerExpiryIsDynamic checks that producers expire after the current value of
// producer.id.expiration.ms, not the one at the time of their last batch.
func TestProducerExpiryIsDynamic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "producer.id.expiration.ms=86400000")
		defer b.close()
		ids := []partition.ID{{Topic: b.topic("a", one, 0)}, {Topic: b.topic("b", one, 0)}}
		for i, id := range ids {
			w := record.Builder{LeaderEpoch: -1, ProducerID: int64(7 + i), HasProducer: true}
			w.Add(b.nowMs(), nil, []byte("x"))
			wantCode(t, "append", b.append(id, 1, w.Bytes()).Code, protocol.None)
		}
		known := func() (n int) {
			b.m.expireProducers()
			for _, id := range ids {
				r := b.m.replicas.get(id)
				r.mu.Lock()
				n += r.p.Producers()
				r.mu.Unlock()
			}
			return n
		}
		time.Sleep(time.Hour)
		if n := known(); n != 2 {
			t.Fatalf("%d producers after an hour, want 2", n)
		}
		minute := "60000"
		b.change(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, ResourceName: "2", Name: "producer.id.expiration.ms", Value: &minute})
		if n := known(); n != 2 {
			t.Fatalf("%d producers after a change for another broker, want 2", n)
		}
		b.change(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: "producer.id.expiration.ms", Value: &minute})
		if n := known(); n != 0 {
			t.Fatalf("%d producers after producer.id.expiration.ms was set to a minute, want 0", n)
		}
	})
}

// A producer that sends old records is not forgotten while followers are checked. Otherwise the
// leader would append a batch twice that the producer sends again.
func TestOldRecordsAreNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "replica.lag.time.max.ms=30000")
		defer b.close()
		id := partition.ID{Topic: b.topic("t", []int32{1, 2}, 0)}
		w := record.Builder{LeaderEpoch: -1, ProducerID: 7, HasProducer: true}
		w.Add(b.nowMs()-48*time.Hour.Milliseconds(), nil, []byte("x"))
		first := b.append(id, 1, w.Bytes())
		wantCode(t, "append", first.Code, protocol.None)
		time.Sleep(time.Minute)
		if again := b.append(id, 1, w.Bytes()); again.Code != protocol.None || again.BaseOffset != first.BaseOffset {
			t.Errorf("the repeated batch got %v and offset %d, want offset %d", again.Code, again.BaseOffset, first.BaseOffset)
		}
	})
}
