package object

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"
)

// Topic is what a bucket knows of a topic, so that another cluster can create it again.
type Topic struct {
	Name       string            `json:"name"`
	Partitions int               `json:"partitions"`
	Replicas   int               `json:"replicas"`
	Settings   map[string]string `json:"settings"` // of the topic itself, without defaults
}

// Encode returns the contents of the object. The same topic always has the same contents.
func (t Topic) Encode() []byte {
	b, err := json.Marshal(t) // sorts the settings
	if err != nil {
		panic("object: " + err.Error()) // strings and numbers always have a form in JSON
	}
	return append(b, '\n')
}

// TopicPrefix begins the names of objects that describe a topic.
const TopicPrefix = "topic-"

// TopicName returns the name of an object with these contents. offset is that of the metadata, so
// that the last name is that of the newest object.
func TopicName(offset int64, contents []byte) string {
	return fmt.Sprintf(TopicPrefix+"%020d-%08x.json", offset, crc32.Checksum(contents, castagnoli))
}

// HasContents reports whether TopicName has returned the name for these contents.
func HasContents(name string, contents []byte) bool {
	return strings.HasSuffix(name, fmt.Sprintf("-%08x.json", crc32.Checksum(contents, castagnoli)))
}

// ParseTopic parses the contents of the object with this name. The error wraps
// protocol.ErrMalformed.
func ParseTopic(name string, contents []byte) (t Topic, err error) {
	if !HasContents(name, contents) {
		return t, damaged("the checksum of %s is wrong", name)
	}
	if err := json.Unmarshal(contents, &t); err != nil {
		return t, damaged("%s: %v", name, err)
	}
	if t.Name == "" || t.Partitions < 1 || t.Replicas < 1 {
		return t, damaged("%s has no topic", name)
	}
	return t, nil
}
