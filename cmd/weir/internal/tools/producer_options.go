package tools

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/producer"
)

// ProducerOptions translates the settings of a Kafka producer that all producers have in common.
func ProducerOptions(p client.Properties) ([]kgo.Opt, error) {
	codecs, ok := producer.Codec(p["compression.type"])
	if !ok {
		return nil, invalidSetting(p, "compression.type", "none, gzip, snappy, lz4, zstd")
	}
	delivery, err := p.Int("delivery.timeout.ms", 120000, 0)
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{
		kgo.AllowAutoTopicCreation(),
		kgo.UnknownTopicRetries(-1), // a broker may not know yet that the topic was created
		kgo.ProducerBatchCompression(codecs...),
		kgo.RecordDeliveryTimeout(time.Duration(delivery) * time.Millisecond),
	}
	const roundRobin = "org.apache.kafka.clients.producer.RoundRobinPartitioner"
	switch class := p["partitioner.class"]; {
	case class == roundRobin:
		opts = append(opts, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	case class != "":
		return nil, &client.Exception{Class: "org.apache.kafka.common.config.ConfigException",
			Message: "Invalid value " + class + " for configuration partitioner.class: Class " + class +
				" could not be found."}
	case strings.EqualFold(p["partitioner.ignore.keys"], "true"):
		opts = append(opts, kgo.RecordPartitioner(kgo.UniformBytesPartitioner(64<<10, true, false, nil)))
	}
	switch p["acks"] {
	case "", "all", "-1":
		if strings.EqualFold(p["enable.idempotence"], "false") {
			opts = append(opts, kgo.DisableIdempotentWrite())
		}
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, invalidSetting(p, "acks", "all, -1, 0, 1")
	}
	return opts, nil
}

func invalidSetting(p client.Properties, name, allowed string) error {
	return &client.Exception{Class: "org.apache.kafka.common.config.ConfigException",
		Message: "Invalid value " + p[name] + " for configuration " + name + ": String must be one of: " + allowed}
}
