package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	topicResource   = kmsg.ConfigResourceTypeTopic
	groupResource   = kmsg.ConfigResourceTypeGroupConfig
	metricsResource = kmsg.ConfigResourceTypeClientMetrics
)

// configValues has, by resource type, the name of a config and values to try.
var configValues = map[kmsg.ConfigResourceType][]string{
	topicResource: {"cleanup.policy|compact|delete|compact,delete|delete, compact|delete,delete|Compact|[compact]",
		"retention.ms|-1|86400000|-2|8.64e7| 700000 |+900000",
		"retention.bytes|-1|1073741824|-5|1G", "segment.bytes|1048576|1024|2147483648", "min.insync.replicas|1|2|0",
		"compression.type|gzip|zstd|producer|none|GZIP",
		"min.cleanable.dirty.ratio|0.5|.01|1|1e-4|0.10|1.5", "min.compaction.lag.ms|0|100000", "max.compaction.lag.ms|1000|9223372036854775807|0",
		"unclean.leader.election.enable|true|TRUE|False|1", "leader.replication.throttled.replicas|*|0:1|0:1,1:1|0",
		"local.retention.ms|-2|-1|1000|999999999999",
		"remote.storage.enable|false|true", "message.format.version|3.0", "compression.gzip.level|-1|0|9",
		"message.timestamp.after.max.ms|0|3600000", "flush.messages|1|0"},
	groupResource: {"consumer.session.timeout.ms|45000|60000|1000", "consumer.heartbeat.interval.ms|5000|15000|50000",
		"share.auto.offset.reset|earliest|by_duration:PT1H|by_duration:P1D|none|LATEST",
		"share.isolation.level|read_committed|READ_COMMITTED", "share.record.lock.duration.ms|15000|1|60000",
		"streams.num.standby.replicas|0|2|3", "streams.rack.aware.assignment.tags|a|a,b",
		"share.delivery.count.limit|2|1|10|30", "retention.ms|1"},
	metricsResource: {"interval.ms|1000|10|60000", "metrics|*|a.b,c|a", "match|client_id=none|client_id=no.*,client_software_name=b|x=y"},
}

func (e *episode) configs(kind kmsg.ConfigResourceType, isIncremental bool) (list []fields) {
	for range 1 + e.IntN(2) {
		c := strings.Split(pick(e, configValues[kind]...), "|")
		m := fields{"Name": c[0], "Value": mostly[any](e, pick(e, c[1:]...), "", nil)}
		if isIncremental {
			m["Op"] = pick(e, set, set, set, set, kmsg.IncrementalAlterConfigOpDelete,
				kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract)
		}
		list = append(list, m)
	}
	return list
}

func (e *episode) resource() fields {
	return fields{"ResourceType": pick(e, topicResource, topicResource, groupResource, metricsResource), "ResourceName": e.topic().name}
}

func (e *episode) alterConfigs() {
	r, key := e.resource(), pick(e, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.IncrementalAlterConfigs)
	r["Configs"] = e.configs(r["ResourceType"].(kmsg.ConfigResourceType), key != kmsg.AlterConfigs)
	e.change(key, fields{"Resources": []fields{r}, "ValidateOnly": e.oneIn(8)})
}

func (e *episode) describeConfigs() {
	r := e.resource()
	r["ConfigNames"] = pick[any](e, nil, nil, []string{}, []string{"retention.ms", "cleanup.policy", "none"})
	e.send(kmsg.DescribeConfigs, fields{"Resources": []fields{r}, "IncludeSynonyms": e.oneIn(2)})
}

// configureLog changes a config that affects Produce, but deletes no records.
func (e *episode) configureLog() {
	name, value, _ := strings.Cut(pick(e, "cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=",
		"max.message.bytes=300",
		"message.timestamp.type=LogAppendTime", "compression.type=uncompressed", "min.insync.replicas=2",
		"message.timestamp.before.max.ms=36000000"), "=")
	e.change(kmsg.IncrementalAlterConfigs, fields{"Resources": []fields{{"ResourceType": topicResource, "ResourceName": e.topic().name,
		"Configs": []fields{{"Name": name, "Value": value, "Op": pick(e, set, set, kmsg.IncrementalAlterConfigOpDelete)}}}}})
}
