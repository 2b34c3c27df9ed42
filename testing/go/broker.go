package weirtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"time"
)

// Broker is a running broker or cluster. It is safe for concurrent use.
type Broker struct {
	BootstrapServers  string `json:"bootstrap_servers"` // separated by commas
	SchemaRegistryURL string `json:"schema_registry_url"`
	RestURL           string `json:"rest_url"`
	ConsoleURL        string `json:"console_url"`
	ResetURL          string `json:"reset_url"`
	ControlURL        string `json:"control_url"`
	// Security has the credentials for Options.Secure.
	Security struct {
		Protocol, Mechanism, Username, Password string
		CAFile                                  string `json:"ca_file"`
	}

	log  tail
	stop func() error // nil after Connect
}

// Connect uses the broker in the variable WEIR_ADDRESSES: the line that weir broker --ephemeral prints.
func Connect() (*Broker, error) {
	b := &Broker{}
	if json.Unmarshal([]byte(os.Getenv("WEIR_ADDRESSES")), b) != nil || b.BootstrapServers == "" {
		return nil, errors.New(`WEIR_ADDRESSES must be JSON such as {"bootstrap_servers": "localhost:9092"}`)
	}
	return b, nil
}

// Addrs returns the bootstrap servers.
func (b *Broker) Addrs() []string { return strings.Split(b.BootstrapServers, ",") }

// Log returns the end of the broker's log, if this process has started it.
func (b *Broker) Log() string {
	text, _ := b.log.since(0)
	return text
}

// Close stops the broker and removes its data, if this process has started it.
func (b *Broker) Close() error {
	transport.CloseIdleConnections()
	if b.stop == nil {
		return nil
	}
	return b.stop()
}

// Call runs an operation of the control API, such as "groups/describe". It encodes the fields as JSON,
// and decodes the response into result. Both can be nil.
func (b *Broker) Call(operation string, timeout time.Duration, fields, result any) error {
	if b.ControlURL == "" {
		return fmt.Errorf("%s needs a control_url: use a newer weir, or add it to WEIR_ADDRESSES", operation)
	}
	if timeout.Milliseconds() > math.MaxInt32 {
		timeout = math.MaxInt32 * time.Millisecond
	}
	// The broker has to time out first, because its error says what it saw.
	url := fmt.Sprintf("%s/%s?timeout_ms=%d", b.ControlURL, operation, timeout.Milliseconds())
	return post(url, timeout+time.Minute, fields, result)
}

// transport ignores HTTP_PROXY. It gives up an idle connection before the broker does, because a request that
// meets a closed one is not repeated. Idle connections have goroutines, which a leak check would find, so they are
// closed when a test ends.
var transport = &http.Transport{IdleConnTimeout: time.Minute}

func post(url string, timeout time.Duration, fields, result any) error {
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: timeout, Transport: transport}
	resp, err := client.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		failure := struct{ Error string }{resp.Status + ": " + string(body)}
		_ = json.Unmarshal(body, &failure) // a reset fails with plain text
		if strings.Contains(failure.Error, "unknown field") {
			failure.Error += "; the weir binary may be older than this package"
		}
		return errors.New(failure.Error)
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(body, result)
}
