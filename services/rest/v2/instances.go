package v2

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"weir/internal/net/httproute"
	"weir/services/rest/cluster"
	"weir/services/rest/consumer"
)

// maxMinBytes is the largest fetch.min.bytes.
const maxMinBytes = 10_000_000

// createRequest has the settings of a new consumer instance.
type createRequest struct {
	ID          *word   `json:"id"`
	Name        *word   `json:"name"`
	Format      *word   `json:"format"`
	Reset       *word   `json:"auto.offset.reset"`
	Commit      *word   `json:"auto.commit.enable"`
	MinBytes    *number `json:"fetch.min.bytes"`
	Wait        *number `json:"consumer.request.timeout.ms"`
	OldMinBytes *number `json:"responseMinBytes"`
	OldWait     *number `json:"requestWaitMs"`
}

func (a *API) createInstance(q *request) (any, error) {
	var body createRequest
	if _, err := q.readOptionalBody(&body); err != nil {
		return nil, err
	}
	settings, err := body.settings(a.Instances)
	if err != nil {
		return nil, err
	}
	key := consumer.Key{Group: q.PathValue("group"), Name: a.newName()}
	switch {
	case body.ID != nil:
		key.Name = string(*body.ID)
	case body.Name != nil:
		key.Name = string(*body.Name)
	}
	if err := a.consumers.Create(key, settings); err != nil {
		return nil, err
	}
	return struct {
		ID  string `json:"instance_id"`
		URI string `json:"base_uri"`
	}{key.Name, httproute.BaseURL(a.URL, q.Request) + "/consumers/" + url.PathEscape(key.Group) +
		"/instances/" + url.PathEscape(key.Name)}, nil
}

// newName returns a name for an instance whose client has not chosen one.
func (a *API) newName() string {
	name := "rest-consumer-"
	if a.ID != "" {
		name += a.ID + "-"
	}
	return name + strings.ToLower(rand.Text())
}

// settings returns the settings of the server with those that the client has chosen.
func (c *createRequest) settings(s consumer.Settings) (consumer.Settings, error) {
	s.Format = binaryType
	if c.Format != nil {
		s.Format = formatTypes[strings.ToLower(string(*c.Format))]
	}
	if s.Format == "" {
		return s, unprocessable("Invalid format type.")
	}
	if c.Reset != nil {
		reset, err := ParseReset(string(*c.Reset))
		if err != nil {
			return s, invalidSetting(err)
		}
		s.Reset = reset
	}
	if c.Commit != nil {
		enabled, err := strconv.ParseBool(strings.ToLower(string(*c.Commit)))
		if err != nil {
			return s, invalidSetting(fmt.Errorf("Invalid value %.100s for configuration "+
				"enable.auto.commit: Expected value to be either true or false", *c.Commit))
		}
		s.ManualCommit = !enabled
	}
	for _, n := range []*number{c.OldMinBytes, c.MinBytes} {
		if n != nil {
			s.MinBytes = int64(*n)
		}
	}
	for _, n := range []*number{c.OldWait, c.Wait} {
		if n != nil {
			s.Wait = time.Duration(*n) * time.Millisecond
		}
	}
	return s, checkMinBytes(s.MinBytes)
}

// formatTypes has the types of answers with records, by the names of their formats.
var formatTypes = map[string]string{
	"binary":     binaryType,
	"json":       jsonType,
	"avro":       avroType,
	"protobuf":   protobufType,
	"jsonschema": jsonSchemaType,
}

// ParseReset parses a value of auto.offset.reset.
func ParseReset(value string) (consumer.Reset, error) {
	switch value {
	case "latest":
		return consumer.ResetLatest, nil
	case "earliest":
		return consumer.ResetEarliest, nil
	case "none":
		return consumer.ResetNone, nil
	}
	return 0, fmt.Errorf("Invalid value %.100s for configuration auto.offset.reset: "+
		"String must be one of: latest, earliest, none", value)
}

func invalidSetting(err error) *cluster.Error {
	return &cluster.Error{Status: http.StatusUnprocessableEntity, Code: 42204,
		Message: "Invalid consumer configuration: " + err.Error()}
}

func checkMinBytes(n int64) error {
	reason := ""
	switch {
	case n < -1:
		reason = "Value must be at least -1"
	case n > maxMinBytes:
		reason = fmt.Sprintf("Value must be no more than %d", maxMinBytes)
	default:
		return nil
	}
	return &cluster.Error{Status: http.StatusUnprocessableEntity, Code: 40001,
		Message: fmt.Sprintf("Invalid consumer configuration. It does not abide by the "+
			"constraints: Invalid value %d for configuration fetch.min.bytes: %s", n, reason)}
}

func (a *API) deleteInstance(q *request) (any, error) {
	return nil, a.consumers.Delete(q.instance())
}

// instance returns the key of the instance in the path.
func (q *request) instance() consumer.Key {
	return consumer.Key{Group: q.PathValue("group"), Name: q.PathValue("instance")}
}
