package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Types of resources with settings.
const (
	ofTopic         = kmsg.ConfigResourceTypeTopic
	ofBroker        = kmsg.ConfigResourceTypeBroker
	ofBrokerLogger  = kmsg.ConfigResourceTypeBrokerLogger
	ofClientMetrics = kmsg.ConfigResourceTypeClientMetrics
	ofGroup         = kmsg.ConfigResourceTypeGroupConfig
)

func describe(kind kmsg.ConfigResourceType, name string, keys ...string) *kmsg.DescribeConfigsRequest {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: keys}}
	request.IncludeSynonyms = true
	return request
}

type change struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

const (
	set    = kmsg.IncrementalAlterConfigOpSet
	unset  = kmsg.IncrementalAlterConfigOpDelete
	add    = kmsg.IncrementalAlterConfigOpAppend
	remove = kmsg.IncrementalAlterConfigOpSubtract
)

func incremental(kind kmsg.ConfigResourceType, name string, changes ...change) *kmsg.IncrementalAlterConfigsRequest {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, c := range changes {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.name, Op: c.op, Value: c.value})
	}
	request.Resources = append(request.Resources, resource)
	return request
}

func replace(kind kmsg.ConfigResourceType, name string, changes ...change) *kmsg.AlterConfigsRequest {
	request := kmsg.NewPtrAlterConfigsRequest()
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, c := range changes {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: c.name, Value: c.value})
	}
	request.Resources = append(request.Resources, resource)
	return request
}

// describeSet compares the settings of a resource after the last change has taken effect.
func (s *session) describeSet(what string, kind kmsg.ConfigResourceType, name string, keys ...string) {
	s.t.Helper()
	s.awaitMetadata()
	s.ask(what, 4, describe(kind, name, keys...))
}

var configScripts = []script{
	{"a topic's settings", 32, 1, 4, func(s *session, v int16) {
		s.create("a", 1, "retention.ms", "1000", "cleanup.policy", "compact")
		s.ask("all", v, describe(ofTopic, s.topic("a")))
		s.ask("two settings", v, describe(ofTopic, s.topic("a"), "retention.ms", "segment.bytes"))
		s.ask("with unknown settings", v, describe(ofTopic, s.topic("a"), "no.such", "retention.ms"))
		none := describe(ofTopic, s.topic("a"))
		none.Resources[0].ConfigNames = []string{}
		s.ask("none", v, none)
		plain := describe(ofTopic, s.topic("a"))
		plain.IncludeSynonyms, plain.IncludeDocumentation = false, true
		s.ask("with documentation", v, plain)
		s.ask("an unknown topic", v, describe(ofTopic, s.topic("none")))
		s.ask("a bad name", v, describe(ofTopic, "not legal"))
		s.ask("no name", v, describe(ofTopic, ""))
		twice := describe(ofTopic, s.topic("a"), "retention.ms")
		twice.Resources = append(twice.Resources, twice.Resources[0])
		s.ask("the same topic twice", v, twice)
		s.ask("nothing", v, kmsg.NewPtrDescribeConfigsRequest())
	}},
	{"a broker's settings", 32, 1, 4, func(s *session, v int16) {
		s.ask("all", v, describe(ofBroker, "1"))
		s.ask("one", v, describe(ofBroker, "1", "log.retention.hours"))
		s.ask("unknown", v, describe(ofBroker, "1", "no.such"))
		s.ask("for all brokers", v, describe(ofBroker, ""))
		s.ask("another broker", v, describe(ofBroker, "7"))
		s.ask("not a number", v, describe(ofBroker, "one"))
	}},
	{"settings of other resources", 32, 1, 4, func(s *session, v int16) {
		s.ask("a group", v, describe(ofGroup, "g"))
		s.ask("client metrics", v, describe(ofClientMetrics, "m"))
		s.ask("loggers of another broker", v, describe(ofBrokerLogger, "7"))
		s.ask("an unknown resource type", v, describe(99, "x"))
		s.ask("resource type 0", v, describe(0, "x"))
	}},
	// There is no request with a duplicate resource, because Kafka never responds to that.
	{"replacing all settings", 33, 0, 2, func(s *session, v int16) {
		s.create("a", 1, "retention.ms", "1000", "max.message.bytes", "2000")
		s.ask("set", v, replace(ofTopic, s.topic("a"), change{"segment.bytes", 0, ptr("2000000")}, change{"flush.ms", 0, ptr("50")}))
		s.describeSet("afterwards", ofTopic, s.topic("a"), "retention.ms", "max.message.bytes", "segment.bytes", "flush.ms")
		s.ask("a bad value", v, replace(ofTopic, s.topic("a"), change{"retention.ms", 0, ptr("soon")}))
		s.ask("an unknown setting", v, replace(ofTopic, s.topic("a"), change{"no.such", 0, ptr("1")}))
		s.ask("no value", v, replace(ofTopic, s.topic("a"), change{"retention.ms", 0, nil}))
		only := replace(ofTopic, s.topic("a"), change{"retention.ms", 0, ptr("77")})
		only.ValidateOnly = true
		s.ask("validated only", v, only)
		s.ask("an unknown topic", v, replace(ofTopic, s.topic("none"), change{"retention.ms", 0, ptr("77")}))
		s.ask("a bad name", v, replace(ofTopic, "not legal", change{"retention.ms", 0, ptr("77")}))
		s.ask("an unknown resource type", v, replace(99, "x", change{"retention.ms", 0, ptr("77")}))
		s.ask("a read-only setting of the broker", v, replace(ofBroker, "1", change{"node.id", 0, ptr("2")}))
		s.ask("a setting of another broker", v, replace(ofBroker, "7", change{"message.max.bytes", 0, ptr("70000")}))
		s.ask("nothing", v, kmsg.NewPtrAlterConfigsRequest())
		s.describeSet("in the end", ofTopic, s.topic("a"), "retention.ms", "max.message.bytes", "segment.bytes", "flush.ms")
		s.ask("reset all settings", v, replace(ofTopic, s.topic("a")))
		s.describeSet("after the reset", ofTopic, s.topic("a"), "segment.bytes", "flush.ms")
	}},
	{"changing a topic's settings", 44, 0, 1, func(s *session, v int16) {
		s.create("a", 1, "retention.ms", "1000")
		topic := s.topic("a")
		for _, step := range []struct {
			what    string
			changes []change
		}{
			{"set two", []change{{"segment.bytes", set, ptr("2000000")}, {"compression.type", set, ptr("zstd")}}},
			{"unset one", []change{{"retention.ms", unset, nil}}},
			{"unset a setting without a value", []change{{"flush.ms", unset, nil}}},
			{"add to a list", []change{{"cleanup.policy", add, ptr("compact")}}},
			{"add an existing element", []change{{"cleanup.policy", add, ptr("compact")}}},
			{"remove from a list", []change{{"cleanup.policy", remove, ptr("delete")}}},
			{"remove a missing element", []change{{"cleanup.policy", remove, ptr("delete")}}},
			{"add an invalid element", []change{{"cleanup.policy", add, ptr("burn")}}},
			{"add to a setting that is not a list", []change{{"retention.ms", add, ptr("1")}}},
			{"remove from a setting that is not a list", []change{{"retention.ms", remove, ptr("1")}}},
			{"a bad value", []change{{"retention.ms", set, ptr("soon")}}},
			{"an unknown setting", []change{{"no.such", set, ptr("1")}}},
			{"unset an unknown setting", []change{{"no.such", unset, nil}}},
			{"no value", []change{{"retention.ms", set, nil}}},
			{"a setting twice", []change{{"retention.ms", set, ptr("1")}, {"retention.ms", set, ptr("2")}}},
			{"an unknown operation", []change{{"retention.ms", 9, ptr("1")}}},
			{"a valid and an invalid change", []change{{"max.message.bytes", set, ptr("5000")}, {"retention.ms", set, ptr("soon")}}},
			{"nothing", nil},
		} {
			s.ask(step.what, v, incremental(ofTopic, topic, step.changes...))
			s.describeSet("after "+step.what, ofTopic, topic, "segment.bytes", "compression.type", "retention.ms", "flush.ms", "cleanup.policy", "max.message.bytes")
		}
		only := incremental(ofTopic, topic, change{"retention.ms", set, ptr("77")})
		only.ValidateOnly = true
		s.ask("validated only", v, only)
		s.ask("an unknown topic", v, incremental(ofTopic, s.topic("none"), change{"retention.ms", set, ptr("77")}))
		s.ask("a bad name", v, incremental(ofTopic, "not legal", change{"retention.ms", set, ptr("77")}))
		s.ask("no name", v, incremental(ofTopic, "", change{"retention.ms", set, ptr("77")}))
		twice := incremental(ofTopic, topic, change{"retention.ms", set, ptr("77")})
		twice.Resources = append(twice.Resources, twice.Resources[0])
		s.ask("a topic twice", v, twice)
		s.ask("an unknown resource type", v, incremental(99, "x", change{"retention.ms", set, ptr("77")}))
		s.ask("no resource", v, kmsg.NewPtrIncrementalAlterConfigsRequest())
		s.create("b", 1)
		strange := incremental(ofTopic, topic, change{"retention.ms", 9, ptr("1")})
		strange.Resources = append(strange.Resources, incremental(ofTopic, s.topic("b"), change{"retention.ms", set, ptr("77777")}).Resources...)
		s.ask("an unknown operation and a valid change", v, strange)
		s.describeSet("after an unknown operation", ofTopic, s.topic("b"), "retention.ms")
		two := incremental(ofTopic, s.topic("none"), change{"retention.ms", set, ptr("1")})
		two.Resources = append(two.Resources, incremental(ofTopic, s.topic("b"), change{"retention.ms", set, ptr("88888")}).Resources...)
		s.ask("an unknown and an existing topic", v, two)
		s.describeSet("after an unknown topic", ofTopic, s.topic("b"), "retention.ms")
		s.describeSet("in the end", ofTopic, topic)
	}},
	{"changing a broker's settings", 44, 0, 1, func(s *session, v int16) {
		keys := []string{"message.max.bytes", "log.retention.ms", "num.io.threads", "log.cleaner.threads", "min.insync.replicas"}
		for _, broker := range []string{"1", "", "7", "one"} {
			for _, c := range []change{
				{"message.max.bytes", set, ptr("900000")}, {"message.max.bytes", set, ptr("many")}, {"log.retention.ms", set, ptr("5000000")},
				{"node.id", set, ptr("2")}, {"num.partitions", set, ptr("3")}, {"no.such", set, ptr("1")}, {"log.dirs", set, ptr("x")},
				{"message.max.bytes", unset, nil}, {"log.retention.ms", unset, nil}, {"no.such", unset, nil},
				{"min.insync.replicas", set, ptr("2")}, {"min.insync.replicas", unset, nil}, {"min.insync.replicas", set, ptr("1")},
			} {
				s.ask("broker "+broker+": "+c.name+" "+or(c.value, "unset"), v, incremental(ofBroker, broker, c))
				if broker == "1" || broker == "" {
					s.describeSet("afterwards", ofBroker, broker, keys...)
				}
			}
		}
	}},
	{"log directories", 35, 1, 5, func(s *session, v int16) {
		s.create("a", 2)
		s.create("b", 1)
		s.fill("a", 1, 5)
		ask := func(what string, topics []kmsg.DescribeLogDirsRequestTopic) {
			request := kmsg.NewPtrDescribeLogDirsRequest()
			request.Topics = topics
			s.ask(what, v, request)
		}
		ask("one partition", []kmsg.DescribeLogDirsRequestTopic{{Topic: s.topic("a"), Partitions: []int32{1}}})
		ask("two topics", []kmsg.DescribeLogDirsRequestTopic{{Topic: s.topic("a"), Partitions: []int32{0, 1}}, {Topic: s.topic("b"), Partitions: []int32{0}}})
		ask("with unknown settings", []kmsg.DescribeLogDirsRequestTopic{{Topic: s.topic("none"), Partitions: []int32{0}}, {Topic: s.topic("a"), Partitions: []int32{7}}})
		ask("none", []kmsg.DescribeLogDirsRequestTopic{})
		twice := kmsg.DescribeLogDirsRequestTopic{Topic: s.topic("a"), Partitions: []int32{1, 1, -1}}
		ask("a topic and a partition twice", []kmsg.DescribeLogDirsRequestTopic{twice, twice})
	}},
}
