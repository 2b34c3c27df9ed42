package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// CaughtUp says when a followed topic was last known to have all tombstones of its source.
type CaughtUp struct {
	AtMs        int64
	RetentionMs int64 // the lowest known delete.retention.ms since then
}

// The resource of type HistoryConfig with a key for each topic. The prefix keeps a topic's name from being
// taken for the key of a term. A key outlasts its topic: a later one with that name was empty at that time.
const (
	caughtUpName   = "caught-up"
	caughtUpPrefix = "topic/"
	caughtUpFormat = "%d %d"
)

// CaughtUp returns what is stored for a topic. Earlier releases stored nothing, which yields the zero value.
func (m *Image) CaughtUp(topic string) (c CaughtUp) {
	text := m.Config(HistoryConfig, caughtUpName)[caughtUpPrefix+topic]
	if _, err := fmt.Sscanf(text, caughtUpFormat, &c.AtMs, &c.RetentionMs); err != nil {
		return CaughtUp{}
	}
	return c
}

// CaughtUpRequest returns the request with which a broker stores these values. Controllers of earlier releases
// reject its resource.
func CaughtUpRequest(topics map[string]CaughtUp) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(HistoryConfig), ResourceName: caughtUpName}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		value := fmt.Sprintf(caughtUpFormat, topics[topic].AtMs, topics[topic].RetentionMs)
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: caughtUpPrefix + topic, Value: &value})
	}
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Version, q.Resources = q.MaxVersion(), append(q.Resources, r)
	return q
}

// caughtUpRecords returns the records for a CaughtUpRequest, and nothing for another request.
func caughtUpRecords(q *kmsg.IncrementalAlterConfigsRequest) (records []Record) {
	for _, r := range q.Resources {
		if int8(r.ResourceType) == HistoryConfig && r.ResourceName == caughtUpName {
			for _, c := range r.Configs {
				records = append(records, &ConfigRecord{HistoryConfig, caughtUpName, clone(c.Name), cloneNullable(c.Value)})
			}
		}
	}
	return records
}
