package v2

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/security/web"
	"weir/services/rest/cluster"
)

// produceRequest is the body of a request that writes records.
type produceRequest struct {
	Records       []produceRecord `json:"records"`
	KeySchemaID   *number         `json:"key_schema_id"`
	KeySchema     *word           `json:"key_schema"`
	ValueSchemaID *number         `json:"value_schema_id"`
	ValueSchema   *word           `json:"value_schema"`
}

type produceRecord struct {
	Partition *number         `json:"partition"`
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
}

// produceAnswer has a result for each record, in the order of the request.
type produceAnswer struct {
	Offsets       []produceResult `json:"offsets"`
	KeySchemaID   *int32          `json:"key_schema_id"`
	ValueSchemaID *int32          `json:"value_schema_id"`
}

type produceResult struct {
	Partition *int32  `json:"partition"`
	Offset    *int64  `json:"offset"`
	ErrorCode *int    `json:"error_code"`
	Error     *string `json:"error"`
}

func (a *API) produce(q *request) (any, error) {
	return a.produceRecords(q, cluster.AnyPartition)
}

func (a *API) produceToPartition(q *request) (any, error) {
	partition, err := q.partition()
	if err != nil {
		return nil, err
	}
	return a.produceRecords(q, partition)
}

// produceRecords writes the records of a request. Each goes to the partition that the record names,
// or else to the one of the path.
func (a *API) produceRecords(q *request, partition int32) (any, error) {
	var body produceRequest
	if err := q.readBody(&body); err != nil {
		return nil, err
	}
	if len(body.Records) == 0 {
		return nil, unprocessable("records must not be empty")
	}
	format, err := a.chooseEncoders(q.Context(), q, &body)
	if err != nil {
		return nil, err
	}
	sent := make([]*cluster.Delivery, len(body.Records))
	records := make([]*kgo.Record, len(body.Records))
	for i := range body.Records {
		if records[i], err = format.encode(&body.Records[i]); err != nil {
			return nil, badRecord(i, err)
		}
		records[i].Topic = q.PathValue("topic")
		records[i].Partition = partition
		if own := body.Records[i].Partition; own != nil {
			chosen, err := checkPartition(records[i].Topic, *own)
			if err != nil {
				return nil, err
			}
			records[i].Partition = chosen.Number
		}
	}
	var sequence cluster.Sequence
	for i, r := range records { // only now: one bad record refuses the whole request
		sent[i] = sequence.Send(a.producer, r)
	}
	return a.answerProduce(q.Context(), sent, format), nil
}

// encoders convert the records of one request.
type encoders struct {
	key, value     encoder
	keyID, valueID *int32 // the ids of the schemas
}

func (e *encoders) encode(in *produceRecord) (*kgo.Record, error) {
	out := &kgo.Record{}
	var err error
	if !isNull(in.Key) {
		if out.Key, err = e.key(in.Key); err != nil {
			return nil, fmt.Errorf("the key: %w", err)
		}
	}
	if !isNull(in.Value) {
		if out.Value, err = e.value(in.Value); err != nil {
			return nil, fmt.Errorf("the value: %w", err)
		}
	}
	return out, nil
}

// answerProduce waits for the cluster, and describes what became of each record.
func (a *API) answerProduce(ctx context.Context, sent []*cluster.Delivery, e *encoders) *reply {
	answer := produceAnswer{make([]produceResult, len(sent)), e.keyID, e.valueID}
	status := http.StatusOK
	for i, d := range sent {
		result := &answer.Offsets[i]
		err := a.producer.Wait(ctx, d)
		if err == nil {
			result.Partition = &d.Partition
			result.Offset = &d.Offset
			continue
		}
		problem := cluster.Explain(err)
		web.PartFailed(ctx, problem.Status, problem.Message)
		code := explainRecord(problem)
		result.ErrorCode = &code
		result.Error = &problem.Message
		if isLoginProblem(problem) {
			status = problem.Status
		}
	}
	return &reply{status, answer}
}

func isLoginProblem(e *cluster.Error) bool {
	return e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden
}

// explainRecord returns the error code for a single record. Unlike the code for a whole request, it
// only says whether another attempt can succeed.
func explainRecord(e *cluster.Error) int {
	switch {
	case isLoginProblem(e):
		return e.Code
	case e.Status == http.StatusBadRequest || e.Status == http.StatusRequestEntityTooLarge ||
		e.Code == cluster.CodeKafka:
		return cluster.CodeKafka
	}
	return cluster.CodeRetriable
}
