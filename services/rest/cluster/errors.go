package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/internal/net/httpmemory"
)

// Within limits how long a request waits for the cluster.
const Within = 20 * time.Second

// Error is an error as clients of the REST proxy see it.
type Error struct {
	Status  int    `json:"-"`
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// The codes of errors that several errors of Kafka become.
const (
	CodeInvalid   = 40002
	CodeForbidden = 40301
	CodeNoTopic   = 40401 // of records whose topic or partition does not exist
	CodeKafka     = 50002 // another attempt fails, too
	CodeRetriable = 50003
)

// kafkaError is an error code of the cluster with the message that the broker has sent.
type kafkaError struct {
	error
	message string
}

func (e *kafkaError) Unwrap() error { return e.error }

// CheckCode returns the error for an error code of the cluster, or nil.
func CheckCode(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" {
		return err
	}
	return &kafkaError{err, *message}
}

var (
	invalid   = Error{Status: http.StatusBadRequest, Code: CodeInvalid}
	forbidden = Error{Status: http.StatusForbidden, Code: CodeForbidden}
)

// known has the errors of Kafka whose answers do not follow from whether another attempt can
// succeed.
var known = map[error]Error{
	kerr.SaslAuthenticationFailed:           {Status: http.StatusUnauthorized, Code: 40101},
	kerr.TopicAuthorizationFailed:           forbidden,
	kerr.GroupAuthorizationFailed:           forbidden,
	kerr.ClusterAuthorizationFailed:         forbidden,
	kerr.TransactionalIDAuthorizationFailed: forbidden,
	kerr.DelegationTokenAuthorizationFailed: forbidden,
	kerr.BrokerNotAvailable:                 {Status: http.StatusServiceUnavailable, Code: 50302},
	kerr.InvalidReplicationFactor:           invalid,
	kerr.SecurityDisabled:                   invalid,
	kerr.UnsupportedVersion:                 invalid,
	kerr.InvalidPartitions:                  invalid,
	kerr.InvalidRequest:                     invalid,
	kerr.UnknownServerError:                 invalid,
	kerr.PolicyViolation:                    invalid,
	kerr.TopicAlreadyExists:                 invalid,
	kerr.InvalidConfig:                      invalid,
	kerr.TopicDeletionDisabled:              invalid,
	kerr.InvalidTopicException:              invalid,
	kerr.MessageTooLarge:                    {Status: http.StatusRequestEntityTooLarge, Code: 413},
	kerr.UnknownTopicOrPartition:            {Status: http.StatusNotFound, Code: 40403},
	kerr.ThrottlingQuotaExceeded:            {Status: http.StatusTooManyRequests, Code: 42901},
}

// Explain turns the error of a Kafka client into the one that a client of the REST proxy gets.
func Explain(err error) *Error {
	var done *Error
	if errors.As(err, &done) {
		return done
	}
	if httpmemory.IsRefusal(err) {
		status := httpmemory.Status(err)
		return &Error{status, status, err.Error()}
	}
	err = withCode(err)
	var code *kerr.Error
	if !errors.As(err, &code) {
		return &Error{http.StatusInternalServerError, CodeRetriable, explainSilence(err)}
	}
	e, ok := known[code]
	switch {
	case ok:
	case code.Retriable:
		e = Error{Status: http.StatusInternalServerError, Code: CodeRetriable}
	default:
		e = Error{Status: http.StatusInternalServerError, Code: CodeKafka}
	}
	e.Message = code.Description
	var detailed *kafkaError
	if errors.As(err, &detailed) {
		e.Message = detailed.message
	}
	return &e
}

// withCode gives a Kafka error code to the errors with which the Kafka client itself rejects long
// names. Errors without a code count as retriable. The client exports no values for these errors.
func withCode(err error) error {
	switch {
	case err == nil || errors.As(err, new(*kerr.Error)):
	case strings.Contains(err.Error(), "invalid long topic name"):
		return &kafkaError{kerr.InvalidTopicException, err.Error()}
	case strings.Contains(err.Error(), "field too long to encode"):
		return &kafkaError{kerr.InvalidRequest, err.Error()}
	}
	return err
}

// explainSilence says why the cluster has not answered.
func explainSilence(err error) string {
	var failed *net.OpError
	switch {
	case errors.As(err, &failed):
		return "The Kafka cluster cannot be reached: " + failed.Error()
	case errors.Is(err, context.DeadlineExceeded):
		return "The Kafka cluster did not respond within " + Within.String()
	}
	return err.Error()
}
