package v2

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/internal/text/textfile"
	"weir/services/rest/cluster"
)

// maxBody limits the body of a request, because the records are in memory until they are written.
const maxBody = 32 << 20

// bodyCost is how many bytes of memory a request needs for each byte of its body.
const bodyCost = 3

// recordCost is what the API and the Kafka client need for a record beside its data. Entries of
// other lists need less.
const recordCost = 800

// request is a request with the types that the server and the client have agreed on.
type request struct {
	*http.Request
	w     http.ResponseWriter
	sends string // the type of the body
	wants string // the type of the answer
}

// limited returns the context for requests to the cluster.
func (q *request) limited() (context.Context, context.CancelFunc) {
	return context.WithTimeout(q.Context(), cluster.Within)
}

// partition returns the number of the partition in the path. Like Jersey, the server does not find
// a page whose parameter is no number.
func (q *request) partition() (int32, error) {
	n, err := strconv.ParseInt(q.PathValue("partition"), 10, 32)
	if err != nil {
		return 0, httpError(http.StatusNotFound)
	}
	return int32(n), nil
}

// number returns a parameter that is a number, and -1 if the request does not have it.
func (q *request) number(name string) (int64, error) {
	text := q.URL.Query().Get(name)
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, httpError(http.StatusNotFound)
	}
	return n, nil
}

// errNoBody refuses a request that needs a body.
var errNoBody = &cluster.Error{
	Status:  http.StatusUnprocessableEntity,
	Code:    http.StatusUnprocessableEntity,
	Message: "The request has no body, but must not be null",
}

// readBody decodes the JSON body of a request.
func (q *request) readBody(into any) error {
	found, err := q.readOptionalBody(into)
	if err == nil && !found {
		return errNoBody
	}
	return err
}

// readOptionalBody is like readBody, and reports false if there is no body.
func (q *request) readOptionalBody(into any) (found bool, err error) {
	body, err := httpmemory.ReadBody(q.w, q.Request, maxBody, bodyCost)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return false, &cluster.Error{
			Status:  http.StatusRequestEntityTooLarge,
			Code:    http.StatusRequestEntityTooLarge,
			Message: fmt.Sprintf("The request has more than %d bytes", maxBody),
		}
	case httpmemory.IsRefusal(err):
		return false, err
	case err != nil:
		return false, badRequest("the body of the request ended early: " + err.Error())
	}
	if body, err = textfile.DecodeBytes(body); err != nil {
		return false, badRequest("the body of the request cannot be read: " + err.Error())
	}
	if text := bytes.TrimSpace(body); len(text) == 0 || string(text) == "null" {
		return false, nil
	}
	// The request has reserved bodyCost for each byte, which is enough unless the records are
	// small. A single reservation for all records waits only once.
	memory := httpmemory.FromContext(q.Context())
	err = memory.Reserve(q.Context(), recordCost*httpmemory.CountElements(body, 2)-len(body))
	if err != nil {
		return false, err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if records, ok := into.(*produceRequest); ok {
		err = records.decode(decoder)
	} else {
		err = decoder.Decode(into)
	}
	if err == nil {
		return true, nil
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return false, unprocessable("Unrecognized field: " + strings.Trim(name, `"`))
	}
	return false, badRequest("the body of the request cannot be read: " + err.Error())
}

func badRequest(message string) *cluster.Error {
	return &cluster.Error{
		Status:  http.StatusBadRequest,
		Code:    http.StatusBadRequest,
		Message: "Bad Request: " + message,
	}
}

func unprocessable(message string) *cluster.Error {
	return &cluster.Error{
		Status:  http.StatusUnprocessableEntity,
		Code:    http.StatusUnprocessableEntity,
		Message: message,
	}
}

// number is a JSON number. Clients also send a string with the number.
type number int64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(text []byte) error {
	value, err := strconv.ParseInt(strings.Trim(string(text), `"`), 10, 64)
	if err != nil {
		return fmt.Errorf("%.100s is not an integer", text)
	}
	*n = number(value)
	return nil
}

// word is a JSON string. Clients also send true, false or a number.
type word string

// UnmarshalJSON implements json.Unmarshaler.
func (t *word) UnmarshalJSON(text []byte) error {
	var value string
	switch {
	case text[0] == '"':
		if err := json.Unmarshal(text, &value); err != nil {
			return err
		}
	case text[0] == '{' || text[0] == '[':
		return fmt.Errorf("%.100s is not a string", text)
	default:
		value = string(text)
	}
	*t = word(value)
	return nil
}
