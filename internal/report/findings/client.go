package findings

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/grouphistory"
)

// Client identifies a client as well as a broker can. Instances of an application on one host often
// look the same. The zero value is an unknown client.
type Client struct {
	ID       string `json:"id"`
	Host     string `json:"host"`
	Software string `json:"software,omitempty"` // from ApiVersions, or from Recognize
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
	aiokafka
	libraries
)

const javaSoftware = "apache-kafka-java"

// signs are parts of the software names and default client ids of the libraries.
var signs = []struct {
	text string
	library
}{
	{javaSoftware, java}, {"rdkafka", librdkafka}, {"confluent-kafka", librdkafka},
	{"kafkajs", kafkaJS}, {"sarama", sarama}, {"kafka-python", kafkaPython}, {"aiokafka", aiokafka},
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

// IsKnownToPoll reports whether the consumers of the library with this software name repeat a Fetch that returns nothing.
func IsKnownToPoll(software string) bool {
	return Client{Software: software}.library() != java || software == javaSoftware || software == "weir"
}

// IsLibrdkafka reports whether a client uses librdkafka, or one of its bindings.
func (c Client) IsLibrdkafka() bool { return c.library() == librdkafka }

// IsFranzGo reports whether a client uses franz-go.
func (c Client) IsFranzGo() bool { return c.library() == franzGo }

// ControlSoftware is the Software of the records that tests write with the control API.
const ControlSoftware = "weir-control"

// ConsoleClientID is the default client.id of the console, by which a broker recognizes its requests.
const ConsoleClientID = "weir-console"

// IsWeir reports whether a client is one of Weir's commands or services. The doctor's probes send no
// software name.
func (c Client) IsWeir() bool {
	return c.Software == "weir" || c.Software == ControlSoftware || c.ID == "weir-doctor"
}

// Recognize returns the Software of a client. For one that has sent no name, the default assignor in
// its JoinGroup can reveal it. usedVersion0 is about its ApiVersions request.
func (c Client) Recognize(q *kmsg.JoinGroupRequest, usedVersion0 bool) string {
	if c.Software != "" || c.library() != java {
		return c.Software
	}
	for _, p := range q.Protocols {
		if p.Name == "RoundRobinAssigner" {
			return "kafkajs"
		}
		// kafka-go also uses version 0, but its subscription has version 1.
		if p.Name == "roundrobin" && len(q.Protocols) == 1 && usedVersion0 && bytes.HasPrefix(p.Metadata, []byte{0, 0}) {
			return "aiokafka"
		}
	}
	return ""
}
