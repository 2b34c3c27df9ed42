package validate

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"weir/protocol/record"
	"weir/schema"
)

// maxRecords limits the size of the decompressed records of a batch.
const maxRecords = 64 << 20

// maxUnknown limits how many ids Check lists in Result.Unknown. The caller asks the registry for
// them, and checks the batch again.
const maxUnknown = 100

// Find returns what is known of a schema id, or nil if the registry has to be asked. isRecent tells
// that the answer of the registry is new enough to refuse a record.
type Find func(id schema.ID) (s *Schema, isRecent bool)

// Result is the result of a check. The records are accepted if both fields are empty.
type Result struct {
	// Refused lists the records that break the rule. The check ends after record.MaxRecordErrors.
	Refused []record.RecordError
	Unknown []schema.ID // ids that the registry has to be asked for
}

// IsFinal reports whether the answers of the registry would change nothing.
func (r *Result) IsFinal() bool { return len(r.Refused) > 0 || len(r.Unknown) == 0 }

// Message returns the error message for the whole batch.
func (r *Result) Message() string { return record.DescribeRefusals(len(r.Refused), r.Refused) }

// Check checks the records of one partition in a Produce request. It leaves records that cannot be
// read to the broker that appends them, which refuses them.
func Check(records []byte, r Rule, find Find) Result {
	c := check{find: find}
	b, _, err := record.Next(records)
	if err != nil || b.Magic() != 2 || !b.CheckCRC() {
		return c.result
	}
	key := side{
		name:     "key",
		header:   schema.KeyHeader,
		subject:  r.Topic + "-key",
		topic:    r.Topic,
		strategy: r.Key,
	}
	value := side{
		name:     "value",
		header:   schema.ValueHeader,
		subject:  r.Topic + "-value",
		topic:    r.Topic,
		strategy: r.Value,
	}
	index := int32(-1)
	err = record.RecordsFromClient(b, maxRecords, func(rec *record.Record) bool {
		index++
		why := c.checkSide(&key, rec.Key, rec)
		if why == "" {
			why = c.checkSide(&value, rec.Value, rec)
		}
		if why != "" {
			c.refuse(index, why)
		}
		return len(c.result.Refused) < record.MaxRecordErrors
	})
	if errors.Is(err, record.ErrTooLarge) {
		c.refuse(0, fmt.Sprintf("The schema ids of the batch cannot be checked, because its "+
			"records have more than %d MiB without compression", maxRecords>>20))
	}
	return c.result
}

// check is the state of one call of Check.
type check struct {
	find   Find
	result Result
}

func (c *check) refuse(index int32, why string) {
	c.result.Refused = append(c.result.Refused, record.RecordError{Index: index, Message: why})
}

// side is the key or the value of all records.
type side struct {
	name     string
	header   string // in which some serializers write the id
	subject  string // for the strategy TopicName
	topic    string
	strategy Strategy

	// the last accepted id, if all data with this id is accepted
	accepted    schema.ID
	hasAccepted bool
}

// idSize is the size of the magic byte and the id before the data.
const idSize = 5

// verdict is the result for one id of a key or a value.
type verdict struct {
	id      schema.ID
	why     string // the id breaks the rule
	mustAsk bool   // the registry can change the verdict
}

func (v *verdict) accepts() bool { return v.why == "" && !v.mustAsk }

// checkSide returns why the key or the value of a record breaks the rule, or "".
//
// The id in the prefix or that in the header must satisfy the rule. Neither can overrule the other:
// applications copy id headers to records that they serialize anew, and data without a prefix can begin
// with a zero byte.
func (c *check) checkSide(s *side, data []byte, rec *record.Record) string {
	if s.strategy == Unchecked || data == nil {
		return ""
	}
	var prefix, header verdict
	var inPrefix schema.ID
	hasPrefix := len(data) >= idSize && data[0] == 0
	if hasPrefix {
		if inPrefix.Number = int32(binary.BigEndian.Uint32(data[1:])); s.hasAccepted && s.accepted == inPrefix {
			return ""
		}
	}
	if value := schema.LastHeader(rec, s.header); value != nil {
		if id, index, ok := schema.ReadID(value); !ok {
			header.why = fmt.Sprintf("The header %s does not contain a schema id", s.header)
		} else if header = c.checkID(s, id, index); header.accepts() {
			return ""
		}
	}
	if hasPrefix {
		if prefix = c.checkID(s, inPrefix, data[idSize:]); prefix.accepts() {
			return ""
		}
	}
	if header.mustAsk && slices.Contains(c.result.Unknown, header.id) {
		return "" // the header probably decides, and the data of each record can look like another id
	}
	if prefix.mustAsk || header.mustAsk {
		c.addUnknown(prefix)
		c.addUnknown(header)
		return ""
	}
	if why := cmp.Or(header.why, prefix.why); why != "" {
		return why
	}
	return fmt.Sprintf("The %s does not begin with a schema id: produce it with a serializer "+
		"for the schema registry", s.name)
}

// checkID checks an id, which data follows. It is enough that it satisfies the rule in one context.
func (c *check) checkID(s *side, id schema.ID, data []byte) verdict {
	if s.hasAccepted && s.accepted == id {
		return verdict{}
	}
	if id == (schema.ID{}) { // it would be taken for a GUID
		return verdict{why: "The " + s.name + " has the schema id 0, which is not registered under any subject"}
	}
	found, isRecent := c.find(id)
	v := verdict{id: id, mustAsk: found == nil || !isRecent}
	for ; found != nil; found = found.Next {
		why := s.explainRefusal(id, found, data)
		if why == "" {
			if !found.IsProtobuf || !s.strategy.needsType() {
				s.accepted, s.hasAccepted = id, true
			}
			return verdict{}
		}
		v.why = cmp.Or(v.why, why)
	}
	return v
}

func (c *check) addUnknown(v verdict) {
	if v.mustAsk && len(c.result.Unknown) < maxUnknown && !slices.Contains(c.result.Unknown, v.id) {
		c.result.Unknown = append(c.result.Unknown, v.id)
	}
}

// explainRefusal returns why the schema of a record breaks the rule, or "". data follows the id.
func (s *side) explainRefusal(id schema.ID, found *Schema, data []byte) string {
	if len(found.Subjects) == 0 {
		return fmt.Sprintf("The %s has the schema id %s, which is not registered under any subject",
			s.name, id)
	}
	subject := s.subject
	if s.strategy.needsType() {
		subject = found.typeName(data)
		if subject == "" {
			return fmt.Sprintf("The %s has the schema id %s, whose schema does not name the "+
				"record, so the record has no subject", s.name, id)
		}
	}
	if s.strategy == TopicRecordName {
		subject = s.topic + "-" + subject
	}
	if !slices.Contains(found.Subjects, subject) {
		return fmt.Sprintf("The %s has the schema id %s, which is not registered under the "+
			"subject %s", s.name, id, subject)
	}
	return ""
}
