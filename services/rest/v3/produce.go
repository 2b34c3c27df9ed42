package v3

import (
	"context"
	"fmt"
	"net/http"

	"weir/security/web"
	"weir/services/rest/cluster"
)

// pending is a record on its way to the cluster.
type pending struct {
	*cluster.Delivery // nil if the API has refused the record
	answer            *recordAnswer
	err               error
	size              int // of the memory that it holds
}

// produce gives a record to the Kafka client.
func (a *API) produce(q *request, s *cluster.Sequence, body *recordBody) *pending {
	record, answer, err := a.newRecord(q.Context(), q.PathValue("topic"), body)
	if err != nil {
		return &pending{err: err}
	}
	answer.Cluster = q.cluster()
	return &pending{Delivery: s.Send(a.producer, record), answer: answer}
}

// isDone reports whether the cluster has answered a record.
func (p *pending) isDone() bool {
	if p.Delivery == nil {
		return true
	}
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// wait waits until the cluster has answered a record.
func (a *API) wait(ctx context.Context, p *pending) {
	if p.Delivery != nil {
		p.err = a.producer.Wait(ctx, p.Delivery)
		p.answer.Partition = p.Partition
		p.answer.Offset = p.Offset
		p.answer.Timestamp = formatTime(p.Timestamp)
	}
	if p.err != nil {
		e := toAPIError(p.err)
		web.PartFailed(ctx, e.status, e.Message)
	}
}

// errPartitionNotFound is the error for a number that no partition can have.
var errPartitionNotFound = &apiError{http.StatusNotFound, 40402, "Partition not found."}

// inStream returns the form that an error has in the answer to a stream or a batch. The status of
// the whole answer says nothing about a single record.
func inStream(e *apiError) *apiError {
	switch {
	case e.Code == http.StatusUnprocessableEntity:
		return &apiError{Code: http.StatusBadRequest, Message: e.Message}
	case e.status == http.StatusUnprocessableEntity:
		return &apiError{Code: e.status, Message: fmt.Sprintf("Error: %d : %s", e.Code, e.Message)}
	}
	return e
}
