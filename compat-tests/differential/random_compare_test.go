package differential

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// comparison has both responses of an exchange, with Kafka's ids.
type comparison struct {
	*exchange
	episode     *episode
	kafka, ours rendering
}

// compare pairs the ids that both brokers return for the first time, and renders the responses.
func (e *episode) compare(x *exchange) *comparison {
	kafka, chosen := e.normalize(x.responses[atKafka], nil), e.normalize(x.responses[atOurs], nil).chosen
	pair := func(theirs, ours any) {
		if theirs != nil && ours != nil && e.toOurs[theirs] == nil && e.toKafka[ours] == nil {
			e.toOurs[theirs], e.toKafka[ours] = ours, theirs
		}
	}
	for path, ours := range chosen {
		pair(kafka.chosen[path], ours)
	}
	// If an ACL has hidden a new topic, an assignment can be the first to show its id, which is then part of the path.
	if x.key == kmsg.ConsumerGroupHeartbeat {
		pair(onlyNewTopicID(kafka.chosen, e.toOurs), onlyNewTopicID(chosen, e.toKafka))
	}
	return &comparison{x, e, kafka.out, e.normalize(x.responses[atOurs], e.toKafka).out}
}

// onlyNewTopicID returns nil unless exactly one of the chosen topic ids is not paired.
func onlyNewTopicID(chosen map[string]any, paired idMap) (only any) {
	for _, id := range chosen {
		if _, isTopic := id.([16]byte); isTopic && paired[id] == nil {
			if only != nil && only != id {
				return nil
			}
			only = id
		}
	}
	return only
}

// unexplained returns the differences that no rule allows.
func (c *comparison) unexplained() []difference {
	return slices.DeleteFunc(differences("", c.kafka, c.ours), c.allows)
}

// normalizer renders a response of an episode. Unlike renderer, it translates ids, and ignores the
// order of all lists, because Kafka's often follows the hashes of random ids.
type normalizer struct {
	prefix string
	ids    idMap
	out    rendering
	chosen map[string]any // untranslated ids by path
}

var (
	// incomparable are the fields that differ between any two brokers, besides error messages.
	incomparable = []string{"Version", "UnknownTags", "ThrottleMillis", "Port", "ClusterID", "Documentation"}
	// labelFields identify an element of a list. An id counts only if no earlier field does.
	labelFields = []string{"Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "InstanceID", "MemberID", "ResourceType",
		"ResourceName", "ResourcePatternType", "Type", "Name", "Key", "Principal", "Host", "Operation", "PermissionType", "ProducerID", "FirstOffset"}
)

func (e *episode) normalize(response kmsg.Response, ids idMap) *normalizer {
	switch r := response.(type) { // omit what belongs to other episodes
	case *kmsg.ListGroupsResponse:
		r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !strings.HasPrefix(g.Group, e.prefix) })
	case *kmsg.ListTransactionsResponse:
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !strings.HasPrefix(s.TransactionalID, e.prefix)
		})
	}
	n := &normalizer{e.prefix, ids, rendering{}, map[string]any{}}
	n.value(kmsg.NameForKey(response.Key()), "", reflect.ValueOf(response))
	return n
}

func (n *normalizer) value(path, field string, v reflect.Value) {
	switch {
	case slices.Contains(incomparable, field), strings.HasSuffix(field, "ErrorMessage"):
	case v.Kind() == reflect.Pointer && v.IsNil():
		n.out[path] = "null"
	case v.Kind() == reflect.Pointer:
		n.value(path, field, v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			n.value(path+"."+name, name, v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		n.list(path, field, v)
	case strings.HasSuffix(field, "Timestamp"), field == "LogAppendTime":
		n.out[path] = relativeTime(v.Int())
	default:
		if isChosenID(field, v.Interface()) {
			n.chosen[path] = v.Interface()
		}
		n.out[path] = n.scalar(field, v.Interface())
	}
}

func (n *normalizer) scalar(field string, value any) string {
	value = n.ids.translate(field, value)
	if s, ok := value.(string); ok {
		return strings.ReplaceAll(s, n.prefix, "~")
	}
	return formatValue(value)
}

func (n *normalizer) list(path, field string, v reflect.Value) {
	if v.IsNil() && (field == "RecordBatches" || field == "AbortedTransactions") {
		n.out[path] = "null"
	}
	var assignment kmsg.ConsumerMemberAssignment
	switch element := v.Type().Elem().Kind(); {
	case field == "RecordBatches":
		for _, b := range wholeBatches(v.Bytes()) {
			n.out[fmt.Sprintf("%s[%d]", path, b.FirstOffset)] = fmt.Sprintf("(+%d, %d records %x, attributes %#x, leader epoch %d, producer %s/%d/%d, %s to %s)",
				b.LastOffsetDelta, b.NumRecords, crc32.ChecksumIEEE(b.Records), b.Attributes, b.PartitionLeaderEpoch,
				n.scalar("ProducerID", b.ProducerID), b.ProducerEpoch, b.FirstSequence, relativeTime(b.FirstTimestamp), relativeTime(b.MaxTimestamp))
		}
	case field == "AcquiredRecords": // a broker may split the ranges anywhere
		for _, a := range v.Interface().([]acquiredRange) {
			for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
				n.out[fmt.Sprintf("%s[%d]", path, offset)] = itoa(a.DeliveryCount)
			}
		}
	case field == "Records": // a ShareFetch response may have more than the acquired records
	case field == "MemberAssignment" && assignment.ReadFrom(v.Bytes()) == nil:
		n.out[path] = "v" + itoa(assignment.Version)
		n.value(path, "", reflect.ValueOf(assignment))
	case element == reflect.Uint8:
		n.out[path] = fmt.Sprintf("%x", v.Bytes())
	case element == reflect.Struct:
		count := map[string]int{}
		for i := range v.Len() {
			label := n.label(v.Index(i))
			if count[label]++; field != "Topics" { // a topic's partitions may be in several entries
				label += strings.Repeat("'", count[label]-1)
			}
			n.out[path+"["+label+"]"] = "present"
			n.value(path+"["+label+"]", "", v.Index(i))
		}
	default:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = n.scalar(field, v.Index(i).Interface())
		}
		slices.Sort(items)
		n.out[path] = strings.Join(items, ",")
	}
}

// label returns the name of a list's element.
func (n *normalizer) label(element reflect.Value) string {
	var parts []string
	if entity := element.FieldByName("Entity"); entity.IsValid() {
		for i := range entity.Len() {
			parts = append(parts, n.label(entity.Index(i)))
		}
		slices.Sort(parts)
	}
	for _, name := range labelFields {
		f := element.FieldByName(name)
		if !f.IsValid() || f.IsZero() && name != "Partition" || len(parts) > 0 && idFields[name] {
			continue
		}
		parts = append(parts, n.scalar(name, reflect.Indirect(f).Interface()))
	}
	return strings.Join(parts, " ")
}

func relativeTime(ms int64) string {
	switch {
	case ms > baseMs:
		return "now"
	case ms > 0:
		return fmt.Sprint("base-", baseMs-ms)
	}
	return fmt.Sprint(ms)
}

// wholeBatches decodes a record set without the partial batch at its end, which only Kafka sends.
func wholeBatches(raw []byte) (all []kmsg.RecordBatch) {
	for len(raw) >= 12 {
		size := 12 + int(binary.BigEndian.Uint32(raw[8:]))
		var b kmsg.RecordBatch
		if size > len(raw) || b.ReadFrom(raw[:size]) != nil {
			break
		}
		all, raw = append(all, b), raw[size:]
	}
	return all
}

// splitPath returns the path of the struct that has a field, and the field.
func splitPath(path string) (parent, field string) {
	at := strings.LastIndex(path, "].") + 1
	if at == 0 {
		at = strings.Index(path, ".")
	}
	return path[:at], path[at+1:]
}

// brief formats a response in one line, without empty values and those that labels show.
func (r rendering) brief() string {
	var b strings.Builder
	last := ""
	for _, path := range slices.Sorted(maps.Keys(r)) {
		parent, field := splitPath(path)
		if slices.Contains([]string{"", "null", "false", "present", "00000000"}, r[path]) ||
			slices.Contains(labelFields, field) && strings.HasSuffix(parent, "["+r[path]+"]") {
			continue
		}
		if _, parent, _ = strings.Cut(parent, "."); parent != last {
			last = parent
			b.WriteString(" | " + parent)
		}
		b.WriteString(" " + field + "=" + short(r[path]))
	}
	return strings.TrimLeft(b.String(), " |")
}
