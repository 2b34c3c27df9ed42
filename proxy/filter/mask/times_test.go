package mask

import (
	"encoding/json"
	"fmt"
	"regexp"
	"testing"

	"weir/schema"
	"weir/schema/serde"
)

// Hashed dates and times are dates and times that clients can read.
func TestHashedTimes(t *testing.T) {
	const protobufTimes = `syntax = "proto3";
import "google/protobuf/timestamp.proto";
import "google/protobuf/duration.proto";
import "google/type/date.proto";
message T { google.protobuf.Timestamp at = 1; google.protobuf.Duration took = 2; google.type.Date born = 3; }`
	const avroTimes = `{"type":"record","name":"T","fields":[
{"name":"born","type":{"type":"int","logicalType":"date"}},
{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
{"name":"local","type":{"type":"long","logicalType":"local-timestamp-millis"}},
{"name":"micros","type":{"type":"long","logicalType":"timestamp-micros"}},
{"name":"time","type":{"type":"int","logicalType":"time-millis"}}]}`
	for _, c := range []struct {
		kind            schema.Type
		schema, example string // %d stands for a number below 28
		valid           func(t *testing.T, text []byte) bool
	}{
		{schema.Protobuf, protobufTimes, `{"at":"2026-01-02T03:04:%02d.5Z","took":"%d.5s","born":{"year":1990,"month":12,"day":%d}}`, areProtobufTimes},
		{schema.Avro, avroTimes, `{"born":%d,"at":%d,"local":%d,"micros":%[1]d,"time":%[1]d}`, areAvroTimes},
	} {
		codec, err := serde.NewCodec(c.kind, c.schema, nil)
		if err != nil {
			t.Fatal(err)
		}
		f := testFilter(t, unusedRegistry, Rule{Hash: []string{"*"}})
		f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, c.kind, c.schema), 1)
		for i := 1; i < 28; i++ {
			data, err := codec.Encode(1, fmt.Appendf(nil, c.example, i, i, i))
			if err != nil {
				t.Fatal(err)
			}
			masked, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, data)
			if err != nil {
				t.Fatal(err)
			}
			// The decoder refuses times that Protobuf's JSON cannot express.
			if text, err := codec.Decode(masked); err != nil || !c.valid(t, text) {
				t.Errorf("%s, error %v", text, err)
			}
		}
	}
}

func areProtobufTimes(t *testing.T, text []byte) bool {
	var got struct {
		At, Took string
		Born     struct{ Year, Month, Day int }
	}
	if err := json.Unmarshal(text, &got); err != nil {
		t.Error(err)
	}
	d := got.Born
	return regexp.MustCompile(`^[12]\d\d\d-\d\d-\d\dT`).MatchString(got.At) && got.Took != "" &&
		d.Year > 0 && d.Year < 10000 && d.Month > 0 && d.Month < 13 && d.Day > 0 && d.Day < 29
}

func areAvroTimes(t *testing.T, text []byte) bool {
	var got struct{ Born, At, Local, Micros, Time int64 }
	if err := json.Unmarshal(text, &got); err != nil {
		t.Error(err)
	}
	const day, year9999 = 24 * 60 * 60 * 1000, 2932896
	return got.Born < year9999 && got.At < year9999*day && got.Local < year9999*day && got.Micros < year9999*day*1000 && got.Time < day &&
		got.Born >= 0 && got.At >= 0 && got.Local >= 0 && got.Micros >= 0 && got.Time >= 0
}
