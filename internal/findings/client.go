package findings

import (
	"fmt"
	"strings"

	"weir/internal/grouphistory"
)

// Client identifies a client as well as a broker can. Instances of an application on one host often
// look the same. The zero value is an unknown client.
type Client struct {
	ID       string `json:"id"`
	Host     string `json:"host"`
	Software string `json:"software,omitempty"` // from ApiVersions
}

// NewClient returns a client whose text has a limited length.
func NewClient(id, host, software string) Client {
	return Client{grouphistory.Clip(id), strings.TrimPrefix(host, "/"), grouphistory.Clip(software)}
}

func (c Client) String() string { return fmt.Sprintf("client %q at %s", c.ID, c.Host) }

// library is a client library whose settings the advice names.
type library int

const (
	java library = iota
	librdkafka
	kafkaJS
	sarama
	franzGo
	kafkaPython
	libraries
)

// signs are parts of the software names and default client ids of the libraries.
var signs = []struct {
	text string
	library
}{
	{"apache-kafka-java", java}, {"rdkafka", librdkafka}, {"confluent-kafka", librdkafka},
	{"kafkajs", kafkaJS}, {"sarama", sarama}, {"kafka-python", kafkaPython},
}

func (c Client) library() library {
	for _, text := range [...]string{c.Software, c.ID} {
		if text = strings.ToLower(text); text == "kgo" {
			return franzGo
		}
		for _, s := range signs {
			if strings.Contains(text, s.text) {
				return s.library
			}
		}
	}
	return java
}
