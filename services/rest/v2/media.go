package v2

import (
	"mime"
	"strconv"
	"strings"
)

// The types of bodies. The type of a request or answer with records names their format.
const (
	plainType      = "application/vnd.kafka.v2+json"
	binaryType     = "application/vnd.kafka.binary.v2+json"
	jsonType       = "application/vnd.kafka.json.v2+json"
	avroType       = "application/vnd.kafka.avro.v2+json"
	protobufType   = "application/vnd.kafka.protobuf.v2+json"
	jsonSchemaType = "application/vnd.kafka.jsonschema.v2+json"
)

var (
	onlyPlain   = []string{plainType}
	withRecords = []string{binaryType, jsonType, avroType, protobufType, jsonSchemaType}
	anyOfOurs   = append([]string{plainType}, withRecords...)
	forReading  = append([]string{binaryType, plainType}, withRecords[1:]...)
)

// chooseType returns the type of the answer that a client prefers, or "" if it accepts none of
// those offered. The server prefers the first.
func chooseType(accept, offered []string) string {
	if len(accept) == 0 {
		return offered[0]
	}
	best := 0.0
	chosen := ""
	for _, entry := range strings.Split(strings.Join(accept, ","), ",") {
		kind, parameters, err := mime.ParseMediaType(entry)
		if err != nil {
			continue
		}
		weight := 1.0
		if q, err := strconv.ParseFloat(parameters["q"], 64); err == nil {
			weight = q
		}
		if match := matchType(kind, offered); match != "" && weight > best {
			best = weight
			chosen = match
		}
	}
	return chosen
}

func matchType(kind string, offered []string) string {
	if kind == "*/*" || kind == "application/*" {
		return offered[0]
	}
	for _, o := range offered {
		if o == kind {
			return o
		}
	}
	return ""
}

// readsType reports whether a route reads bodies of a type. Without a type, the body has the first.
func readsType(contentType string, accepted []string) (kind string, ok bool) {
	if contentType == "" {
		return accepted[0], true
	}
	kind, _, err := mime.ParseMediaType(contentType)
	return kind, err == nil && matchType(kind, accepted) != ""
}
