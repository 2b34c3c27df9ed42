package v2

import (
	"errors"
	"fmt"
	"net/http"

	"weir/internal/net/httpmemory"
	"weir/services/rest/cluster"
	"weir/services/rest/consumer"
)

// badRecord refuses a request because of a record, counted from 0.
func badRecord(i int, err error) error {
	var known *cluster.Error
	if errors.As(err, &known) {
		return err
	}
	return badRequest(fmt.Sprintf("record %d: %s", i, err))
}

var errWrongFormat = &cluster.Error{
	Status: http.StatusNotAcceptable,
	Code:   40601,
	Message: "The requested embedded data format does not match the deserializer for this " +
		"consumer instance",
}

func conflict(code int, message string) *cluster.Error {
	return &cluster.Error{Status: http.StatusConflict, Code: code, Message: message}
}

// illegalState refuses a request that does not fit to what the instance does.
func illegalState(message string) *cluster.Error {
	return conflict(40903, "Illegal state: "+message)
}

// explainConsumer returns the error for a client whose consumer instance has refused a request, and
// nil for other errors. The messages are those of Kafka's consumer.
func explainConsumer(err error) *cluster.Error {
	var notAssigned *consumer.NotAssignedError
	var noOffset *consumer.NoOffsetError
	switch {
	case errors.Is(err, consumer.ErrNotFound):
		return &cluster.Error{Status: http.StatusNotFound, Code: 40403,
			Message: "Consumer instance not found."}
	case errors.Is(err, consumer.ErrExists):
		return conflict(40902,
			"Consumer with specified consumer ID already exists in the specified consumer group.")
	case errors.Is(err, consumer.ErrTooMany):
		return &cluster.Error{Status: http.StatusTooManyRequests, Code: 42901,
			Message: fmt.Sprintf("This server has reached its limit of %d consumer instances. Delete those "+
				"that you no longer use", httpmemory.Scale(maxInstances))}
	case errors.Is(err, consumer.ErrExclusive):
		return illegalState("Subscription to topics, partitions and pattern are mutually exclusive")
	case errors.Is(err, consumer.ErrNoTopics):
		return illegalState("Consumer is not subscribed to any topics or assigned any partitions")
	case errors.As(err, &notAssigned):
		return illegalState("No current assignment for partition " + notAssigned.String())
	case errors.As(err, &noOffset):
		return &cluster.Error{Status: http.StatusInternalServerError, Code: cluster.CodeKafka,
			Message: "Undefined offset with no reset policy for partitions: [" +
				noOffset.String() + "]"}
	}
	return nil
}
