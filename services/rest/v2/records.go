package v2

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/records"
	"weir/services/rest/cluster"
	"weir/services/rest/consumer"
)

func (a *API) readRecords(q *request) (any, error) { return a.readInstance(q, q.instance(), 0) }

// leastPartitionWait is the smallest timeout of readPartition, whose instance must connect first.
const leastPartitionWait = time.Second

// readPartition is a request of Redpanda's HTTP proxy. It uses an instance without a group, so that the
// limits of instances and of their memory apply.
func (a *API) readPartition(q *request) (any, error) {
	offset, err := q.number("offset")
	if err != nil || offset < 0 {
		return nil, badRequest("the parameter offset must be an integer of at least 0")
	}
	ctx, cancel := q.limited()
	defer cancel()
	found, err := a.findPartition(ctx, q)
	if err != nil {
		return nil, err
	}
	settings := consumer.Settings{Reset: consumer.ResetNone, ManualCommit: true, Committed: a.Instances.Committed,
		Format: q.wants, Wait: cluster.Within}
	if q.wants == plainType {
		settings.Format = binaryType
	}
	key, p := consumer.Key{Name: a.newName()}, consumer.Partition{Topic: q.PathValue("topic"), Number: found.Partition}
	if err := a.consumers.Create(key, settings); err != nil {
		return nil, err
	}
	defer func() { _ = a.consumers.Delete(key) }() // fails only if the pool has closed it
	err = a.consumers.UseInstance(key, func(i *consumer.Instance) error {
		if err := i.Assign(ctx, []consumer.Partition{p}); err != nil {
			return err
		}
		return i.Seek(ctx, map[consumer.Partition]int64{p: offset})
	})
	if err != nil {
		return nil, err
	}
	list, err := a.readInstance(q, key, leastPartitionWait)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, badRequest(fmt.Sprintf("offset %d is out of range for %s: see the partition's /offsets", offset, p))
	}
	return list, err
}

// readInstance returns an instance's next records. The request's timeout counts as at least leastWait.
func (a *API) readInstance(q *request, key consumer.Key, leastWait time.Duration) (any, error) {
	wait, err := q.number("timeout")
	if err != nil {
		return nil, err
	}
	most, err := q.number("max_bytes")
	if err != nil {
		return nil, err
	}
	wait = max(wait, leastWait.Milliseconds())
	var records recordList
	memory := answerMemory{ctx: q.Context()}
	err = a.consumers.UseInstance(key, func(i *consumer.Instance) error {
		settings := i.Settings()
		if !isSameFormat(settings.Format, q.wants) {
			return errWrongFormat
		}
		limits := consumer.Limits{
			Wait:     settings.Wait,
			MinBytes: settings.MinBytes,
			MaxBytes: a.FetchBytes,
		}
		if wait > 0 && wait < limits.Wait.Milliseconds() {
			limits.Wait = time.Duration(wait) * time.Millisecond
		}
		if most > 0 {
			limits.MaxBytes = min(most, limits.MaxBytes)
		}
		decode := a.chooseDecoder(q.Context(), settings.Format)
		return i.Read(q.Context(), limits, func(r *kgo.Record) error {
			if err := memory.reserve(r, settings.Format); err != nil {
				return err
			}
			answer, err := decodeRecord(r, decode)
			if err != nil {
				return err
			}
			records = append(records, answer)
			return nil
		})
	})
	return records, err
}

// isSameFormat reports whether the records of an instance can be written as a type. The formats
// with schemas are one for this purpose, as in Confluent's API.
func isSameFormat(format, wanted string) bool {
	if wanted == plainType {
		wanted = binaryType
	}
	return format == wanted || hasSchemas(format) && hasSchemas(wanted)
}

func hasSchemas(format string) bool { return format != binaryType && format != jsonType }

func decodeRecord(r *kgo.Record, decode decoder) (recordAnswer, error) {
	answer := recordAnswer{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}
	var err error
	if r.Key != nil {
		if answer.Key, err = decode(r, records.Key); err != nil {
			return answer, unreadable("key", r, err)
		}
	}
	if r.Value != nil {
		if answer.Value, err = decode(r, records.Value); err != nil {
			return answer, unreadable("value", r, err)
		}
	}
	return answer, nil
}

// unreadable is the error for a record that does not have the format of the instance. The status is
// that of Confluent's API.
func unreadable(part string, r *kgo.Record, err error) error {
	return &cluster.Error{Status: http.StatusRequestTimeout, Code: 40801,
		Message: fmt.Sprintf("The %s of the record at offset %d of %s-%d cannot be decoded: %s",
			part, r.Offset, r.Topic, r.Partition, err)}
}
