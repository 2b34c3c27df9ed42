package validate

import (
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/protocol/record"
	"weir/schema"
)

// registered are the schemas of a registry, by id.
var registered = map[int32]*Schema{
	1: {Subjects: []string{"shop-value"}, Types: []Type{{Name: "shop.Order"}}},
	2: {Subjects: []string{"shop-key", "shop-value"}},
	3: {Subjects: []string{"shop.Order", "shop-shop.Order"}, Types: []Type{{Name: "shop.Order"}}},
	4: {Subjects: []string{"a.Inner"}, IsProtobuf: true,
		Types: []Type{{Name: "a.First"}, {Name: "a.Outer", Nested: []Type{{Name: "a.Inner"}}}}},
	5: {},
	6: {Subjects: []string{"other-value"}},
	7: {Subjects: []string{"other-value"}, Next: &Schema{Subjects: []string{"shop-value"}}},
}

func findRegistered(id schema.ID) (*Schema, bool) {
	if id == guid {
		return registered[1], true
	}
	return registered[id.Number], id.Number != 6
}

var guid = schema.ID{GUID: [16]byte{1}}

func withHeaders(value []byte, ids ...[]byte) func(b *record.Builder) {
	var headers []record.Header
	for _, id := range ids {
		headers = append(headers, record.Header{Key: schema.ValueHeader, Value: id})
	}
	return func(b *record.Builder) { b.Add(1, nil, value, headers...) }
}

// framed returns data with a schema id.
func framed(id byte, data ...byte) []byte { return append([]byte{0, 0, 0, 0, id}, data...) }

func TestCheck(t *testing.T) {
	data := []byte("data")
	for name, c := range map[string]struct {
		key, value Strategy
		add        func(b *record.Builder)
		refused    string // the beginning of the message for the first record
		unknown    []schema.ID
	}{
		"nothing is checked":    {Unchecked, Unchecked, one(nil, []byte("text")), "", nil},
		"value":                 {Unchecked, TopicName, one([]byte("k"), framed(1)), "", nil},
		"key and value":         {TopicName, TopicName, one(framed(2), framed(1, 7)), "", nil},
		"tombstone":             {TopicName, TopicName, one(framed(2), nil), "", nil},
		"no key":                {TopicName, TopicName, one(nil, framed(1)), "", nil},
		"text":                  {Unchecked, TopicName, one(nil, []byte("hello")), "The value does not begin with a schema id", nil},
		"empty":                 {Unchecked, TopicName, one(nil, []byte{}), "The value does not begin with a schema id", nil},
		"4 bytes":               {Unchecked, TopicName, one(nil, framed(1)[:4]), "The value does not begin with a schema id", nil},
		"text as key":           {TopicName, TopicName, one([]byte("hello"), framed(1)), "The key does not begin with a schema id", nil},
		"key under value":       {TopicName, Unchecked, one(framed(1), nil), "The key has the schema id 1, which is not registered under the subject shop-key", nil},
		"missing id":            {Unchecked, TopicName, one(nil, framed(5)), "The value has the schema id 5, which is not registered under any subject", nil},
		"unknown id":            {Unchecked, TopicName, one(nil, framed(9)), "", []schema.ID{{Number: 9}}},
		"old refusal":           {Unchecked, TopicName, one(nil, framed(6)), "", []schema.ID{{Number: 6}}},
		"record name":           {Unchecked, RecordName, one(nil, framed(3)), "", nil},
		"record name elsewhere": {Unchecked, RecordName, one(nil, framed(1)), "The value has the schema id 1, which is not registered under the subject shop.Order", nil},
		"topic and record name": {Unchecked, TopicRecordName, one(nil, framed(3)), "", nil},
		"no record name":        {Unchecked, RecordName, one(nil, framed(2)), "The value has the schema id 2, whose schema does not name the record", nil},
		"inner message":         {Unchecked, RecordName, one(nil, framed(4, 4, 2, 0)), "", nil},
		"first message":         {Unchecked, RecordName, one(nil, framed(4, 0)), "The value has the schema id 4, which is not registered under the subject a.First", nil},
		"no such message":       {Unchecked, RecordName, one(nil, framed(4, 2, 8)), "The value has the schema id 4, whose schema does not name the record", nil},
		"no message":            {Unchecked, RecordName, one(nil, framed(4)), "The value has the schema id 4, whose schema does not name the record", nil},
		"both messages": {Unchecked, RecordName, func(b *record.Builder) {
			b.Add(1, nil, framed(4, 4, 2, 0))
			b.Add(1, nil, framed(4, 0))
		}, "The value has the schema id 4, which is not registered under the subject a.First", nil},
		"id 0":                {Unchecked, TopicName, one(nil, framed(0)), "The value has the schema id 0, which is not registered", nil},
		"second context":      {Unchecked, TopicName, one(nil, framed(7)), "", nil},
		"id in a header":      {Unchecked, TopicName, withHeaders(data, framed(1)), "", nil},
		"GUID in a header":    {Unchecked, TopicName, withHeaders(data, guid.Encode(nil)), "", nil},
		"invalid header":      {Unchecked, TopicName, withHeaders(data, []byte("\x01 and 16 bytes")), "The header __value_schema_id does not contain", nil},
		"last header":         {Unchecked, TopicName, withHeaders(data, framed(1), framed(3)), "The value has the schema id 3, which is not registered under the subject", nil},
		"unknown header":      {Unchecked, TopicName, withHeaders(data, framed(9)), "", []schema.ID{{Number: 9}}},
		"the value's header":  {TopicName, Unchecked, func(b *record.Builder) { b.Add(1, data, nil, record.Header{Key: schema.ValueHeader, Value: framed(2)}) }, "The key does not begin", nil},
		"copied header":       {Unchecked, TopicName, withHeaders(framed(1), framed(9)), "", nil},
		"zeros and a header":  {Unchecked, TopicName, withHeaders(framed(9), framed(1)), "", nil},
		"message in a header": {Unchecked, RecordName, withHeaders(data, framed(4, 4, 2, 0)), "", nil},
	} {
		for _, codec := range []record.Codec{record.Uncompressed, record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
			b := record.Builder{Codec: codec}
			c.add(&b)
			got := Check(b.Bytes(), Rule{"shop", c.key, c.value}, findRegistered)
			message := ""
			if len(got.Refused) > 0 {
				message = got.Refused[0].Message
			}
			if (message == "") != (c.refused == "") || !strings.HasPrefix(message, c.refused) || !slices.Equal(got.Unknown, c.unknown) {
				t.Errorf("%s, %v: got %+v", name, codec, got)
			}
		}
	}
}

func one(key, value []byte) func(b *record.Builder) {
	return func(b *record.Builder) { b.Add(1, key, value) }
}

// A result names each refused record by its position, and each unknown id once.
func TestCheckManyRecords(t *testing.T) {
	var b record.Builder
	for _, value := range []string{"\x00\x00\x00\x00\x01", "text", "\x00\x00\x00\x00\x09", "\x00\x00\x00\x00\x09", "text"} {
		b.Add(1, nil, []byte(value))
	}
	got := Check(b.Bytes(), Rule{"shop", Unchecked, TopicName}, findRegistered)
	if len(got.Refused) != 2 || got.Refused[0].Index != 1 || got.Refused[1].Index != 4 || !slices.Equal(got.Unknown, []schema.ID{{Number: 9}}) {
		t.Errorf("%+v", got)
	}
	if text := got.Message(); !strings.Contains(text, "due to 2 record errors") || !strings.Contains(text, "batchIndex=4") {
		t.Error(text)
	}
	var many record.Builder
	for id := range 3 * maxUnknown {
		many.Add(1, nil, []byte{0, 0, 1, byte(id >> 8), byte(id)})
	}
	if got := Check(many.Bytes(), Rule{"shop", Unchecked, TopicName}, findRegistered); len(got.Unknown) != maxUnknown {
		t.Errorf("%d unknown ids", len(got.Unknown))
	}
	var bad record.Builder
	for range 2 * record.MaxRecordErrors {
		bad.Add(1, nil, nil)
		bad.Add(1, nil, []byte("x"))
	}
	if got := Check(bad.Bytes(), Rule{"shop", Unchecked, TopicName}, findRegistered); len(got.Refused) != record.MaxRecordErrors {
		t.Errorf("%d refused records", len(got.Refused))
	}
}

// Records that the broker refuses anyway are left to it. Records that are too large to be checked
// are refused.
func TestCheckUnreadable(t *testing.T) {
	var b record.Builder
	b.Add(1, nil, []byte("text"))
	damaged := b.Bytes()
	damaged[len(damaged)-3]++
	for _, records := range [][]byte{nil, {1, 2, 3}, damaged, damaged[:70]} {
		if got := Check(records, Rule{"shop", TopicName, TopicName}, findRegistered); got.Refused != nil || got.Unknown != nil {
			t.Errorf("%x: %+v", records, got)
		}
	}
	large := record.Builder{Codec: record.Zstd}
	large.Add(1, nil, append(framed(1), make([]byte, maxRecords)...))
	if got := Check(large.Bytes(), Rule{"shop", TopicName, TopicName}, findRegistered); len(got.Refused) != 1 {
		t.Errorf("%+v", got)
	}
}

func TestRuleOf(t *testing.T) {
	const key, value = "confluent.key.schema.validation", "confluent.value.schema.validation"
	const names = "io.confluent.kafka.serializers.subject."
	for _, c := range []struct {
		settings   map[string]string
		key, value Strategy
	}{
		{nil, Unchecked, Unchecked},
		{map[string]string{value: "false", "confluent.value.subject.name.strategy": names + "RecordNameStrategy"}, Unchecked, Unchecked},
		{map[string]string{value: "true"}, Unchecked, TopicName},
		{map[string]string{key: " TRUE "}, TopicName, Unchecked},
		{map[string]string{key: "true", value: "true", "confluent.value.subject.name.strategy": names + "RecordNameStrategy",
			"confluent.key.subject.name.strategy": names + "TopicRecordNameStrategy"}, TopicRecordName, RecordName},
	} {
		r := RuleOf("shop", c.settings)
		if r != (Rule{"shop", c.key, c.value}) || r.Checks() != (c.key != Unchecked || c.value != Unchecked) {
			t.Errorf("%v: %+v", c.settings, r)
		}
	}
	if words := config.Lookup(config.TopicScope, "confluent.key.subject.name.strategy").Rule.Words; !slices.Equal(words, Classes) {
		t.Errorf("topics accept %v, and checks know %v", words, Classes)
	}
	if s, ok := ParseStrategy("TopicRecordNameStrategy"); s != TopicRecordName || !ok {
		t.Error(s, ok)
	}
	if _, ok := ParseStrategy("org.example.Mine"); ok {
		t.Error("an unknown class is accepted")
	}
}

// Avro data without a prefix often begins with a zero byte, which must not cost anything for each record.
func TestZerosBesideHeader(t *testing.T) {
	var b record.Builder
	for i := range 200 {
		withHeaders(framed(byte(i)*byte(i%2)), guid.Encode(nil))(&b)
	}
	records, rule := b.Bytes(), Rule{"shop", Unchecked, TopicName}
	if allocations := testing.AllocsPerRun(5, func() { Check(records, rule, findRegistered) }); allocations > 20 {
		t.Errorf("%v allocations for 200 records", allocations)
	}
	got := Check(records, rule, func(schema.ID) (*Schema, bool) { return nil, false })
	if len(got.Unknown) > 2 || !slices.Contains(got.Unknown, guid) {
		t.Errorf("the registry is asked for %d ids", len(got.Unknown))
	}
}
